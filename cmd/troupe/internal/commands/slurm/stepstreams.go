package slurm

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/mattn/go-isatty"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/pattern"
)

// The files of a step stay open until srun exits.

// connectInput gives the tasks their standard input.
func (s *step) connectInput(call invocation, all []*stepTask) error {
	input := call.InOrStdin()
	switch rank, err := strconv.ParseUint(s.input, 10, 16); {
	case s.terminal:
		all, all[0].terminal = all[:1], isatty.IsTerminal(os.Stdin.Fd()) && isatty.IsTerminal(os.Stdout.Fd())
	case s.input == "none":
		return nil
	case err == nil && int(rank) >= len(all):
		return fmt.Errorf("--input=%d: the step has only %d tasks", rank, len(all))
	case err == nil:
		all = all[rank:][:1]
	case s.input != "all":
		for _, t := range all {
			name, err := s.fileName(s.input, t)
			if err == nil {
				t.input, err = os.Open(name)
			}
			if err != nil {
				return fmt.Errorf("--input: %w", err)
			}
		}
		return nil
	}
	if len(all) == 1 {
		all[0].input = input
		return nil
	}
	pipes := make([]*io.PipeWriter, len(all))
	for i, t := range all {
		t.input, pipes[i] = io.Pipe()
	}
	go broadcast(input, pipes)
	return nil
}

func broadcast(input io.Reader, pipes []*io.PipeWriter) {
	for buffer := make([]byte, 32<<10); len(pipes) > 0; {
		n, readErr := input.Read(buffer)
		pipes = slices.DeleteFunc(pipes, func(pipe *io.PipeWriter) bool {
			_, err := pipe.Write(buffer[:n])
			if readErr != nil {
				pipe.Close()
			}
			return cmp.Or(err, readErr) != nil
		})
	}
}

// connectOutput gives the tasks their standard output and error.
func (s *step) connectOutput(call invocation, all []*stepTask) error {
	if s.terminal {
		if s.output+s.errorFile != "" || s.input != "all" || s.label {
			return errors.New("--pty can't be used with --input, --output, --error or --label")
		}
		all = all[:1]
	}
	mode := os.O_WRONLY | os.O_CREATE | os.O_APPEND
	if !strings.HasPrefix(*s.openMode, "a") {
		mode |= os.O_TRUNC
	}
	for rank, t := range all {
		t.outputs = [2]io.Writer{call.OutOrStdout(), call.ErrOrStderr()}
		label := ""
		if s.label {
			label = fmt.Sprintf("%*d: ", len(strconv.Itoa(len(all)-1)), rank)
		}
		for i, pattern := range []string{s.output, cmp.Or(s.errorFile, s.output)} {
			name, err := s.fileName(pattern, t)
			if err == nil && pattern != "" && pattern != "all" {
				t.outputs[i], err = os.OpenFile(name, mode, 0o666)
			}
			if err != nil {
				return err
			}
		}
		first, second := regularFile(t.outputs[0]), regularFile(t.outputs[1])
		for i, file := range []os.FileInfo{first, second} {
			switch {
			case s.label || len(all) > 1 && !s.unbuffered:
				t.outputs[i] = &lineWriter{out: t.outputs[i], label: label}
			case i == 1 && os.SameFile(first, second): // One pipe keeps the order.
				t.outputs[i] = t.outputs[0]
			case file != nil: // With the file itself instead of a pipe, a task that opens /dev/stdout would truncate it.
				t.outputs[i] = &lineWriter{out: t.outputs[i], unbuffered: true}
			}
		}
	}
	return nil
}

// regularFile returns the status of an output; nil if it isn't a regular file.
func regularFile(output io.Writer) os.FileInfo {
	if file, is := output.(*os.File); is {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			return info
		}
	}
	return nil
}

var perTaskName = pattern.Of(`%[0-9]*[tnN]`)

// fileName replaces the placeholders in the name of a task's file.
func (s *step) fileName(given string, t *stepTask) (string, error) {
	values := map[byte]string{}
	for letter, variable := range map[byte]string{
		'A': "TROUPE_BATCH_JOB", 'a': "TROUPE_BATCH_INDEX", 'j': "SLURM_JOB_ID", 'x': "SLURM_JOB_NAME", 'u': "SLURM_JOB_USER",
		't': "SLURM_PROCID", 'n': "SLURM_NODEID", 'N': "SLURMD_NODENAME", 's': "SLURM_STEP_ID",
	} {
		values[letter] = cmp.Or(t.env[variable], os.Getenv(variable))
	}
	values['J'] = values['j'] + "." + values['s']
	name, err := pb.Expand(filePattern(given), values)
	if perTaskName().MatchString(given) { // As in Slurm, --chdir doesn't apply to a file that all tasks share.
		name = batchjobs.Below(s.job.Directory, name)
	}
	return name, err
}

// pipeOutputs replaces each lineWriter by a pipe that leads to it. After the task's exit, finish waits until its output has been
// written, however slow the reader is. Package exec would drop the rest after the delay, which here limits only background processes.
func pipeOutputs(outputs [2]io.Writer, delay time.Duration) (piped [2]io.Writer, finish func(), err error) {
	var closers []func()
	var copying sync.WaitGroup
	finish = sync.OnceFunc(func() {
		for _, end := range closers {
			end()
		}
		copying.Wait()
	})
	piped = outputs
	for i, output := range outputs {
		if _, is := output.(*lineWriter); !is {
			continue
		}
		if i == 1 && output == outputs[0] {
			piped[1] = piped[0]
			continue
		}
		reader, writer, err := os.Pipe()
		if err != nil {
			finish()
			return piped, nil, err
		}
		piped[i] = writer
		closers = append(closers, func() { writer.Close(); reader.SetReadDeadline(time.Now().Add(delay)) })
		copying.Go(func() { copyPipe(output, reader) })
	}
	return piped, finish, nil
}

// copyPipe copies a pipe until its end, or else what it contains after its deadline. The lineWriter keeps the errors of writes.
func copyPipe(output io.Writer, pipe *os.File) {
	defer pipe.Close()
	if _, err := io.Copy(output, pipe); errors.Is(err, os.ErrDeadlineExceeded) {
		const capacity = 1 << 20 // of the largest pipe
		pipe.SetReadDeadline(time.Now().Add(time.Second))
		rest, _ := io.ReadAll(io.LimitReader(pipe, capacity))
		output.Write(rest)
	}
}

// maxLine is the length at which an incomplete line is passed on.
const maxLine = 64 << 10

// lineWriter writes complete lines, so that those of several tasks don't mix. Without a label, it adds nothing.
type lineWriter struct {
	out        io.Writer
	label      string
	unbuffered bool // Incomplete lines are written, too.
	pending    []byte
	err        error
}

func (w *lineWriter) Write(p []byte) (int, error) {
	end := bytes.LastIndexByte(p, '\n') + 1
	if w.unbuffered {
		end = len(p)
	}
	if w.pending = append(w.pending, p[:end]...); end > 0 || len(w.pending) > maxLine {
		w.flush()
	}
	w.pending = append(w.pending, p[end:]...)
	return len(p), w.err
}

// flush writes what is pending, and returns the first error of any write.
func (w *lineWriter) flush() error {
	var lines []byte
	for line := range bytes.Lines(w.pending) {
		if lines = append(append(lines, w.label...), line...); w.label != "" && line[len(line)-1] != '\n' {
			lines = append(lines, '\n')
		}
	}
	if w.pending = w.pending[:0]; w.err == nil && len(lines) > 0 {
		_, w.err = w.out.Write(lines)
	}
	return w.err
}
