package alerter

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// problem is one occurrence of a problem, or an event.
type problem struct {
	record *alerts.Problem
	// confirmed means that it has lasted for announceAfter. Only then is it stored and part of the history.
	confirmed bool
	// present means that it was in the last list.
	present bool
	// lasted counts toward its announcement, and absent toward its end.
	lasted, absent time.Duration
	// firstSeen is 0 if a former leader has found the problem.
	firstSeen, lastSeen int64
	// session identifies the last known connection of the problem's observer. blind is how long a restarted observer may still need to
	// find the problem again. The problem isn't resolved during that time.
	session string
	blind   time.Duration
	// worst is its last state with the highest severity that has lasted. The history and the resolution show it.
	worst *trouble.Trouble
}

const (
	// announceAfter is how long a problem must last.
	announceAfter = time.Minute
	// maxHeadStart is the part of announceAfter that can have passed before a problem is first listed.
	maxHeadStart = 30 * time.Second
	// escalateAfter is how long a higher severity must last.
	escalateAfter = 15 * time.Second
	// maxStep limits the effect of a single list after a long pause.
	maxStep = 30 * time.Second
	// flapWindow is the time in which earlier occurrences delay the end of a problem.
	flapWindow = 6 * time.Hour

	keepProblems = 7 * 24 * time.Hour
	// keepEvents applies to finished runs. It is longer than the time for which the adapter reports an event.
	keepEvents = time.Hour
	// maxEnded limits the ended problems, and separately the events.
	maxEnded = 5000
)

// resolveAfter is how long a problem must be absent, by the number of its occurrences in the flapWindow. A problem that
// keeps returning soon counts as one.
var resolveAfter = [...]time.Duration{30 * time.Second, 2 * time.Minute, 15 * time.Minute, time.Hour}

func (p *problem) isOpen() bool { return p.record.Ended == 0 }

func (p *problem) isDeployment() bool { return p.record.Event && p.record.Name == alerts.Deployments }

// identity includes the group, so that a problem never moves out of the group of a receiver that knows it.
func identity(t *trouble.Trouble) string { return t.Group + " " + t.Key }

func age(ctx actors.Context, seconds int64) time.Duration {
	return ctx.Now().Sub(time.Unix(seconds, 0))
}

// follow compares the current list with the known problems.
func (a *Alerter) follow(ctx actors.Context, found *alerts.ProblemsFound) {
	step := min(a.uptime-a.checked, maxStep)
	a.checked = a.uptime
	open, recurrences := map[string]string{}, map[string]int{}
	for key, p := range a.problems.All() {
		p.present = false
		if p.isOpen() {
			open[identity(p.record.Trouble)] = key
		} else if age(ctx, p.record.Ended) < flapWindow {
			recurrences[identity(p.record.Trouble)]++
		}
	}
	lingering := map[string]bool{}
	for _, t := range withSeverityOfConsequences(found.Troubles) {
		key, known := open[identity(t)]
		switch {
		case t.Severity < trouble.Severity_WARNING: // A start or an update, for example, doesn't show that an app works again.
			lingering[key] = kinds.Of(t).Grouping != kinds.Planned
		case known:
			a.update(ctx, key, t, step)
		default:
			open[identity(t)] = a.begin(ctx, t)
		}
	}
	sessions := map[string]string{}
	for _, observer := range found.Observers {
		sessions[observer.Name] = observer.Session
	}
	for key, p := range a.problems.All() {
		if !p.isOpen() {
			continue
		}
		isObserved := p.followObserver(sessions, step)
		if _, isHidden := sessions[p.subject()]; isHidden && !p.present {
			isObserved, p.blind = false, p.detection()
		}
		if p.present || p.confirmed && (!isObserved || lingering[key]) {
			p.absent = 0
			continue
		}
		p.absent += step
		switch {
		case !p.confirmed && p.absent >= resolveAfter[0]:
			a.problems.Delete(key)
		case p.confirmed && p.blind <= 0 && p.absent >= resolveAfter[min(recurrences[identity(p.record.Trouble)], len(resolveAfter)-1)]:
			a.end(key, p)
		}
	}
}

// followObserver reports whether the problem's observer is connected, and resets blind if the observer has restarted. An observer that
// isn't in sessions counts as connected: it is this master, or it was removed.
func (p *problem) followObserver(sessions map[string]string, step time.Duration) (connected bool) {
	session, exists := sessions[p.record.Trouble.Observer]
	switch {
	case exists && session == "":
		p.blind = p.detection()
		return false
	case exists && p.session != "" && session != p.session:
		p.blind = p.detection()
	default:
		p.blind = max(0, p.blind-step)
	}
	p.session = session
	return true
}

// detection returns how long a restarted observer needs to find the problem again. It considers both the current kind and the announced
// one, because the observer may first find only a milder kind.
func (p *problem) detection() time.Duration {
	return max(kinds.Of(p.record.Trouble).Detection, kinds.Named(p.record.Name).Detection)
}

// subject returns the affected app if the problem is an outage of that app; otherwise it returns "". The app's framework depends on the
// agents of the app's tasks to see the outage. The master therefore lists the app as a disconnected observer while one of these agents
// is disconnected.
func (p *problem) subject() string {
	t := p.record.Trouble
	if noun, _ := t.Object(); noun == "app" && kinds.Of(t).Grouping == kinds.Outage {
		return t.Affected[0]
	}
	return ""
}

// openObservers returns the observers of the open problems.
func (a *Alerter) openObservers() (names []string) {
	for _, p := range a.problems.All() {
		if p.isOpen() {
			names = append(names, p.record.Trouble.Observer)
			if app := p.subject(); app != "" {
				names = append(names, app)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// withSeverityOfConsequences returns a list in which each cause is as severe as its worst consequence, as in `troupe trouble`.
func withSeverityOfConsequences(troubles []*trouble.Trouble) []*trouble.Trouble {
	raised, index := slices.Clone(troubles), map[string]int{}
	for i, t := range troubles {
		index[t.Key] = i
	}
	for _, t := range troubles {
		if i, listed := index[t.Cause]; listed && isConsequence(t, raised[i]) && t.Severity > raised[i].Severity {
			raised[i] = proto.CloneOf(raised[i])
			raised[i].Severity = t.Severity
		}
	}
	return raised
}

// isConsequence reports whether a problem follows from the one with the key in its Cause, which can be nil. A cause of the
// same kind is only the first of several apps with one problem, so each of them is announced. This doesn't apply to agents.
func isConsequence(t, cause *trouble.Trouble) bool {
	if cause == nil || cause.Cause != cause.Key || cause.Key == t.Key {
		return false
	}
	noun, _ := t.Object()
	return cause.Kind != t.Kind || noun == "agent"
}

func (a *Alerter) begin(ctx actors.Context, t *trouble.Trouble) (key string) {
	now := ctx.Now().Unix()
	p := &problem{record: &alerts.Problem{Trouble: t, Started: now}, present: true, firstSeen: now, lastSeen: now}
	if since := int64(t.Since); since > 0 && since < now {
		p.record.Started, p.lasted = since, min(age(ctx, since), maxHeadStart)
	}
	key = a.storage.newKey("problem")
	a.problems.Set(key, p)
	return key
}

func (a *Alerter) update(ctx actors.Context, key string, t *trouble.Trouble, step time.Duration) {
	p := a.problems.Get(key)
	if p.present {
		return
	}
	before := p.record.Trouble
	if p.confirmed && p.worst == nil { // A former leader has stored it.
		p.worst = before
	}
	p.record.Trouble, p.present, p.absent, p.lastSeen = t, true, 0, ctx.Now().Unix()
	p.lasted += step
	switch {
	case before.Cause != before.Key && t.Cause == t.Key: // Its cause has ended, so it may be about to end, too.
		p.lasted = 0
	case t.Severity > before.Severity:
		p.lasted = min(p.lasted, announceAfter-escalateAfter)
	}
	if p.lasted >= announceAfter && t.Severity >= p.worst.GetSeverity() {
		p.worst = t
	}
	if !p.confirmed && p.lasted >= announceAfter {
		p.confirmed, p.record.Name = true, t.Kind
		a.changed(key)
	} else if p.confirmed && (t.Observer != before.Observer || t.Kind != before.Kind) { // The next leader needs both to decide when the problem is resolved.
		a.changed(key)
	}
}

func (a *Alerter) end(key string, p *problem) {
	p.record.Ended, p.record.Trouble, p.worst = max(p.lastSeen, p.record.Started, 1), cmp.Or(p.worst, p.record.Trouble), nil
	for _, n := range p.record.Notifications {
		n.Due = true
	}
	a.changed(key)
}

// prune removes old problems and events. If there are too many, it first removes those that all receivers know.
func (a *Alerter) prune(ctx actors.Context) {
	ended := map[bool]int{} // by Problem.Event
	for _, p := range a.problems.All() {
		if !p.isOpen() {
			ended[p.record.Event]++
		}
	}
	for _, undelivered := range []bool{false, true} {
		for key, p := range a.problems.All() {
			keep := keepProblems
			if p.record.Event && !undelivered && !p.isDeployment() {
				keep = keepEvents
			}
			if p.isOpen() || (len(p.record.Notifications) > 0) != undelivered || age(ctx, p.record.Ended) < keep && ended[p.record.Event] <= maxEnded {
				continue
			}
			for _, n := range p.record.Notifications {
				ctx.Log().Warn().Str("receiver", n.Receiver).Str("problem", p.record.Trouble.Summary).Msg("dropping a notification that couldn't be delivered")
			}
			ended[p.record.Event]--
			a.problems.Delete(key)
			a.changed(key)
		}
	}
}
