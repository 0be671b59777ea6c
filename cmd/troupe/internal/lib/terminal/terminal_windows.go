package terminal

import (
	"context"
	"os"
	"time"

	"golang.org/x/sys/windows"

	"github.com/troupe-project/troupe/cluster/sleep"
)

// EnableEscapes makes the console interpret escape sequences for colors and cursor movement.
func EnableEscapes() {
	for _, output := range []windows.Handle{windows.Stdout, windows.Stderr} {
		var mode uint32
		if windows.GetConsoleMode(output, &mode) == nil {
			windows.SetConsoleMode(output, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING)
		}
	}
}

// sizeSource is the file that reports the size of the user's terminal. The input of a console has no size.
func sizeSource() *os.File { return os.Stdout }

// notifyResize sends nil after changes of the size until stop is called. It polls, because Windows has no such signal.
func notifyResize(changes chan os.Signal) (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	rows, columns, _ := Size()
	go func() {
		for sleep.For(ctx, 250*time.Millisecond) {
			newRows, newColumns, _ := Size()
			if newRows == rows && newColumns == columns {
				continue
			}
			rows, columns = newRows, newColumns
			select {
			case changes <- nil:
			default:
			}
		}
	}()
	return stop
}
