// Package units parses and formats quantities in flags and messages of Mesos: durations ("15secs"), sizes ("2GB") and
// percentages ("100%").
//
// The output has the format of Mesos: a number, immediately followed by the largest unit that divides the value. The input can also have other unambiguous formats: "512 mb", "2G", "5 minutes".
package units

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// unit is a factor with its name.
type unit struct {
	name   string
	factor int64
	others string // alternative names in the input, surrounded by spaces
}

// Both tables begin with the smallest unit. "m" is not supported, since it could mean minutes or months.
var (
	durationUnits = []unit{
		{"ns", 1, ""}, {"us", int64(time.Microsecond), " µs "}, {"ms", int64(time.Millisecond), ""},
		{"secs", int64(time.Second), " s sec second seconds "},
		{"mins", int64(time.Minute), " min minute minutes "},
		{"hrs", int64(time.Hour), " h hr hour hours "},
		{"days", 24 * int64(time.Hour), " d day "},
		{"weeks", 7 * 24 * int64(time.Hour), " w week "},
	}
	byteUnits = []unit{
		{"B", 1, " byte bytes "}, {"KB", 1 << 10, " k kib "}, {"MB", 1 << 20, " m mib "}, {"GB", 1 << 30, " g gib "}, {"TB", 1 << 40, " t tib "},
	}
)

// calls reports whether the unit has this name.
func (u unit) calls(name string) bool {
	return strings.EqualFold(name, u.name) || name != "" && strings.Contains(u.others, " "+strings.ToLower(name)+" ")
}

// ParseDuration parses "15secs", "1.5hrs" or "-1ns"; the units are ns, us, ms, secs, mins, hrs, days and weeks.
func ParseDuration(text string) (time.Duration, error) {
	n, err := parse(text, durationUnits, "duration", "15secs or 1.5hrs")
	return time.Duration(n), err
}

// FormatDuration returns "10mins" for ten minutes, "90secs" for ninety seconds, and "0ns" for zero.
func FormatDuration(d time.Duration) string { return format(int64(d), durationUnits) }

// Bytes is a size in bytes.
type Bytes uint64

// ParseBytes parses "2GB", "512MB" or "1.5KB"; the units are B, KB, MB, GB and TB with factors of 1,024.
func ParseBytes(text string) (Bytes, error) {
	n, err := parse(text, byteUnits, "size", "512MB or 2GB")
	if err == nil && n < 0 {
		err = fmt.Errorf("invalid size %q: it must not be negative", text)
	}
	if err != nil {
		return 0, err
	}
	return Bytes(n), nil
}

func (b Bytes) String() string { return format(int64(b), byteUnits) }

// FormatSize formats a measured number of bytes for people: "12KB", "1.5MB", "230GB". Unlike Bytes.String, it rounds.
func FormatSize(bytes int64) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%dKB", (bytes+1023)>>10)
	}
	return FormatMegabytes(float64(bytes) / (1 << 20))
}

// FormatMegabytes is FormatSize for amounts of resources, whose smallest unit is MB.
func FormatMegabytes(amount float64) string {
	unit := "MB"
	for _, larger := range []string{"GB", "TB"} {
		if amount >= 1024 {
			amount, unit = amount/1024, larger
		}
	}
	decimals := 1
	if amount >= 100 || amount == math.Trunc(amount) {
		decimals = 0
	}
	return strconv.FormatFloat(amount, 'f', decimals, 64) + unit
}

// ParsePercentage parses "80%" as 0.8. Values below 0% or above 100% are an error.
func ParsePercentage(text string) (float64, error) {
	number, ok := strings.CutSuffix(strings.TrimSpace(text), "%")
	if !ok {
		return 0, fmt.Errorf("invalid percentage %q: expected a number and %%, such as 80%%", text)
	}
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if err != nil || strings.Contains(number, "_") || math.IsNaN(n) || n < 0 || n > 100 {
		return 0, fmt.Errorf("invalid percentage %q: expected 0%% to 100%%", text)
	}
	return n / 100, nil
}

func parse(given string, units []unit, what, example string) (int64, error) {
	text := strings.TrimSpace(given)
	end := strings.IndexFunc(text, func(r rune) bool { return !strings.ContainsRune("0123456789.-+", r) })
	if end <= 0 {
		return 0, fmt.Errorf("invalid %s %q: expected a number and its unit, such as %s", what, given, example)
	}
	number, err := strconv.ParseFloat(text[:end], 64)
	if err != nil {
		return 0, fmt.Errorf("invalid %s %q: %q is not a number", what, given, text[:end])
	}
	name := strings.TrimSpace(text[end:])
	for _, unit := range units {
		if !unit.calls(name) {
			continue
		}
		n := number * float64(unit.factor)
		if math.IsNaN(n) || math.Abs(n) >= math.MaxInt64 {
			return 0, fmt.Errorf("invalid %s %q: it is too large", what, given)
		}
		return int64(math.Round(n)), nil
	}
	return 0, fmt.Errorf("invalid %s %q: unknown unit %q, expected one of %s", what, given, name, names(units))
}

func names(units []unit) string {
	list := make([]string, len(units))
	for i, unit := range units {
		list[i] = unit.name
	}
	return strings.Join(list, ", ")
}

func format(n int64, units []unit) string {
	best := units[0]
	for _, unit := range units {
		if n != 0 && n%unit.factor == 0 {
			best = unit
		}
	}
	return strconv.FormatInt(n/best.factor, 10) + best.name
}

// ParseTime parses a date and a time in the formats that commands print: 2030-01-31T22:00:00Z, 2030-01-31 22:00:00.
// Seconds are optional. The default time zone is that of this machine. A time without a date, such as 22:00, refers to
// the given day and its time zone.
func ParseTime(text string, day time.Time) (time.Time, error) {
	for _, clock := range []string{"15:04:05", "15:04"} {
		for _, date := range []string{"2006-01-02T", "2006-01-02 "} {
			if at, err := time.Parse(date+clock+"Z07:00", text); err == nil {
				return at, nil
			}
			if at, err := time.Parse(date+clock+" UTC", text); err == nil {
				return at, nil
			}
			if at, err := time.ParseInLocation(date+clock, text, time.Local); err == nil {
				return at, nil
			}
		}
		if at, err := time.Parse(clock, text); err == nil {
			return time.Date(day.Year(), day.Month(), day.Day(), at.Hour(), at.Minute(), at.Second(), at.Nanosecond(), day.Location()), nil
		}
	}
	return time.Time{}, fmt.Errorf("invalid time %q: expected a day and a time, such as 2030-01-31 22:00", text)
}

// FormatMesosSize formats a number of bytes for the messages that Mesos has too. It rounds down to whole KB or MB.
func FormatMesosSize(bytes uint64) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%dKB", bytes>>10)
	}
	return fmt.Sprintf("%dMB", bytes>>20)
}

// FormatAge returns a duration in its largest unit, such as 3d.
func FormatAge(age time.Duration) string {
	switch {
	case age < time.Minute:
		return strconv.Itoa(max(0, int(age.Seconds()))) + "s"
	case age < time.Hour:
		return strconv.Itoa(int(age.Minutes())) + "m"
	case age < 48*time.Hour:
		return strconv.Itoa(int(age.Hours())) + "h"
	}
	return strconv.Itoa(int(age.Hours()/24)) + "d"
}
