package flags

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/troupe-project/troupe/messages/units"
)

const (
	kindDuration = "duration"
	kindSize     = "size"
)

// ParseDuration parses the durations of all flags. It accepts the spellings of Mesos (15secs, 7days) and of Go (5m, 1h30m, 0), and
// refuses negative values.
func ParseDuration(text string) (time.Duration, error) {
	d, err := units.ParseDuration(text)
	if err != nil {
		d, err = time.ParseDuration(text)
	}
	switch {
	case err != nil:
		return 0, fmt.Errorf("invalid duration %q: expected a number and its unit, such as 30s, 5m, 1h30m or 7d, up to 292 years", text)
	case d < 0:
		return 0, fmt.Errorf("invalid duration %q: must not be negative", text)
	}
	return d, nil
}

// DurationVar defines a flag for a duration.
func (s *Set) DurationVar(p *time.Duration, name, usage string) { duration(s, p, name, usage) }

// NanosVar is like DurationVar for message fields in nanoseconds.
func (s *Set) NanosVar(p *int64, name, usage string) { duration(s, p, name, usage) }

// Duration is like DurationVar with a new variable.
func (s *Set) Duration(name string, value time.Duration, usage string) *time.Duration {
	s.DurationVar(&value, name, usage)
	return &value
}

func duration[T ~int64](s *Set, p *T, name, usage string) {
	define(s, p, name, usage, form[T]{kind: kindDuration, parse: func(text string) (T, error) {
		d, err := ParseDuration(text)
		return T(d), err
	}, format: func(d T) string { return units.FormatDuration(time.Duration(d)) }})
}

// DurationFunc is like TextFunc for a duration with its own limits or further values, such as "never". `take` must call ParseDuration.
func (s *Set) DurationFunc(name, value, usage string, take func(text string) error) {
	form := textForm(take)
	form.kind = kindDuration
	define(s, &value, name, usage, form)
}

// Seconds defines a flag for a duration in whole seconds, which can also be a number without a unit.
func (s *Set) Seconds(name string, value uint, usage string) *uint {
	define(s, &value, name, usage, form[uint]{kind: kindDuration, parse: func(text string) (uint, error) {
		if _, err := strconv.ParseUint(text, 10, 64); err == nil {
			text += "s"
		}
		d, err := ParseDuration(text)
		return uint(math.Ceil(d.Seconds())), err
	}, format: func(seconds uint) string { return strconv.FormatUint(uint64(seconds), 10) }})
	return &value
}

// BytesVar defines a flag for a size such as 2GB.
func (s *Set) BytesVar(p *int64, name, usage string) {
	define(s, p, name, usage, form[int64]{kind: kindSize, parse: func(text string) (int64, error) {
		size, err := units.ParseBytes(text)
		return int64(size), err
	}, format: func(size int64) string { return units.Bytes(size).String() }})
}

// ParseMegabytes parses a size with a unit, or a number of megabytes.
func ParseMegabytes(text string) (float64, error) {
	if number, err := parseFloat(text); err == nil && number >= 0 && number < 1<<43 { // the limit of units.ParseBytes
		return number, nil
	}
	size, err := units.ParseBytes(text)
	return float64(size) / (1 << 20), err
}

// MegabytesVar defines a flag for an amount of memory or disk space, such as 2GB or 512.
func (s *Set) MegabytesVar(p *float64, name, usage string) {
	define(s, p, name, usage+", such as 2GB; a number means MB", form[float64]{kind: kindSize, parse: ParseMegabytes, format: formatFloat})
}

// Megabytes is like MegabytesVar with a new variable.
func (s *Set) Megabytes(name string, value float64, usage string) *float64 {
	s.MegabytesVar(&value, name, usage)
	return &value
}
