package tasks

import (
	"fmt"
	"io"
	"os"
)

// A one-off command has no standard input without a terminal. A program such as psql then succeeds without doing anything.

const inputAdvice = "a one-off command gets no input; pass it with `troupe exec APP -- PROGRAM`, or add </dev/null if it isn't for this command"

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

// warnOfPipedInput warns if input is a pipe with data. This is no error, because the data may belong to the calling script.
func warnOfPipedInput(out io.Writer, input *os.File) {
	if info, err := input.Stat(); err == nil && info.Mode()&os.ModeNamedPipe != 0 && hasData(input) {
		fmt.Fprintln(out, "warning: standard input was ignored, because "+inputAdvice)
	}
}
