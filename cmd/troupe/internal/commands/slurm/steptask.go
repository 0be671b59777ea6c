package slurm

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"unicode"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/text"
)

// stepTask is a process of a step.
type stepTask struct {
	node     int
	env      map[string]string
	terminal bool
	// nil discards the output, and gives no input.
	input   io.Reader
	outputs [2]io.Writer
}

// runTask returns the exit status of a task. An error means that it has not started, or that its output is incomplete.
func (s *step) runTask(ctx context.Context, call invocation, t *stepTask) (int, error) {
	if pipe, is := t.input.(*io.PipeReader); is {
		defer pipe.Close()
	}
	process, err := s.command(ctx, call, t)
	if err != nil {
		return 1, err
	}
	if !t.terminal {
		process.Cancel = nil // See terminate.
	}
	outputs, finishOutput, err := pipeOutputs(t.outputs, process.WaitDelay)
	if err != nil {
		return 1, err
	}
	defer finishOutput()
	process.Stdout, process.Stderr = outputs[0], outputs[1]
	if _, isFile := t.input.(*os.File); isFile || t.input == nil {
		process.Stdin = t.input
	} else if pipe, err := process.StdinPipe(); err != nil {
		return 1, err
	} else {
		go func() { // Unlike the copying of package exec, this doesn't delay the end until there is input.
			_, _ = io.Copy(pipe, t.input) // A task needn't read its input.
			pipe.Close()
		}()
	}
	if err := process.Run(); process.ProcessState == nil {
		return 1, err
	}
	finishOutput()
	for _, output := range t.outputs {
		if lines, is := output.(*lineWriter); is && lines.flush() != nil {
			return 1, lines.err
		}
	}
	return shellStatus(process.ProcessState), nil
}

// command keeps the variables out of command lines, because other users can read those.
func (s *step) command(ctx context.Context, call invocation, t *stepTask) (*exec.Cmd, error) {
	env := exported(batchjobs.Environment(), s.export)
	for name, value := range batchjobs.Environment() {
		if strings.HasPrefix(name, "SLURM_") {
			env[name] = value
		}
	}
	if maps.Copy(env, t.env); s.cpus > 0 {
		env["SLURM_CPUS_PER_TASK"] = fmt.Sprint(s.cpus)
	}
	env[pb.FunctionsVariable] = "" // A session would inherit that of the job.
	batchjobs.PackFunctions(env)
	cd := pb.KeepingOldDirectory("cd -P " + text.Quote(s.job.Directory) + " || exit")
	// The arguments of the script are the command. Slurm also finds its program in the working directory.
	a, script := currentAttempt(), fmt.Sprintf(`umask %s; enter() { %s; }; enter; unset -f enter; export SLURM_TASK_PID=$$
command -v "$1" > /dev/null || [ ! -f "./$1" ] || %s ./"$@"; %[3]s "$@"`, batchjobs.Umask(), cd, pb.Exec)
	switch complete := unsets() + exports(env) + "set -- " + text.ShellLine(call.args...) + "\n" + script; {
	case a.isLocal(t.node):
	case t.terminal: // A terminal would echo the script.
		file := `"$MESOS_SANDBOX/step-` + rand.Text() + `"`
		if _, err := a.output(call, t.node, "umask 077; command -p cat > "+file, strings.NewReader(complete)); err != nil {
			return nil, err
		}
		script = fmt.Sprintf(`eval "$(command -p cat %s; command -p rm %[1]s)"`, file)
	default:
		t.input = io.MultiReader(strings.NewReader(complete), cmp.Or[io.Reader](t.input, strings.NewReader("")))
		script = fmt.Sprintf(`eval "$(command -p dd bs=1 count=%d 2> /dev/null || echo exit 1)"`, len(complete))
	}
	process, err := a.shell(ctx, call, t.node, t.terminal, script)
	if err != nil {
		return nil, err
	}
	if a.isLocal(t.node) {
		process.Args = slices.Concat(process.Args, []string{"/bin/sh"}, call.args)
	} else {
		env = map[string]string{stepSessionVariable: "1"}
	}
	process.Env = append(os.Environ(), ownerVariable+"="+s.owner)
	for name, value := range env {
		process.Env = append(process.Env, name+"="+value)
	}
	return process, nil
}

// unsets returns shell commands that remove the variables that a session inherits from the job, because its script may have unset some.
// Outside a job, it returns none.
func unsets() string {
	if os.Getenv(nodeVariable) == "" {
		return ""
	}
	return `command unset -v $(command -p env | command -p sed -En '/^(` + strings.Join(batchjobs.TaskVariables, "|") +
		`)/d; s/^([A-Za-z_][A-Za-z0-9_]*)=.*/\1/p') 2> /dev/null` + "\n"
}

// exports returns shell commands for the variables whose names a shell allows.
func exports(env map[string]string) string {
	var script strings.Builder
	for name, value := range env {
		isOther := func(c rune) bool {
			return c > unicode.MaxASCII || c != '_' && !unicode.IsLetter(c) && !unicode.IsDigit(c)
		}
		if !strings.ContainsFunc(name, isOther) && !unicode.IsDigit(rune(name[0])) {
			fmt.Fprintf(&script, "command export %s=%s\n", name, text.Quote(value))
		}
	}
	return script.String()
}
