package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/mattn/go-isatty"
	"golang.org/x/term"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/target"
)

// IsScreen reports whether the output is a terminal that supports cursor movement.
func IsScreen(out io.Writer) bool {
	file, ok := target.Verbatim(out).(*os.File)
	return ok && isatty.IsTerminal(file.Fd()) && os.Getenv("TERM") != "dumb"
}

// Colours reports whether to use colors: on a terminal, unless NO_COLOR is set (https://no-color.org).
func Colours(out io.Writer) bool { return IsScreen(out) && os.Getenv("NO_COLOR") == "" }

// watchInterval is the minimum delay between two updates of Watch. The delay is also at least watchShare times the
// duration of an update, to limit the load on large clusters.
const (
	watchInterval = time.Second
	watchShare    = 10
)

// Watch shows changing output until ctx ends: updated in place on a terminal, otherwise as successive outputs separated
// by empty lines. Later errors are shown as well, since a master may return soon.
func Watch(ctx context.Context, out io.Writer, show func(ctx context.Context, out io.Writer, colours bool) error) error {
	var screen *canvas
	if IsScreen(out) {
		screen = &canvas{target.Verbatim(out).(*os.File)}
		fmt.Fprint(out, "\x1b[?1049h\x1b[?25l")
		defer screen.close()
	}
	var last []byte
	for first := true; ; first = false {
		begun := time.Now()
		var now page
		if screen != nil {
			_, now.columns = screen.size()
		}
		err := show(ctx, &now, Colours(out))
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && first {
			return err
		}
		if err != nil {
			now.Reset()
			fmt.Fprintln(&now, Printable(err.Error()))
		}
		switch {
		case screen != nil:
			screen.draw(now.String())
		case !bytes.Equal(now.Bytes(), last):
			if !first {
				fmt.Fprintln(out)
			}
			if _, err := out.Write(now.Bytes()); err != nil {
				return err
			}
		}
		last = now.Bytes()
		if !sleep.For(ctx, max(watchInterval, watchShare*time.Since(begun))) {
			return nil
		}
	}
}

// canvas draws full-screen output on a terminal. The previous contents are restored at the end.
type canvas struct{ out *os.File }

// page is the output for a canvas. Tables adjust to its number of columns; 0 means no limit.
type page struct {
	bytes.Buffer
	columns int
}

func (c *canvas) size() (rows, columns int) {
	if columns, rows, err := term.GetSize(int(c.out.Fd())); err == nil && rows > 0 && columns > 0 {
		return rows, columns
	}
	return 24, 80
}

func (c *canvas) close() { fmt.Fprint(c.out, "\x1b[?25h\x1b[?1049l") }

// draw shows as much of the text as fits.
func (c *canvas) draw(text string) {
	rows, columns := c.size()
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	if len(lines) > rows {
		lines = append(lines[:rows-1:rows-1], fmt.Sprintf("… and %d more", len(lines)-rows+1))
	}
	var all strings.Builder
	all.WriteString("\x1b[H")
	for i, line := range lines {
		if i > 0 {
			all.WriteString("\r\n")
		}
		all.WriteString(cut(line, columns) + plain + "\x1b[K")
	}
	all.WriteString("\x1b[J")
	fmt.Fprint(c.out, all.String())
}

// cut shortens a line to a number of characters, not counting color sequences.
func cut(line string, width int) string {
	letters, isColour := 0, false
	for i, r := range line {
		switch {
		case r == '\x1b':
			isColour = true
		case isColour:
			isColour = r != 'm'
		case letters == width:
			return line[:i]
		default:
			letters++
		}
	}
	return line
}

// ShowActivity reports the current activity on standard error if it takes longer than a second: on a terminal as a status
// line that is updated every second and finally removed, otherwise as a line for each change. Call the returned function
// before printing anything else.
func ShowActivity(at func() string) (end func()) {
	ended, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		terminal, shown := isatty.IsTerminal(os.Stderr.Fd()), false
		var log activityLog
		ticker := time.NewTicker(time.Second)
		defer ticker.Stop()
		for {
			select {
			case <-ended:
				if terminal && shown {
					fmt.Fprint(os.Stderr, "\r\x1b[K")
				}
				return
			case <-ticker.C:
			}
			switch line := at(); {
			case terminal:
				fmt.Fprintf(os.Stderr, "\r%s\x1b[K", line)
			case log.isDue(line, time.Now()):
				fmt.Fprintln(os.Stderr, line)
			}
			shown = true
		}
	}()
	return sync.OnceFunc(func() {
		close(ended)
		<-done
	})
}

// activityLog selects the status lines for a file or a pipe.
type activityLog struct {
	last    string
	printed time.Time
}

// isDue reports whether to print a line. Changes of numbers alone, such as a countdown, are printed every ten seconds.
func (l *activityLog) isDue(line string, now time.Time) bool {
	words := func(text string) []string { return strings.FieldsFunc(text, unicode.IsDigit) }
	if line == l.last || slices.Equal(words(line), words(l.last)) && now.Sub(l.printed) < 10*time.Second {
		return false
	}
	l.last, l.printed = line, now
	return true
}
