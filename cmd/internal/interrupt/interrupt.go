// Package interrupt makes Ctrl-C end every command.
//
//	ctx := interrupt.Context()
//	line, err := interrupt.Abandon(func() (string, error) { return input.ReadString('\n') })
//
// The first signal cancels the context, so that the command can clean up. Work that knows no context runs in Abandon. A second Ctrl-C
// kills the process.
package interrupt

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// echoTime is how long further signals count as the first one. sudo and timeout pass on a signal that the process also gets directly.
const echoTime = time.Second

// interrupted ends with the first signal, if the process has called Context.
var interrupted, cancel = context.WithCancelCause(context.Background())

// Context returns a context that ends when the process receives SIGINT or SIGTERM.
var Context = sync.OnceValue(func() context.Context {
	terminated, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM) // for the life of the process
	ctx, restoreCtrlC := signal.NotifyContext(terminated, os.Interrupt)
	context.AfterFunc(ctx, func() {
		cancel(context.Cause(ctx))
		time.AfterFunc(echoTime, restoreCtrlC)
	})
	return ctx
})

// Abandon returns the result of work, or an error as soon as the process is interrupted. The work then continues until the process exits,
// so the caller must not use anything that it changes.
func Abandon[T any](work func() (T, error)) (T, error) {
	var result, none T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = work()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-interrupted.Done():
		return none, context.Cause(interrupted)
	}
}
