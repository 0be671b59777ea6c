package apps

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// signalEcho is the time in which further signals count as the first one. Programs such as timeout send each signal twice.
const signalEcho = 300 * time.Millisecond

// outlastInterrupt returns a context for the steps of a rename with an earlier Marathon. The rename must not stop halfway, so the context
// survives the interruption that ends ctx. Only a second signal ends it. release restores the usual handling of signals.
func outlastInterrupt(ctx context.Context, out io.Writer) (renaming context.Context, release func()) {
	renaming, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	signals, brokenPipe := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	signal.Notify(brokenPipe, syscall.SIGPIPE) // Ctrl-C also ends a program that reads the output.
	var watching sync.WaitGroup
	watching.Go(func() {
		select {
		case <-ctx.Done():
		case <-renaming.Done():
			return
		}
		first := time.Now()
		fmt.Fprintln(out, "interrupted: completing the rename first, so that an app runs on the data; interrupt again to stop now")
		for renaming.Err() == nil {
			select {
			case <-signals:
				if time.Since(first) > signalEcho {
					cancel(context.Cause(ctx))
				}
			case <-renaming.Done():
			}
		}
	})
	return renaming, func() {
		cancel(nil)
		watching.Wait()
		signal.Stop(signals)
		signal.Stop(brokenPipe)
	}
}
