package marathon

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/messages/trouble"
)

// This file finds apps that keep losing ready instances, each time too briefly to be reported.

// An app flaps if it has had manyOutages within flapWindow, and they add up to symptomDelay.
const (
	flapWindow  = 10 * time.Minute
	manyOutages = 3
)

// outage is a shortfall that is caused by a failure.
type outage struct {
	began, ended moment // ended is 0 while it lasts
	isTotal      bool   // At some time, no instance was usable.
}

// outages contains the recent outages of one configuration of an app, oldest first.
type outages struct {
	configuration string
	recent        []outage
}

// noteOutage begins, continues or ends the outage of a changed app.
func (t *troubles) noteOutage(s *framework.Session, a *app, isShort bool) {
	id, now, configuration := a.id(), momentOf(s.Now()), definition.ConfigurationOf(a.definition())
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
		o.recent = append(o.recent, outage{began: now, isTotal: !a.isUsable()})
	}
}

func (o *outages) lasts() bool {
	return o != nil && len(o.recent) > 0 && o.recent[len(o.recent)-1].ended == 0
}

// prune removes old outages, and those that lie in the future because the clock was set back.
func (o *outages) prune(now moment) {
	o.recent = slices.DeleteFunc(o.recent, func(one outage) bool {
		return max(one.began, one.ended) > now || one.ended != 0 && now.time().Sub(one.ended.time()) > flapWindow
	})
}

// sum returns the number and the duration of all outages, or only of the total ones.
func (o *outages) sum(now time.Time, onlyTotal bool) (count int, duration time.Duration) {
	for _, one := range o.recent {
		if onlyTotal && !one.isTotal {
			continue
		}
		ended := now
		if one.ended != 0 {
			ended = one.ended.time()
		}
		count, duration = count+1, duration+ended.Sub(one.began.time())
	}
	return count, duration
}

// trouble returns nil unless the app flaps. It has recovered after twice its usual time between two outages.
func (o *outages) trouble(now time.Time, a *app) *trouble.Trouble {
	count, duration := o.sum(now, false)
	if count < manyOutages || duration < symptomDelay {
		return nil
	}
	first := o.recent[0].began.time()
	if !o.lasts() {
		ended := o.recent[count-1].ended.time()
		if usual := (ended.Sub(first) - duration) / time.Duration(count-1); now.Sub(ended) > max(readyWellAgain, 2*usual) {
			return nil
		}
	}
	severity, state := trouble.Severity_WARNING, "has lacked ready instances"
	if n, d := o.sum(now, true); n >= manyOutages && d >= symptomDelay {
		severity, state, count = trouble.Severity_CRITICAL, "has been unavailable", n
	}
	text := fmt.Sprintf("app %s %s %d times in the last %v minutes", a.id(), state, count, flapWindow.Minutes())
	flapping := &trouble.Trouble{Kind: "app_flapping", Severity: severity, Since: inSeconds(first), Text: text, Reason: reasonUnready, Next: "troupe why " + a.id()}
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
