package slurm

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// column is a part of a format for squeue or sinfo.
type column struct {
	// key is a letter or, for --Format, a name.
	key, prefix, suffix string
	width               int
	right               bool
}

// parseFormat splits a format with fields such as %i, %10i or, aligned to the right, %.10i.
func parseFormat(format string) (columns []column, err error) {
	for _, match := range regexp.MustCompile(`([^%]*)%(\.?)(\d{0,4})(all|.?)([^%]*)`).FindAllStringSubmatch(format, -1) {
		width, _ := strconv.Atoi(match[3])
		columns = append(columns, column{key: "%" + match[4], prefix: match[1], suffix: match[5], width: width, right: match[2] != ""})
	}
	if len(columns) == 0 {
		return nil, fmt.Errorf("the format %q has no field", format)
	}
	return columns, nil
}

// parseNamedFormat splits a format such as jobid,name:.30.
func parseNamedFormat(format string) (columns []column) {
	for _, match := range regexp.MustCompile(`([^,:]+)(:(\.?)(\d{0,4})([^,]*))?`).FindAllStringSubmatch(format, -1) {
		width, _ := strconv.Atoi(match[4])
		if match[2] == "" {
			width = 20
		}
		columns = append(columns, column{key: strings.ToLower(match[1]), suffix: match[5], width: width, right: match[3] != ""})
	}
	return columns
}

// field describes a value of the rows of squeue or sinfo.
type field[Row any] struct {
	letter, name, title string
	value               func(Row) string
}

func findField[Row any](fields []field[Row], key string) (field[Row], error) {
	for _, f := range fields {
		if f.letter == key || f.name == key {
			return f, nil
		}
	}
	return field[Row]{}, fmt.Errorf("the field %s is not supported", key)
}

// listing contains the options for the output of squeue and sinfo.
type listing struct {
	format, namedFormat string
	noHeader, long      bool
}

func (l *listing) define(set *pflag.FlagSet) {
	set.StringVarP(&l.format, "format", "o", "", "fields by letter, with optional widths as in %.10P")
	set.StringVarP(&l.namedFormat, "Format", "O", "", "fields by name, with optional widths as in partition:.10")
	set.BoolVarP(&l.noHeader, "noheader", "h", false, "omit the header")
	set.BoolVarP(&l.long, "long", "l", false, "print more fields")
	definePartition(set, "p")
}

func (l *listing) columns(defaultFormat string) ([]column, error) {
	if l.namedFormat != "" {
		return parseNamedFormat(l.namedFormat), nil
	}
	return parseFormat(cmp.Or(l.format, defaultFormat))
}

func writeListing[Row any](to io.Writer, l listing, columns []column, known []field[Row], rows []Row) (err error) {
	out, fields := bufio.NewWriter(to), make([]field[Row], len(columns))
	for i, c := range columns {
		if fields[i], err = findField(known, c.key); err != nil {
			return err
		}
	}
	line := func(cell func(field[Row]) string) {
		for i, c := range columns {
			out.WriteString(c.prefix + pad(cli.Printable(cell(fields[i])), c.width, c.right) + c.suffix)
		}
		out.WriteString("\n")
	}
	if !l.noHeader {
		if l.long {
			fmt.Fprintln(out, time.Now().Format(time.ANSIC))
		}
		line(func(f field[Row]) string { return f.title })
	}
	for _, r := range rows {
		line(func(f field[Row]) string { return f.value(r) })
	}
	return out.Flush()
}

// always returns a field's function for a value that is the same in all rows.
func always[Row any](value string) func(Row) string { return func(Row) string { return value } }

func memoryText(megabytes float64) string {
	if whole := int64(megabytes); whole%1024 != 0 {
		return fmt.Sprint(whole, "M")
	}
	return fmt.Sprint(int64(megabytes)/1024, "G")
}

// countsText formats numbers as in 2,1(x2).
func countsText(counts []int) string {
	var parts []string
	for len(counts) > 0 {
		part, equal := strconv.Itoa(counts[0]), 1
		for equal < len(counts) && counts[equal] == counts[0] {
			equal++
		}
		if equal > 1 {
			part += fmt.Sprintf("(x%d)", equal)
		}
		parts, counts = append(parts, part), counts[equal:]
	}
	return strings.Join(parts, ",")
}

// durationText formats a duration as [days-]hours:minutes:seconds. The short form omits leading zeros.
func durationText(d time.Duration, short bool) string {
	s := int(d.Seconds())
	full := fmt.Sprintf("%02d:%02d:%02d", s/3600%24, s/60%60, s%60)
	if s >= 86400 {
		return fmt.Sprint(s/86400, "-", full)
	}
	if short {
		return strings.TrimPrefix(strings.TrimPrefix(full, "00:"), "0")
	}
	return full
}

const timeLayout = "2006-01-02T15:04:05"

func timeText(seconds float64, unknown string) string {
	if seconds == 0 {
		return unknown
	}
	return time.Unix(int64(seconds), 0).Format(timeLayout)
}

// pad gives a value a width, unless that is 0.
func pad(value string, width int, right bool) string {
	switch {
	case width == 0:
		return value
	case right:
		return fmt.Sprintf("%*.*s", width, width, value)
	}
	return fmt.Sprintf("%-*.*s", width, width, value)
}
