package history

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Query selects workloads and a range of time.
type Query struct {
	// At most one of these is set. Name can be an app, a group or a job.
	App, Group, Job, Name string
	// Since is a multiple of Interval, which is Minute or Quarter.
	Since, Until time.Time
	Interval     time.Duration
}

// ParseQuery reads the parameters app, group, job, name, since, until and interval. It limits the range to the week before now.
func ParseQuery(values url.Values, now time.Time) (q Query, err error) {
	selectors := 0
	for name, field := range q.selectors() {
		if *field = values.Get(name); *field != "" {
			selectors++
		}
	}
	if selectors > 1 {
		return q, errors.New("only one of the parameters app, group, job and name can be used")
	}
	if q.Since, err = parseTime("since", cmp.Or(values.Get("since"), "-3600"), now); err != nil {
		return q, err
	}
	if q.Until, err = parseTime("until", cmp.Or(values.Get("until"), "0"), now); err != nil {
		return q, err
	}
	if !q.Since.Before(q.Until) {
		return q, errors.New("since must be before until, which is now by default")
	}
	// The slack is for a client that asks for a day, and has a clock of its own.
	interval, keep := Minute, Day+Quarter
	switch text := values.Get("interval"); {
	case text == "900", text == "" && now.Sub(q.Since) > keep:
		interval, keep = Quarter, Week
	case text != "" && text != "60":
		return q, fmt.Errorf("invalid interval %q: expected 60 or 900", text)
	}
	if oldest := now.Add(-keep); q.Since.Before(oldest) {
		q.Since = oldest
	}
	if q.Until.After(now) {
		q.Until = now
	}
	q.Since, q.Interval = q.Since.Truncate(interval), interval
	return q, nil
}

func parseTime(name, text string, now time.Time) (time.Time, error) {
	seconds, err := strconv.ParseInt(text, 10, 40)
	if err != nil {
		return now, fmt.Errorf("invalid %s %q: expected seconds since 1970, or a negative number of seconds before now", name, text)
	}
	if seconds <= 0 {
		seconds += now.Unix()
	}
	return time.Unix(seconds, 0), nil
}

func (q *Query) selectors() map[string]*string {
	return map[string]*string{"app": &q.App, "group": &q.Group, "job": &q.Job, "name": &q.Name}
}

// Encode returns the parameters for ParseQuery.
func (q Query) Encode() string {
	number := func(n int64) []string { return []string{strconv.FormatInt(n, 10)} }
	values := url.Values{"since": number(q.Since.Unix()), "until": number(q.Until.Unix()), "interval": number(int64(q.Interval.Seconds()))}
	for name, field := range q.selectors() {
		if *field != "" {
			values.Set(name, *field)
		}
	}
	return values.Encode()
}

// SelectsAll reports whether the query names no app, group or job.
func (q Query) SelectsAll() bool { return cmp.Or(q.App, q.Group, q.Job, q.Name) == "" }

// Selects reports whether a workload is part of the sums.
func (q Query) Selects(workload Key) bool {
	app, group, job := cmp.Or(q.App, q.Name), cmp.Or(q.Group, q.Name), cmp.Or(q.Job, q.Name)
	switch {
	case app != "" && workload.Kind == Workload_APP && workload.Name == appid.Absolute(app):
		return true
	case job != "" && workload.Kind == Workload_JOB && workload.Name == job:
		return true
	case group != "":
		group = appid.Absolute(group)
		return workload.Group == group || appid.Inside(workload.Group, group)
	}
	return q.SelectsAll()
}
