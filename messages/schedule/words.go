package schedule

import (
	"fmt"
	"math"
	"math/bits"
	"strings"
	"time"

	"github.com/netresearch/go-cron"
)

// Words describes the schedule in words; empty if this would be too complicated.
func (s *Schedule) Words() string {
	if s.interval != nil {
		return s.interval.words()
	}
	return s.line.words()
}

func (i *interval) words() string {
	p := i.period
	if i.count == 1 || p.none() {
		return "once"
	}
	weeks := int64(0)
	if p.days%7 == 0 {
		weeks, p.days = p.days/7, 0
	}
	hours, minutes, seconds := int64(p.exact/time.Hour), int64(p.exact/time.Minute%60), p.exact%time.Minute
	var parts []string
	for _, part := range []struct {
		n    int64
		unit string
	}{{p.years, "year"}, {p.months, "month"}, {weeks, "week"}, {p.days, "day"}, {hours, "hour"}, {minutes, "minute"}} {
		if part.n > 0 {
			parts = append(parts, amount(part.n, part.unit))
		}
	}
	if seconds == time.Second {
		parts = append(parts, "1 second")
	} else if seconds > 0 {
		parts = append(parts, strings.TrimSuffix(seconds.String(), "s")+" seconds")
	}
	every := "every " + list(parts)
	if len(parts) == 1 {
		every = strings.Replace(every, "every 1 ", "every ", 1)
	}
	if p.exact != 0 {
		return every
	}
	clock := " at " + i.wall.Format("15:04")
	switch {
	case len(parts) > 1, p.days > 0:
	case weeks > 0:
		every += " on " + i.wall.Weekday().String()
	case p.months > 0:
		every += " on the " + ordinal(i.wall.Day())
	default:
		every += " on " + i.wall.Format("2 January")
	}
	return every + clock
}

func amount(n int64, unit string) string {
	if n == 1 {
		return "1 " + unit
	}
	return fmt.Sprintf("%d %ss", n, unit)
}

func list(parts []string) string {
	if len(parts) < 2 {
		return strings.Join(parts, "")
	}
	return strings.Join(parts[:len(parts)-1], ", ") + " and " + parts[len(parts)-1]
}

func ordinal(n int) string {
	ending := "th"
	if n/10 != 1 && n%10 >= 1 && n%10 <= 3 {
		ending = []string{"st", "nd", "rd"}[n%10-1]
	}
	return fmt.Sprint(n, ending)
}

// field is the set of allowed values in a part of a cron expression, with one bit for each value.
type field struct {
	values      uint64
	least, most int
}

func (f field) list() (all []int) {
	for n := f.least; n <= f.most; n++ {
		if f.values>>n&1 == 1 {
			all = append(all, n)
		}
	}
	return all
}

// step returns the distance between successive values, including the one from the last to the first, if it is always
// the same; otherwise 0.
func (f field) step() int {
	all := f.list()
	if len(all) == 1 || all[0] != f.least {
		return 0
	}
	step := all[1] - all[0]
	for i, n := range all {
		if n != f.least+i*step {
			return 0
		}
	}
	if (f.most-f.least+1)%step != 0 || len(all) != (f.most-f.least+1)/step {
		return 0
	}
	return step
}

// text lists the values, with successive ones as a range.
func (f field) text(name func(n int) string) string {
	var parts []string
	all := f.list()
	for i := 0; i < len(all); i++ {
		first := i
		for i+1 < len(all) && all[i+1] == all[i]+1 {
			i++
		}
		if i-first > 1 {
			parts = append(parts, name(all[first])+" to "+name(all[i]))
			continue
		}
		for _, n := range all[first : i+1] {
			parts = append(parts, name(n))
		}
	}
	return list(parts)
}

// mostNamed is the maximum number of times to list.
const mostNamed = 6

func (l *line) words() string {
	spec, ok := l.Schedule.(*cron.SpecSchedule)
	if !ok {
		return ""
	}
	minute, hour := field{spec.Minute, 0, 59}, field{spec.Hour, 0, 23}
	day, month, weekday := field{spec.Dom, 1, 31}, field{spec.Month, 1, 12}, field{spec.Dow, 0, 6}
	if weekday.values&1 == 1 && weekday.step() != 1 { // A week ends with Sunday.
		weekday = field{weekday.values | 1<<7, 1, 7}
	}
	when, often := clockWords(minute, hour)
	if when == "" {
		return ""
	}
	if l.eitherDay && (day.step() == 1 || weekday.step() == 1) {
		day, weekday = field{math.MaxUint64, 1, 31}, field{math.MaxUint64, 0, 6}
	}
	var days []string
	if day.step() != 1 {
		days = append(days, "on the "+day.text(ordinal))
	}
	if weekday.step() != 1 {
		days = append(days, "on "+weekday.text(func(n int) string { return time.Weekday(n % 7).String() }))
	}
	condition := ""
	if len(days) == 2 && !l.eitherDay {
		days, condition = days[:1], ", but only "+days[1]
	}
	on := strings.Join(days, " or ")
	if month.step() != 1 {
		if on == "" {
			on = "every day"
		}
		on += " in " + month.text(func(n int) string { return time.Month(n).String() })
	} else if day.step() != 1 {
		on += " of each month"
	}
	switch {
	case on == "" && often:
		return when
	case on == "":
		return "every day " + when
	case often:
		return when + " " + on + condition
	}
	return on + " " + when + condition
}

// clockWords describes the times of the day. often means that there are many. The result is empty if this would be too
// complicated.
func clockWords(minute, hour field) (when string, often bool) {
	minutes, hours := bits.OnesCount64(minute.values&(1<<60-1)), bits.OnesCount64(hour.values&(1<<24-1))
	every := func(step int, unit string) string {
		return strings.Replace("every "+amount(int64(step), unit), "every 1 ", "every ", 1)
	}
	first := minute.list()[0]
	switch {
	case minutes == 1 && hour.step() > 0:
		if when = every(hour.step(), "hour"); first > 0 {
			when += fmt.Sprintf(" at %d past", first)
		}
		return when, true
	case minutes*hours <= mostNamed:
		var times []string
		for _, h := range hour.list() {
			for _, m := range minute.list() {
				times = append(times, fmt.Sprintf("%02d:%02d", h, m))
			}
		}
		return "at " + list(times), false
	case minute.step() > 0 && hour.step() == 1:
		return every(minute.step(), "minute"), true
	case minute.step() > 0 || minutes == 1:
		when = "every hour"
		if minutes > 1 {
			when = every(minute.step(), "minute")
		}
		all := hour.list()
		if all[len(all)-1]-all[0] != len(all)-1 {
			return "", false // The hours are not successive.
		}
		last := minute.list()
		return fmt.Sprintf("%s from %02d:%02d to %02d:%02d", when, all[0], first, all[len(all)-1], last[len(last)-1]), true
	}
	return "", false
}
