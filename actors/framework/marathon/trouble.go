package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/internal/orphans"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// troubles contains problems of apps, which the master shows to operators: apps that fail repeatedly, wait for
// resources or block a deployment.
type troubles struct {
	framework.TroubleWatch
	finished []*trouble.Trouble             // recent deployments; see finished.go
	failing  ordered.Map[string, *failures] // by app ID
	repeated bool                           // an app has failed again, or has a new problem, since the last check
	short    ordered.Map[string, moment]    // since when apps have lacked ready instances, by ID
	outages  ordered.Map[string, *outages]  // by app ID; see flapping.go
	unserved map[string]moment              // since when a domain hasn't been served, by app ID
	starts   map[string]moment              // see addStarts
	// stopwatch measures the outages. The checks read it, so they continue while there are any.
	stopwatch stopwatch
	// primaries contains the apps that don't have exactly one primary, and since when.
	primaries ordered.Map[string, moment]
	// recovering contains the apps that have recently had a problem, with the remaining checks; see followRecoveries.
	recovering ordered.Map[string, int]
	// published contains the apps with published ports, and since when one of them is not served; 0 if all are.
	published ordered.Map[string, moment]
	orphans   orphans.Tasks
	checked   moment   // time of the last check
	outdated  []string // IDs of apps that break a current rule; see audit.go
}

// failures counts the failures of an app that were caused by its own instances.
type failures struct {
	count         int
	first, last   time.Time
	configuration string // of the last failed instance
}

const (
	// Shorter waits for offers and checks are normal and not reported.
	usualWait = 5 * time.Second
	// An app has recovered after this time without failures, or after twice its usual interval up to failsAgain. If all
	// of its instances are ready, a shorter time is sufficient.
	wellAgain      = time.Minute
	readyWellAgain = 20 * time.Second
	// Two failures within this time count as repeated.
	failsAgain = 10 * time.Minute
)

// over reports whether the app has recovered.
func (f *failures) over(s *framework.Session, a *app) bool {
	quiet := max(wellAgain, 2*a.queue.delay)
	switch {
	case a.isReplaced(f.configuration):
		return true
	case f.count == 1:
		quiet = max(failsAgain, quiet)
	case ready(a) >= int(a.definition().GetInstances()):
		quiet = readyWellAgain // The delay between launches doesn't matter any more.
		fallthrough
	default:
		quiet = max(quiet, min(failsAgain, 2*f.last.Sub(f.first)/time.Duration(f.count-1)))
	}
	return s.Now().Sub(f.last) > quiet
}

// isReplaced reports whether an app has another configuration, whose instances are all ready, as after a canceled update.
func (a *app) isReplaced(configuration string) bool {
	return definition.ConfigurationOf(a.current()) != configuration && int(a.readyInstances()) >= max(a.wanted(), 1)
}

// failed records that an instance has ended by itself. Viable instances that were already running at the first failure
// don't count: their failures often have the same cause, such as a power failure, and their replacements run.
func (t *troubles) failed(s *framework.Session, i *instance) {
	a := i.app
	f := t.failing.Get(a.id())
	if f != nil && i.viable(s) && i.started.time().Before(f.first) {
		return
	}
	if f == nil || f.over(s, a) {
		f = &failures{first: s.Now()}
		t.failing.Set(a.id(), f)
	}
	f.count, f.last, f.configuration = f.count+1, s.Now(), i.made.configuration
	t.repeated = t.repeated || f.count > 1
}

// watchTroubles schedules the next check if there may be problems.
func (m *Marathon) watchTroubles(s *framework.Session) {
	m.troubles.Await(s, m.projects.changed || len(m.troubles.finished) > 0 || m.troubles.short.Len() > 0 || m.troubles.outages.Len() > 0 || m.troubles.primaries.Len() > 0 || m.troubles.recovering.Len() > 0 || m.troubles.orphans.Len() > 0 || m.hasWaitingApps() || m.ingress.NeedsChecks() || m.troubles.published.Len() > 0 || m.troubles.repeated || len(m.troubles.outdated) > 0 || m.deployments.Len() > 0 || m.volumes.Catalog().Len() > 0 || m.troubles.Reported(), &pb.TroublesDue{})
}

func (m *Marathon) findTroubles(s *framework.Session) []*trouble.Trouble {
	m.troubles.repeated = false
	m.troubles.followClock(momentOf(s.Now()))
	found := m.appTroubles(s)
	m.troubles.followRecoveries(found)
	found = append(found, m.volumeView().Troubles(s.Now(), found, m.reclaimedTroubles(), m.unusedVolumeTrouble)...)
	found = append(found, m.autoscaleTroubles()...)
	found = append(found, m.ingressTroubles(s)...)
	found = append(found, m.portTroubles(s)...)
	found = append(found, m.troubles.orphans.Troubles(s, func(id string) bool {
		return m.instances[id] != nil && !m.instances[id].record.GetSuspended()
	})...)
	found = append(found, m.projectTroubles(s)...)
	found = append(found, m.outdatedTroubles()...)
	m.troubles.addStarts(s, kinds.Complete(found))
	return found
}

// addStarts gives the problems whose start is unknown the time at which they were first found.
func (t *troubles) addStarts(s *framework.Session, found []*trouble.Trouble) {
	before := t.starts
	t.starts = map[string]moment{}
	for _, one := range found {
		if one.Since == 0 && one.Severity > trouble.Severity_NOTICE {
			key := fmt.Sprint(one.Kind, one.Next, one.Affected[:min(len(one.Affected), 1)])
			t.starts[key] = cmp.Or(before[key], momentOf(s.Now()))
			one.Since = inSeconds(t.starts[key].time())
		}
	}
}

// appTroubles returns at most one problem for each app: a known cause, or a symptom if that is more severe.
func (m *Marathon) appTroubles(s *framework.Session) (found []*trouble.Trouble) {
	index := map[string]int{}
	add := func(a *app, one *trouble.Trouble) {
		if one == nil {
			return
		}
		for _, note := range m.healthNotes(a) {
			if one.Text += "; " + note.GetText(); one.Summary != "" {
				one.Summary += "; " + note.GetText()
			}
		}
		if m.isHeld(a.current()) {
			one = heldTrouble(a)
		} else if a.phase() == pb.RolloutRecord_FAILED && a.holdsSlots() {
			one.Severity = max(one.Severity, trouble.Severity_WARNING)
			one.Text += fmt.Sprintf("; its update has failed, and the former version stays in %d of its instances", rollout.Count(a.record.Rollout.Held))
		} else if d := m.locks[a.id()]; d != nil && d.open[a.id()] && one.Kind != "deployment_stuck" {
			one.Text += "; its deployment is waiting"
		}
		one.Affected, one.AffectedCount = []string{"app " + a.id()}, 1
		if one.Kind != "app_failing" && one.Severity > trouble.Severity_NOTICE {
			one.Hosts = append(m.hostsOf(s, a), one.Hosts...)
		}
		if one.Output != "" && a.checkTimedOut {
			one.Reason = kinds.ReasonNoResponse
		}
		switch at, isKnown := index[a.id()]; {
		case !isKnown:
			index[a.id()], found = len(found), append(found, one)
		case found[at].Severity == trouble.Severity_NOTICE && one.Severity > trouble.Severity_NOTICE:
			found[at] = one
		default:
			found[at].Severity = max(found[at].Severity, one.Severity)
		}
	}
	for id, f := range m.troubles.failing.All() {
		if a := m.apps.Get(id); a == nil || f.over(s, a) {
			m.troubles.failing.Delete(id)
		} else {
			add(a, f.trouble(s, a, m.hostName))
		}
	}
	for _, r := range m.roles.All() {
		for id := range r.waiting.All() {
			if a := m.apps.Get(id); a != nil && a.queue.ready() && s.Now().Sub(a.queue.since) > usualWait {
				waits := m.withNetworkRefusal(a, m.waitTrouble(a.queue))
				waits.Severity, waits.Text = min(waits.Severity, m.severityOf(s, a)), waits.Text+a.preemptionText()
				add(a, waits)
			}
		}
	}
	for _, d := range m.deployments.All() {
		for _, id := range values.SortedKeys(d.open) {
			if a := m.apps.Get(id); a != nil {
				add(a, m.deploymentTrouble(s, d, a))
				add(a, m.stuckTrouble(s, a))
			}
		}
	}
	for id := range m.troubles.short.All() {
		a := m.apps.Get(id)
		add(a, m.unreadyTrouble(s, a, symptomDelay))
	}
	for id := range m.troubles.primaries.All() {
		add(m.apps.Get(id), m.primaryTrouble(s, id))
	}
	elapsed := m.troubles.stopwatch.at(s.Now())
	for id, o := range m.troubles.outages.All() {
		if o.prune(elapsed); len(o.recent) == 0 {
			m.troubles.outages.Delete(id)
		} else {
			a := m.apps.Get(id)
			add(a, o.trouble(elapsed, a))
		}
	}
	for id := range m.troubles.recovering.All() {
		if _, isListed := index[id]; !isListed && m.troubles.short.Has(id) {
			a := m.apps.Get(id)
			add(a, m.unreadyTrouble(s, a, 0))
		}
	}
	for id := range m.troubles.failing.All() {
		a := m.apps.Get(id)
		add(a, m.hostMemoryTrouble(a))
	}
	if m.ingress.HasDomains() {
		for _, a := range m.apps {
			add(a, finishedTrouble(a))
		}
	}
	return found
}

// hostMemoryTrouble reports even a single failure if the host ran out of memory, because that threatens all of its tasks.
func (m *Marathon) hostMemoryTrouble(a *app) *trouble.Trouble {
	last := a.record.GetLastFailure()
	if last.GetTermination().GetCause() != termination.HostMemory {
		return nil
	}
	return &trouble.Trouble{
		Kind: "app_out_of_memory", Severity: trouble.Severity_WARNING, Step: reason.Do(reason.Explain, a.id()), Reason: last.GetHost(),
		Text: fmt.Sprintf("app %s was killed, because %s ran out of memory; set mem_limit for the largest services there", a.id(), m.hostName(last.GetHost())),
	}
}

// trouble returns nil unless the failures are repeated. They are critical unless an instance has outlasted them.
func (f *failures) trouble(s *framework.Session, a *app, hostName func(string) string) *trouble.Trouble {
	last := a.record.GetLastFailure()
	if f.count < 2 || last == nil {
		return nil
	}
	end := termination.Stored(last.Termination, last.GetMessage())
	one := &trouble.Trouble{
		Kind: "app_failing", Severity: trouble.Severity_CRITICAL, Since: inSeconds(f.first), Step: reason.Do(reason.Explain, a.id()),
		Text: fmt.Sprintf("app %s fails repeatedly, last on %s", a.id(), hostName(last.GetHost())), Reason: end.GetCause(),
	}
	one.Quote(cmp.Or(last.GetMessage(), last.GetState()), end.Summary(last.GetMessage()))
	if a.isUsable() && slices.ContainsFunc(a.instances, func(i *instance) bool {
		return i.serves() && (i.made.configuration != f.configuration && a.holdsSlots() || i.started.time().Before(f.first) || i.started.time().Before(f.last) && i.ranFor(s, wellAgain))
	}) {
		one.Severity = trouble.Severity_WARNING
	}
	return one
}

// deploymentTrouble returns what a deployment is waiting for in an app; nil if the wait is short.
func (m *Marathon) deploymentTrouble(s *framework.Session, d *deployment, a *app) *trouble.Trouble {
	id := a.id()
	if isGate(d.actions[id]) {
		return m.gateTrouble(s, d, a)
	}
	if s.Now().Sub(d.begun()) <= usualWait+d.record.GetMinRunningTimes()[id].AsDuration() || len(a.instances) == 0 {
		return nil
	}
	if stuck := m.stuckTrouble(s, a); stuck != nil {
		return stuck
	}
	waits := &trouble.Trouble{
		Kind: "deployment_waits", Severity: trouble.Severity_NOTICE, Since: inSeconds(d.begun()), Step: reason.Do(reason.ShowApp, id),
		Text: "app " + id + " has " + a.readyText(), Reason: reasonUnready,
	}
	if a.explainUnready(waits); a.failsCheck() {
		waits.Severity, waits.Step = m.severityOf(s, a), reason.Do(reason.Explain, id)
	}
	return waits
}

// waitTrouble reports why a demand that could use offers is waiting.
func (m *Marathon) waitTrouble(d *demand) *trouble.Trouble {
	if d.coverage() != nil {
		return d.app.uncoveredTrouble()
	}
	id := d.appID()
	one := &trouble.Trouble{Kind: "app_waits", Severity: trouble.Severity_CRITICAL, Since: inSeconds(d.since), Step: reason.Do(reason.Explain, id)}
	if problem, lacks := m.volumeProblem(d); problem != "" {
		one.Text, one.Lacks, one.Reason = "app "+id+" is waiting: "+problem, lacks, problem
		if g := m.unusableVolume(d); g != nil {
			one.Volume, one.Hosts = g.Name, m.volumes.Catalog().AwaitedHosts(g)
		}
		return one
	}
	for _, i := range d.peers() {
		if i.awaitsVolumes() && i.state == mesos.TaskState_TASK_UNREACHABLE {
			one.Text = "app " + id + " is waiting for the unreachable host " + i.agent.Host + ", which has its persistent volumes"
			one.Reason = i.agent.Host
			return one
		}
	}
	worst := d.offers.Worst()
	one.Reason = d.waitReason()
	if worst == placement.Suits {
		one.Kind, one.Text = "no_offers", "app "+id+" is waiting and has received no offers"
		return one
	}
	one.Text, one.Lacks = "app "+id+" is waiting: "+worst.Text(), worst.Lacks()
	return one
}

// waitReason describes why the next task of a demand isn't launched.
func (d *demand) waitReason() string {
	return cmp.Or(d.offers.Worst().Text(), "no resources were offered yet")
}

// ready returns the number of ready instances.
func ready(a *app) (n int) {
	for _, i := range a.instances {
		if i.ready() {
			n++
		}
	}
	return n
}

// whyNotReady returns why the first instance is not ready; empty if unknown.
func whyNotReady(a *app) string {
	for _, i := range a.instances {
		if why := i.whyNotHealthy(); why != "" && !i.ready() {
			return why
		}
	}
	return ""
}

func inSeconds(t time.Time) float64 { return float64(t.UnixMicro()) / 1e6 }
