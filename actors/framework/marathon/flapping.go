package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// This file finds apps that keep losing ready instances, each time too briefly to be reported.

// An app flaps if it has had manyOutages within flapWindow, and they add up to symptomDelay.
const (
	flapWindow  = 10 * time.Minute
	manyOutages = 3
)

// stopwatch measures time without the jumps of the clock. It must be read more often than every longestStep.
type stopwatch struct {
	elapsed time.Duration
	read    time.Time
}

const longestStep = 10 * time.Second

func (w *stopwatch) at(now time.Time) time.Duration {
	w.elapsed += min(max(now.Sub(w.read), 0), longestStep)
	w.read = now
	return w.elapsed
}

// outage is a shortfall that is caused by a failure.
type outage struct {
	since        time.Time     // only for display
	began, ended time.Duration // on the stopwatch; ended is 0 while it lasts
	isTotal      bool          // At some time, no instance was usable.
}

// outages contains the recent outages of one configuration of an app, oldest first.
type outages struct {
	configuration string
	recent        []outage
}

// noteOutage begins, continues or ends the outage of a changed app.
func (t *troubles) noteOutage(s *framework.Session, a *app, isShort bool) {
	id, now, configuration := a.id(), t.stopwatch.at(s.Now()), definition.ConfigurationOf(a.definition())
	o := t.outages.Get(id)
	if f := t.failing.Get(id); f != nil && f.count > 1 || o != nil && o.configuration != configuration {
		t.outages.Delete(id) // Crashes have their own report, and an update may be the remedy.
		return
	}
	if o != nil {
		o.prune(now)
	}
	switch {
	case o.lasts() && isShort:
		last := &o.recent[len(o.recent)-1]
		last.isTotal = last.isTotal || !a.isUsable()
	case o.lasts():
		o.recent[len(o.recent)-1].ended = now
	case isShort && (a.hadAccident || a.becameUnhealthy):
		if o == nil {
			o = &outages{configuration: configuration}
			t.outages.Set(id, o)
		}
		o.recent = append(o.recent, outage{since: s.Now(), began: now, isTotal: !a.isUsable()})
	}
}

func (o *outages) lasts() bool {
	return o != nil && len(o.recent) > 0 && o.recent[len(o.recent)-1].ended == 0
}

// prune removes old outages.
func (o *outages) prune(now time.Duration) {
	o.recent = slices.DeleteFunc(o.recent, func(one outage) bool { return one.ended != 0 && now-one.ended > flapWindow })
}

// sum returns the number and the duration of all outages, or only of the total ones.
func (o *outages) sum(now time.Duration, onlyTotal bool) (count int, duration time.Duration) {
	for _, one := range o.recent {
		if onlyTotal && !one.isTotal {
			continue
		}
		count, duration = count+1, duration+cmp.Or(one.ended, now)-one.began
	}
	return count, duration
}

// trouble returns nil unless the app flaps. It has recovered after twice its usual time between two outages.
func (o *outages) trouble(now time.Duration, a *app) *trouble.Trouble {
	count, duration := o.sum(now, false)
	if count < manyOutages || duration < symptomDelay {
		return nil
	}
	first := o.recent[0]
	if !o.lasts() {
		ended := o.recent[count-1].ended
		if usual := (ended - first.began - duration) / time.Duration(count-1); now-ended > max(readyWellAgain, 2*usual) {
			return nil
		}
	}
	severity, state := trouble.Severity_WARNING, "has lacked ready instances"
	if n, d := o.sum(now, true); n >= manyOutages && d >= symptomDelay {
		severity, state, count = trouble.Severity_CRITICAL, "has been unavailable", n
	}
	text := fmt.Sprintf("app %s %s %d times in the last %v minutes", a.id(), state, count, flapWindow.Minutes())
	flapping := &trouble.Trouble{
		Kind: "app_flapping", Severity: severity, Since: inSeconds(first.since), Text: text, Reason: reasonUnready,
		Step: reason.Do(reason.Explain, a.id()),
	}
	return quoteCheck(flapping, lastCheckFailure(a))
}

// lastCheckFailure returns the cause of the latest failed health check of an app's instances; empty if there is none.
func lastCheckFailure(a *app) (why string) {
	var latest moment
	for _, i := range a.instances {
		for _, n := range values.SortedKeys(i.record.GetHealth()) {
			if result := i.record.GetHealth()[n]; result.GetLastFailure() != "" && parseMoment(result.GetLastFailure()) > latest {
				latest, why = parseMoment(result.GetLastFailure()), result.GetLastFailureCause()
			}
		}
	}
	return why
}
