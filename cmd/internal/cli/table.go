package cli

import (
	"bufio"
	"cmp"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"

	"github.com/troupe-project/troupe/messages/units"
)

// Column is a column of a table.
type Column[T any] struct {
	Name string
	Text func(T) string
	// Wide columns are only shown with -o wide.
	Wide bool
	// Right aligns numbers to the right.
	Right bool
	// State columns are colored according to the state.
	State bool
}

// tableOf creates a table with one line per item and a header. It escapes characters that could break the layout.
func tableOf[T any](columns []Column[T], things []T, colours bool) *table {
	t := &table{widths: make([]int, len(columns))}
	names := make([]string, len(columns))
	for i, column := range columns {
		names[i] = column.Name
	}
	t.add(names)
	for _, thing := range things {
		cells := make([]string, len(columns))
		for i, column := range columns {
			if cells[i] = Printable(column.Text(thing)); cells[i] == "" {
				cells[i] = "-"
			}
		}
		t.add(cells)
	}
	t.right, t.states = make([]bool, len(columns)), make([]bool, len(columns))
	for i, column := range columns {
		t.right[i], t.states[i] = column.Right, column.State && colours
	}
	return t
}

// WriteTable writes a table with one line per item and a header.
func WriteTable[T any](out io.Writer, columns []Column[T], things []T, colours bool) error {
	return tableOf(columns, things, colours).writeTo(out)
}

type table struct {
	rows          [][]string
	widths        []int
	right, states []bool
}

func (t *table) add(cells []string) {
	for i, cell := range cells {
		t.widths[i] = max(t.widths[i], utf8.RuneCountInString(cell))
	}
	t.rows = append(t.rows, cells)
}

// leastText is the minimum length to which texts can be shortened. It exceeds the length of all column names.
const leastText = 10

// fit shortens the longest texts in the middle until a line fits into the given width, so that the numbers after them
// remain visible.
func (t *table) fit(columns int) {
	excess := 3*(len(t.widths)-1) - columns
	for _, width := range t.widths {
		excess += width
	}
	for ; excess > 0; excess-- {
		longest := -1
		for i, width := range t.widths {
			if !t.right[i] && width > leastText && (longest < 0 || width > t.widths[longest]) {
				longest = i
			}
		}
		if longest < 0 {
			break
		}
		t.widths[longest]--
	}
	for _, cells := range t.rows {
		for i, cell := range cells {
			if len(cell) <= t.widths[i] {
				continue
			}
			if letters := []rune(cell); len(letters) > t.widths[i] {
				end := t.widths[i] / 2
				cells[i] = string(letters[:t.widths[i]-end-1]) + "…" + string(letters[len(letters)-end:])
			}
		}
	}
}

func (t *table) writeTo(out io.Writer) error {
	if screen, ok := out.(*page); ok && screen.columns > 0 {
		t.fit(screen.columns)
	}
	buffered := bufio.NewWriterSize(out, 64<<10)
	for n, cells := range t.rows {
		buffered.WriteString(t.line(cells, n == 0))
		buffered.WriteByte('\n')
	}
	return buffered.Flush()
}

// line formats a line without trailing spaces.
func (t *table) line(cells []string, isHead bool) string {
	var line strings.Builder
	for i, cell := range cells {
		blanks := strings.Repeat(" ", t.widths[i]-utf8.RuneCountInString(cell))
		if t.right[i] {
			line.WriteString(blanks)
		}
		if t.states[i] && !isHead {
			cell = colourOf(cell) + cell + plain
		}
		line.WriteString(cell)
		if i == len(cells)-1 {
			break
		}
		if !t.right[i] {
			line.WriteString(blanks)
		}
		line.WriteString("   ")
	}
	return strings.TrimRight(line.String(), " ")
}

// Terminal sequences for colors.
const (
	plain  = "\x1b[0m"
	red    = "\x1b[31m"
	green  = "\x1b[32m"
	yellow = "\x1b[33m"
)

// colourOf returns green for working items, red for failed ones, and yellow for changing ones and those that need
// attention.
func colourOf(state string) string {
	switch state {
	case "running", "active", "finished", "up":
		return green
	case "failed", "lost", "error", "dropped", "gone", "gone by operator", "unknown", "unreachable", "disconnected", "down":
		return red
	case "killed", "completed":
		return plain
	}
	return yellow
}

// Scalar returns the total quantity of a resource in the list.
func Scalar(list []*mesos.Resource, name string) float64 {
	sum := 0.0
	for _, r := range list {
		if r.GetName() == name {
			sum += r.GetScalar().GetValue()
		}
	}
	return sum
}

// Capacity is like Scalar without revocable resources, which agents offer in addition to their own.
func Capacity(list []*mesos.Resource, name string) float64 {
	return Scalar(slices.DeleteFunc(slices.Clone(list), func(r *mesos.Resource) bool { return r.Revocable != nil }), name)
}

// Amounts returns a function for table columns that show the quantity of one resource.
func Amounts[T any](of func(T) []*mesos.Resource) func(name string, format func(float64) string) func(T) string {
	return func(name string, format func(float64) string) func(T) string {
		return func(thing T) string { return format(Scalar(of(thing), name)) }
	}
}

// Number formats a quantity with at most three decimals, like resources.
func Number(amount float64) string {
	return strings.TrimSuffix(strings.TrimRight(strconv.FormatFloat(amount, 'f', 3, 64), "0"), ".")
}

// Megabytes formats a quantity of memory or disk space, which is given in MB.
func Megabytes(amount float64) string { return units.FormatMegabytes(amount) }

// Age formats the time since a timestamp in seconds since 1970; empty if it is zero.
func Age(seconds float64) string {
	if seconds == 0 {
		return ""
	}
	return units.FormatAge(time.Since(time.UnixMicro(int64(seconds * 1e6))))
}

// Natural compares names in natural order: web.2 precedes web.10.
func Natural(a, b string) int {
	for a != "" && b != "" {
		if digit(a[0]) && digit(b[0]) {
			m, n := number(a), number(b)
			if c := cmp.Or(cmp.Compare(len(m), len(n)), strings.Compare(m, n)); c != 0 {
				return c
			}
			a, b = strings.TrimLeft(a, "0")[len(m):], strings.TrimLeft(b, "0")[len(n):]
			continue
		}
		if a[0] != b[0] {
			return cmp.Compare(a[0], b[0])
		}
		a, b = a[1:], b[1:]
	}
	return cmp.Compare(len(a), len(b))
}

func digit(letter byte) bool { return '0' <= letter && letter <= '9' }

// number returns the digits at the beginning of a text, without leading zeros.
func number(text string) string {
	text = strings.TrimLeft(text, "0")
	for i := range len(text) {
		if !digit(text[i]) {
			return text[:i]
		}
	}
	return text
}
