// Package schedule parses schedules and calculates their runs. All functions are deterministic.
//
// A schedule is an ISO 8601 repeating interval, as in Chronos, or a cron expression:
//
//	R5/2026-03-28T02:30:00Z/P1D   five runs, a day apart
//	30 2 * * 1-5                  02:30 from Monday to Friday
//
// Both use the local time of a time zone. If clocks are set forward, a run in the skipped period is delayed by the length of the gap. If they are set back, a run in the repeated hour happens only the first time.
package schedule

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/pattern"
)

// Forever is the count of an unlimited schedule.
const Forever = -1

// Schedule calculates when runs are due. Create it with Parse.
type Schedule struct {
	given    string
	interval *interval
	line     *line
}

// Parse parses a schedule. zone replaces that of an interval's first run. The default for cron expressions is UTC. An
// interval without a first run starts now.
func Parse(text, zone string, now time.Time) (*Schedule, error) {
	s, err := &Schedule{given: text}, error(nil)
	if strings.HasPrefix(text, "R") {
		s.interval, err = parseInterval(text, zone, now)
	} else if len(strings.Fields(text)) == 5 || strings.HasPrefix(text, "@") {
		s.line, err = parseLine(text, zone)
	} else {
		_, err = parseInterval(text, zone, now)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// Count returns the number of runs, or Forever.
func (s *Schedule) Count() int64 {
	if s.interval != nil {
		return s.interval.count
	}
	return Forever
}

// First returns the first run that is due now or later; an interval may have started earlier. ok is false if there is
// none.
func (s *Schedule) First(now time.Time) (first time.Time, ok bool) {
	if s.interval != nil {
		return s.interval.start, true
	}
	return s.line.after(now)
}

// After returns the first run after a time. ok is false if there is none.
func (s *Schedule) After(t time.Time) (next time.Time, ok bool) {
	if s.interval != nil {
		return s.interval.run(s.interval.after(t))
	}
	return s.line.after(t)
}

// mostMissed is the maximum number of missed cron runs to count.
const mostMissed = 10_000

// Skip returns the first run after now, given a run that is due. passed is the number of other runs that were due in
// between. ok is false if no run is left.
func (s *Schedule) Skip(due, now time.Time) (next time.Time, passed int64, ok bool) {
	if now.Before(due) {
		now = due
	}
	if s.interval != nil {
		n := s.interval.after(now)
		next, ok = s.interval.run(n)
		return next, max(0, n-s.interval.after(due)), ok && !s.interval.period.none()
	}
	if next, ok = s.line.after(due); !ok {
		return next, 0, false
	}
	for ; !next.After(now); passed++ {
		if passed == mostMissed {
			next, ok = s.line.after(now)
			return next, passed, ok
		}
		if next, ok = s.line.after(next); !ok {
			return next, passed, false
		}
	}
	return next, passed, true
}

// Begun returns the schedule including its first run, even if that was not specified.
func (s *Schedule) Begun() string {
	if s.interval == nil || !strings.Contains(s.given, "//") {
		return s.given
	}
	return s.interval.text(s.interval.count, s.interval.start)
}

// Text returns the remaining schedule, with this number of runs starting at that time.
func (s *Schedule) Text(count int64, next time.Time) string {
	if s.interval == nil {
		return s.given
	}
	return s.interval.text(count, next)
}

// Part is a period with the number of runs in it.
type Part struct {
	First time.Time
	// Count is the number of runs. More means that there are additional ones.
	Count int
	More  bool
}

// mostCounted is the maximum number of runs to count in a period, since this takes time and a calendar contains many
// jobs.
const mostCounted = 12

// Calendar returns the number of runs in each period between two edges, including the first edge and excluding the
// second. next is the next run, and left the number of runs from then on.
func (s *Schedule) Calendar(next time.Time, left int64, edges []time.Time) []Part {
	parts := make([]Part, len(edges)-1)
	from := edges[0]
	if next.After(from) {
		from = next
	}
	following := s.following(next, left, from)
	run, ok := following()
	for i := 0; ok && i < len(parts); {
		part := &parts[i]
		switch {
		case !run.Before(edges[i+1]):
			i++
			continue
		case part.Count == mostCounted:
			part.More = true
			i++
			following = s.following(next, left, edges[i])
		default:
			if part.Count++; part.Count == 1 {
				part.First = run
			}
		}
		run, ok = following()
	}
	return parts
}

// following returns a function that returns successive runs, starting at a time.
func (s *Schedule) following(next time.Time, left int64, from time.Time) func() (run time.Time, ok bool) {
	last := from.Add(-1) // include runs that are due exactly at that time
	if s.interval == nil {
		return func() (time.Time, bool) {
			run, ok := s.line.after(last)
			last = run
			return run, ok
		}
	}
	number, end := s.interval.after(last), int64(0)
	if left != Forever {
		end = s.interval.after(next.Add(-1)) + left
	}
	return func() (time.Time, bool) {
		if left != Forever && number >= end {
			return time.Time{}, false
		}
		run, ok := s.interval.run(number)
		number++
		return run, ok
	}
}

// Zone returns the time zone.
func (s *Schedule) Zone() *time.Location {
	if s.interval != nil {
		return s.interval.zone
	}
	return s.line.zone
}

// period is the time between two runs. Days and months have their actual length in the calendar.
type period struct {
	text                string
	years, months, days int64
	exact               time.Duration
}

var periodPattern = pattern.Of(`^P(?:(\d+)Y)?(?:(\d+)M)?(?:(\d+)W)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)(?:[.,](\d{1,9}))?S)?)?$`)

// shortest is the minimum period, since no cluster starts tasks more frequently.
const shortest = time.Second

func parsePeriod(text string) (period, error) {
	p := period{text: text}
	parts := periodPattern().FindStringSubmatch(text)
	if parts == nil || strings.HasSuffix(text, "T") {
		return p, fmt.Errorf("'%s' is not a valid ISO 8601 duration; expected a duration such as PT30M, P1D or P1M", text)
	}
	var amounts [7]int64
	for i, part := range parts[1:8] {
		if part == "" {
			continue
		}
		n, err := strconv.ParseInt(part, 10, 64)
		if err != nil || n > math.MaxInt32 {
			return p, fmt.Errorf("the period '%s' is too long", text)
		}
		amounts[i] = n
	}
	p.years, p.months, p.days = amounts[0], amounts[1], 7*amounts[2]+amounts[3]
	hours, minutes, seconds := amounts[4], amounts[5], amounts[6]
	if hours > 1_000_000 {
		return p, fmt.Errorf("the period '%s' is too long", text)
	}
	p.exact = time.Duration(hours)*time.Hour + time.Duration(minutes)*time.Minute + time.Duration(seconds)*time.Second
	if fraction := parts[8]; fraction != "" {
		nanos, _ := strconv.ParseInt((fraction + "00000000")[:9], 10, 64)
		p.exact += time.Duration(nanos).Truncate(time.Millisecond)
	}
	return p, nil
}

// none reports whether a period is empty.
func (p period) none() bool { return p.years+p.months+p.days == 0 && p.exact == 0 }

func (p period) tooShort() bool { return p.years+p.months+p.days == 0 && p.exact < shortest }

// lastYear is the last year with four digits.
const lastYear = 9999

// times returns the local time n periods after wall, and the exact duration to add to it; ok is false after the last
// supported year. If a month is too short, its last day is used.
func (p period) times(n int64, wall time.Time) (later time.Time, exact time.Duration, ok bool) {
	const months, days = lastYear * 12, lastYear * 366
	if p.exact > 0 && n > int64(math.MaxInt64/p.exact) || n > 0 && (p.years > lastYear || p.months > months || p.days > days || n > math.MaxInt64/(days*12)) {
		return wall, 0, false
	}
	total := n * (12*p.years + p.months)
	if total > months || n*p.days > days {
		return wall, 0, false
	}
	if total > 0 {
		first := time.Date(wall.Year(), wall.Month()+time.Month(total), 1, wall.Hour(), wall.Minute(), wall.Second(), wall.Nanosecond(), time.UTC)
		length := first.AddDate(0, 1, -1).Day()
		wall = first.AddDate(0, 0, min(wall.Day(), length)-1)
	}
	wall = wall.AddDate(0, 0, int(n*p.days))
	exact = time.Duration(n) * p.exact
	return wall, exact, wall.Add(exact).Year() <= lastYear
}
