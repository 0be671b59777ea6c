//go:build unix

package terminal

import (
	"os"
	"os/signal"
	"syscall"
)

// EnableEscapes does nothing, because these terminals always interpret escape sequences.
func EnableEscapes() {}

// sizeSource is the file that reports the size of the user's terminal.
func sizeSource() *os.File { return os.Stdin }

// notifyResize signals changes of the size until stop is called.
func notifyResize(changes chan os.Signal) (stop func()) {
	signal.Notify(changes, syscall.SIGWINCH)
	return func() { signal.Stop(changes) }
}
