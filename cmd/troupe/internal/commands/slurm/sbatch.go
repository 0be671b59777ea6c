package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// submission contains the options of sbatch.
type submission struct {
	*request
	signal                    string
	parsable, wait, ignorePBS bool
}

func defineSubmission(set *pflag.FlagSet) *submission {
	s := &submission{request: defineRequest(set)}
	job := s.job
	s.defineLaunch(set, &job.Output, &job.Error)
	set.StringVarP(&job.Array, "array", "a", "", "indexes, such as 0-99%5")
	set.StringVar(&s.signal, "signal", "", "signal before the time limit, for steps or with B: for the script: [B:]NAME[@SECONDS]")
	set.String("wrap", "", "shell command to run instead of a script")
	set.BoolVar(&job.NoRequeue, "no-requeue", false, "don't run the job again after an interruption")
	set.BoolFunc("requeue", "run the job again after an interruption", func(string) error { job.NoRequeue = false; return nil })
	set.BoolVar(&s.parsable, "parsable", false, "print only the ID")
	set.BoolVarP(&s.wait, "wait", "W", false, "wait for the job, and exit with its status")
	set.BoolVar(&s.ignorePBS, "ignore-pbs", false, "treat #PBS and #BSUB lines as comments")
	defineChoice(set, "kill-on-invalid-dep", "", "cancel the job if its dependency can't be met", "yes")
	return s
}

func defineSbatch(set *pflag.FlagSet) func(invocation) error {
	s := defineSubmission(set)
	return func(call invocation) error {
		if err := s.read(set, call); err != nil {
			return err
		}
		c, status, err := s.submit(call)
		if err != nil {
			return err
		}
		if s.parsable {
			_, err = fmt.Fprintln(call.OutOrStdout(), status.Id)
		} else if !s.quiet {
			_, err = fmt.Fprintln(call.OutOrStdout(), "Submitted batch job", status.Id)
		}
		if err != nil || !s.wait {
			return err
		}
		if status, err = c.Wait(call.Context(), status.Id); err != nil || status.State == pb.State_SUCCEEDED {
			return err
		}
		highest := uint32(1)
		for _, item := range status.Items {
			highest = max(highest, item.ExitStatus)
		}
		return cli.ExitStatus(highest)
	}
}

// read completes the job from the script and the options. The command line overrides variables, and these override directives.
func (s *submission) read(set *pflag.FlagSet, call invocation) error {
	job := s.job
	name, scriptErr := s.readScript(call)
	if err := cmp.Or(s.apply(set, append(scanDirectives(job.Script), call.settings...)), scriptErr); err != nil {
		return err
	}
	if err := s.checkLines(); err != nil {
		return err
	}
	output := "slurm-%j.out"
	if job.Array != "" {
		output = "slurm-%A_%a.out"
	}
	job.Name, job.Output, job.Append = cmp.Or(job.Name, name), cmp.Or(job.Output, output), *s.openMode == "append"
	job.Output, job.Error, job.Array = filePattern(job.Output), filePattern(job.Error), mergeIndexes(job.Array)
	return s.addSignal()
}

// checkLines refuses a script that would give a wrong result: one whose commands end with a carriage return, or whose only directives are
// those of PBS or LSF, which Slurm reads.
func (s *submission) checkLines() error {
	number, isHeader, ignorePBS := 0, true, s.ignorePBS
	for line := range strings.Lines(s.job.Script) {
		number++
		trimmed := strings.TrimSpace(line)
		isComment := strings.HasPrefix(trimmed, "#")
		isHeader = isHeader && (trimmed == "" || isComment)
		switch word, _, _ := strings.Cut(strings.ReplaceAll(line, "\t", " "), " "); {
		case strings.HasSuffix(line, "\r\n") && (number == 1 || !isComment):
			return fmt.Errorf(`line %d: the script has DOS line breaks (\r\n); convert it with dos2unix`, number)
		case !isHeader || ignorePBS || word != "#PBS" && word != "#BSUB":
		case len(scanDirectives(s.job.Script)) == 0:
			return fmt.Errorf("line %d of the script: %s lines are not supported; write #SBATCH lines, or add --ignore-pbs", number, word)
		default:
			s.ignore(word+" lines", "only #SBATCH lines are read")
			ignorePBS = true
		}
	}
	return nil
}

// readScript sets the script and its arguments, and returns the default name of the job.
func (s *submission) readScript(call invocation) (name string, err error) {
	job, name, file := s.job, "sbatch", "-"
	switch wrap := call.value("wrap"); {
	case slices.ContainsFunc(call.settings, func(s setting) bool { return s.err != nil }) && len(call.args) == 0: // Report the invalid option instead of waiting for a script on standard input.
		return name, nil
	case wrap != "" && len(call.args) > 0:
		return name, errors.New("--wrap and a script can't be used together")
	case wrap != "":
		job.Script = "#!/bin/sh\n" + wrap + "\n"
		return "wrap", nil
	case len(call.args) > 0:
		name, file, job.Command = filepath.Base(call.args[0]), call.args[0], call.args[1:]
	}
	if directory := call.value("chdir"); directory != "" && isFile(batchjobs.Below(directory, file)) { // as in Slurm
		file = batchjobs.Below(directory, file)
	}
	content, err := cli.ReadInput(file, call.InOrStdin())
	if job.Script = string(content); err == nil && len(content) == 0 {
		err = errors.New("the script is empty")
	}
	return name, err
}

// filePattern translates the name of an output file for pb.Expand. In Slurm, a backslash turns off all placeholders.
func filePattern(name string) string {
	switch {
	case strings.EqualFold(name, "none"):
		return "/dev/null"
	case strings.Contains(name, `\`):
		return strings.NewReplacer(`\\`, `\`, `\`, "", "%", "%%").Replace(name)
	}
	return name
}

func isFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.IsDir()
}

// stepSignalVariable tells srun which signal its tasks get how many seconds after the start of the job, as in "USR2 210".
const stepSignalVariable = "TROUPE_BATCH_STEP_SIGNAL"

func (s *submission) addSignal() error {
	value, forScript := strings.CutPrefix(s.signal, "B:")
	name, digits, _ := strings.Cut(value, "@")
	name = signalName(name)
	before, err := strconv.ParseUint(cmp.Or(digits, "60"), 10, 16)
	switch job := s.job; {
	case s.signal == "":
	case err != nil || !slices.Contains(pb.WarningSignals, name):
		return fmt.Errorf("--signal=%s: expected [B:]NAME[@SECONDS] with one of %s", s.signal, strings.Join(pb.WarningSignals, ", "))
	case job.TimeSeconds == 0: // Without a limit, the signal is never due.
	case forScript:
		job.WarningSignal, job.WarningSeconds = name, uint32(before)
	default:
		s.env[stepSignalVariable] = fmt.Sprint(name, " ", pb.WarningDelay(job.TimeSeconds, uint32(before)))
	}
	return nil
}
