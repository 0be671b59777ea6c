// Package terminal controls the user's terminal on Linux, macOS and Windows.
package terminal

import (
	"os"

	"golang.org/x/term"
)

// Raw is the terminal while a remote command uses it: it forwards every key, including Ctrl-C, and doesn't echo them.
type Raw struct {
	former  *term.State
	changes chan os.Signal
	stop    func()
}

// MakeRaw puts the terminal of the standard input into raw mode.
func MakeRaw() (*Raw, error) {
	former, err := term.MakeRaw(int(os.Stdin.Fd()))
	if err != nil {
		return nil, err
	}
	changes := make(chan os.Signal, 1)
	return &Raw{former: former, changes: changes, stop: notifyResize(changes)}, nil
}

// Restore returns the terminal to its former mode.
func (r *Raw) Restore() {
	r.stop()
	term.Restore(int(os.Stdin.Fd()), r.former)
}

// Resized returns a channel that signals changes of the size. If r is nil, it never does.
func (r *Raw) Resized() <-chan os.Signal {
	if r == nil {
		return nil
	}
	return r.changes
}

// Size returns the size of the terminal, or an error if there is none.
func Size() (rows, columns int, err error) {
	columns, rows, err = term.GetSize(int(sizeSource().Fd()))
	return rows, columns, err
}
