package schedule

import (
	"fmt"
	"strings"
	"time"

	"github.com/netresearch/go-cron"
)

// line is a cron expression.
type line struct {
	cron.Schedule
	zone *time.Location
	// byClock: as in Debian's cron, an expression whose minutes or hours begin with a star depends only on the
	// displayed time: it doesn't run in a skipped hour, and runs twice in a repeated one.
	byClock bool
	// eitherDay: as in Debian's cron, it is enough that the day of the month or the weekday matches, unless one of
	// these fields begins with a star.
	eitherDay bool
}

var parser = cron.NewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor | cron.DowOrDom | cron.StepWildcard |
	cron.LenientSteps | cron.StrictDays)

func parseLine(text, zoneName string) (*line, error) {
	fields := strings.Fields(text)
	if strings.ContainsAny(text, "=") || strings.HasPrefix(text, "@every") || strings.HasPrefix(text, "@") && len(fields) != 1 {
		return nil, fmt.Errorf("'%s' is not a valid cron expression; expected five fields, such as 0 2 * * *, or a shorthand such as @daily or @hourly", text)
	}
	zone, err := Zone(zoneName)
	if err != nil {
		return nil, err
	}
	parsed, err := parser.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("'%s' is not a valid cron expression: %w", text, err)
	}
	byClock := text == "@hourly" || len(fields) == 5 && (strings.HasPrefix(fields[0], "*") || strings.HasPrefix(fields[1], "*"))
	eitherDay := len(fields) == 5 && !strings.ContainsAny(fields[2][:1]+fields[4][:1], "*?")
	if spec, isSpec := parsed.(*cron.SpecSchedule); isSpec && eitherDay {
		const star = 1 << 63 // The parser also sets it for a star later in a list.
		spec.Dom, spec.Dow = spec.Dom&^star, spec.Dow&^star
	}
	return &line{parsed, zone, byClock, eitherDay}, nil
}

// after returns the next run after a time; ok is false if there is none.
func (l *line) after(t time.Time) (next time.Time, ok bool) {
	t = t.In(l.zone)
	if l.byClock {
		next = l.Next(t)
		for !next.IsZero() && !l.shows(next) {
			next = l.Next(next)
		}
		return next, !next.IsZero()
	}
	// Runs in a gap are delayed, so they can take place after later ones.
	from := shown(t).Add(min(0, setBack(t)))
	for wall := l.Next(from); !wall.IsZero() && (next.IsZero() || wall.Before(shown(next))); wall = l.Next(wall) {
		if due := at(wall, l.zone); due.After(t) && (next.IsZero() || due.Before(next)) {
			next = due
		}
	}
	return next, !next.IsZero()
}

// shows reports whether the local time matches the expression. Otherwise it was skipped and moved to the end of the
// gap.
func (l *line) shows(t time.Time) bool {
	spec, isSpec := l.Schedule.(*cron.SpecSchedule)
	return !isSpec || spec.Hour&(1<<t.Hour()) != 0 && spec.Minute&(1<<t.Minute()) != 0
}
