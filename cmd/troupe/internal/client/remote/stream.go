package remote

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/troupe-project/troupe/cmd/internal/openssh"
)

// attached runs the program in the arguments as a step, and stops it when the connection ends.
const attached = `
cd /
mkdir -p -m 700 /run/troupe-steps
exec 3<&0 4> /run/troupe-steps/lock
flock 4
printf %s "$input" | HOME=/root "$@" 3<&- 4>&- &
program=$!
{ read -r line <&3 || kill "$program"; } > /dev/null 2>&1 4>&- &
status=0
wait "$program" || status=$?
kill $! 2> /dev/null || true
exit "$status"`

// Stream runs a program as root, copies its output while it runs, and returns its exit status. Neither its input nor its output is stored
// on the host. Unlike a step of Run, the program stops if the connection breaks.
func (h *Host) Stream(ctx context.Context, args []string, input string, stdout, stderr io.Writer) (status int, err error) {
	script, values := "set --", Values{"input": input}
	for i, arg := range args {
		values[fmt.Sprint("arg", i)] = arg
		script += fmt.Sprintf(` "$arg%d"`, i)
	}
	request, err := h.request(script+attached, values)
	if err != nil {
		return 0, err
	}
	ssh, err := h.command(ctx, h.sudo+interpreter)
	if err != nil {
		return 0, err
	}
	pipe, err := ssh.StdinPipe()
	if err != nil {
		return 0, err
	}
	ssh.Stdout, ssh.Stderr = &scriptOutput{out: stdout}, stderr
	go io.WriteString(pipe, request) // If this fails, ssh has exited.
	switch err = runUntil(ctx, ssh); {
	case err == nil:
		return 0, nil
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case ssh.ProcessState.ExitCode() == openssh.Failed:
		err = ErrConnection
	case ssh.ProcessState.ExitCode() > 0:
		return ssh.ProcessState.ExitCode(), nil
	}
	return 0, fmt.Errorf("%s: %w", h.Destination, err)
}

// scriptOutput drops what the user's profile prints before a script begins.
type scriptOutput struct {
	out      io.Writer
	skipped  []byte
	hasBegun bool
}

func (s *scriptOutput) Write(data []byte) (int, error) {
	output := data
	if !s.hasBegun {
		s.skipped = append(s.skipped, data...)
		_, output, s.hasBegun = bytes.Cut(s.skipped, []byte(beginning+"\n"))
	}
	_, err := s.out.Write(output)
	return len(data), err
}
