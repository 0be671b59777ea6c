package tasks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// A one-off command gets standard input only with --interactive. Otherwise it would consume the input of a calling script or loop.

// inputVariable with the value "pipe" makes the agent accept input for a task without a terminal.
const inputVariable = "TROUPE_STDIN"

var errIncompleteInput = errors.New("the input of the command may be incomplete")

// feed sends the input to a task without a terminal, and calls fail if the task may have missed a part. The returned channel is
// closed once the agent has reported the task's end, or was lost.
func (s execSession) feed(ctx context.Context, fail func(error)) <-chan struct{} {
	incomplete := func(err error) { fail(fmt.Errorf("%w: %w", errIncompleteInput, err)) }
	var delivered atomic.Bool
	s.confirm = true
	go func() {
		err := s.talk(ctx, nil, typed(ctx, s.input, incomplete))
		delivered.Store(err == nil)
		// The agent also refuses input because the task has ended. Marathon then reports its result.
		if err != nil && sleep.For(ctx, cli.FailoverTime) {
			incomplete(err)
		}
	}()
	checked := make(chan struct{})
	go func() {
		defer close(checked)
		// The pipe closes with the agent, which the task can't distinguish from the end of the input.
		if _, err := endOf(ctx, s.agent, s.id); isOutage(err) && !delivered.Load() {
			incomplete(err)
		}
	}()
	return checked
}

// warnOfIgnoredInput warns if input has data. A program such as psql succeeds without it, and does nothing.
func warnOfIgnoredInput(out io.Writer, input *os.File) {
	if info, err := input.Stat(); isUnreadFile(input) || err == nil && info.Mode()&os.ModeNamedPipe != 0 && hasData(input) {
		fmt.Fprintln(out, "warning: standard input was ignored; pass it with -i (without -t or --detach), or add </dev/null if it isn't for this command")
	}
}

// isUnreadFile reports whether input is a file with data, of which nothing has been read. A partly read one belongs to the
// calling script or its loop.
func isUnreadFile(input *os.File) bool {
	info, err := input.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return false
	}
	offset, err := input.Seek(0, io.SeekCurrent)
	return err == nil && offset == 0
}
