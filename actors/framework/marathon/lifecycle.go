package marathon

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// This file contains the labels with which an app starts and ends like a service of Compose. They are labels, because
// earlier versions then run the app as they did before.

// completes records that an instance has done its work, if its app doesn't replace such instances.
func (m *Marathon) completes(s *framework.Session, i *instance, status *mesos.TaskStatus) bool {
	a := i.app
	if status.GetState() != mesos.TaskState_TASK_FINISHED || !i.continues() || !canFinish(a.current()) ||
		i.record.GetLeaving() != nil || m.exitedBeforeHealthy(i) {
		return false
	}
	a.record.Finished, a.record.Failures = new(a.record.GetFinished()+1), nil
	if i.wasNeverHealthy() {
		a.record.NeverHealthy = new(true)
	}
	m.noteFailure(s, i, status.GetState(), status.GetMessage(), termination.Of(status)) // Clients find the output of the task there.
	m.keep(a)
	return true
}

// canFinish reports whether the instances of an app are not replaced after they have exited with 0.
func canFinish(definition *pb.App) bool {
	return definition.GetLabels()[pb.RestartLabel] == "on-failure" && !definition.GetEveryAgent() && definition.GetAutoscale() == nil
}

// unlimited is the retryLimit of most apps.
const unlimited = math.MaxInt32

// retryLimit returns how often each instance of an app is replaced after a failure.
func retryLimit(definition *pb.App) int64 {
	if limit, err := strconv.ParseInt(definition.GetLabels()[pb.RetriesLabel], 10, 32); err == nil && canFinish(definition) {
		return limit
	}
	return unlimited
}

// runsOnce reports whether the instances of an app are not replaced after a failure either.
func runsOnce(definition *pb.App) bool { return retryLimit(definition) == 0 }

// abandon leaves the slot of a failed instance empty if its app has no retries left, which its instances share. A task that has never
// started is still replaced.
func (a *app) abandon(failed *instance, status *mesos.TaskStatus) {
	limit := retryLimit(a.current())
	switch {
	case limit == unlimited, !failed.mayHaveRun(status), !failed.continues(), failed.record.GetLeaving() != nil:
	case int64(a.record.GetRetried()) < limit*int64(a.current().GetInstances()):
		a.record.Retried = new(a.record.GetRetried() + 1)
	default:
		a.record.Abandoned = new(a.record.GetAbandoned() + 1)
	}
}

// mayHaveRun reports whether the command of a failed task may have started.
func (i *instance) mayHaveRun(status *mesos.TaskStatus) bool {
	return i.started != 0 || isUnexplained(status)
}

// retry launches the missing instances of an app without delay, including the abandoned ones.
func (m *Marathon) retry(a *app) {
	a.queue.streak = 0
	if a.queue.missing > 0 || a.record.Abandoned != nil {
		m.resumeQueue(a)
	}
	if a.record.Abandoned != nil {
		a.record.Abandoned, a.record.Retried = nil, nil
		m.keep(a)
		m.markDirty(a.id())
	}
}

// carryResults decides which finished and abandoned instances count for the next version of an app. before can be nil.
func (a *app) carryResults(before, next *pb.App) {
	if retryLimit(next) > retryLimit(before) || !staysFinished(before, next) {
		a.record.Abandoned, a.record.Retried = nil, nil
	}
	if a.record.GetRunning() == next.GetVersion() || staysFinished(before, next) {
		return
	}
	a.noteCompleted(before)
	a.record.Finished, a.record.NeverHealthy = nil, nil
	if done := a.completedAs(next); done != nil && definition.ConfigurationOf(before) != definition.ConfigurationOf(next) {
		a.record.Finished = new(min(done.GetInstances(), next.GetInstances()))
	}
}

// noteCompleted stores whether the version that an app leaves has done its work. Only the last run of a definition counts.
func (a *app) noteCompleted(left *pb.App) {
	switch {
	case left == nil: // The app was deleted.
		a.record.Completed = nil
	case left.GetInstances() > 0:
		a.record.Completed = slices.DeleteFunc(a.record.Completed, func(version string) bool {
			return a.at(version) == nil || definition.SameConfiguration(a.at(version), left)
		})
		if runsOnce(left) && a.record.GetFinished() >= left.GetInstances() {
			a.record.Completed = append(a.record.Completed, left.GetVersion())
		}
	}
}

// completedAs returns the completed version that a definition restores; nil if there is none. A restart, or a file with an earlier
// definition, has a newer configuration, and therefore runs.
func (a *app) completedAs(restored *pb.App) *pb.App {
	for _, version := range a.record.Completed {
		done := a.at(version)
		if done != nil && runsOnce(restored) && definition.ConfigurationOf(restored) <= version && definition.SameConfiguration(done, restored) {
			return done
		}
	}
	return nil
}

// staysFinished reports whether the finished instances of one version also count for the next one. It may only restore that
// version after an aborted deployment, or change a policy.
func staysFinished(before, next *pb.App) bool {
	return canFinish(next) && definition.ConfigurationOf(before) == definition.ConfigurationOf(next) && before.GetInstances() == next.GetInstances()
}

// exitedBeforeHealthy reports whether an instance of a service has never been healthy, although another service waits for
// that. Its exit is then a failure, whatever the status.
func (m *Marathon) exitedBeforeHealthy(i *instance) bool {
	id, current := i.app.id(), i.app.current()
	if !i.wasNeverHealthy() || !current.IsComposeService() && !canFinish(current) {
		return false
	}
	for other := range m.apps.Below(appid.Parent(id)) {
		if dependent := other.definition(); slices.Contains(dependent.GetDependencies(), id) && !awaitsOnlyStart(dependent, id) {
			return true
		}
	}
	return false
}

// wasNeverHealthy reports whether an instance has health checks, and none of them has ever passed.
func (i *instance) wasNeverHealthy() bool {
	for _, result := range i.record.GetHealth() { // any order: this checks whether one exists
		if result.GetFirstSuccess() != "" {
			return false
		}
	}
	return i.made.healthChecks > 0
}

// awaitsOnlyStart reports whether a dependency of an app only has to be started, not ready.
func awaitsOnlyStart(dependent *pb.App, dependency string) bool {
	return slices.ContainsFunc(strings.Split(dependent.GetLabels()[pb.StartAfterLabel], ","), func(name string) bool {
		return name != "" && appid.Under(appid.Parent(dependent.GetId()), name) == dependency
	})
}

// target returns the current definition with the number of instances that should run now.
func (a *app) target() *pb.App {
	current := a.current()
	if current != nil && a.record.GetFinished() > 0 {
		current = proto.CloneOf(current)
		definition.SetInstances(current, max(0, current.GetInstances()-a.record.GetFinished()))
	}
	return current
}

// carryOver repeats the update of an app in the next step if no app there needs it to be ready. A step waits only for the start of an app
// that the next step continues. A release waits for all earlier updates, except of apps of which it or a later one only awaits the start:
// such a release may be what makes them healthy.
func carryOver(layers []layer, g *graph) {
	if !slices.ContainsFunc(g.ids, func(id string) bool {
		return g.apps[id].IsComposeService() || g.apps[id].GetLabels()[pb.StartAfterLabel] != ""
	}) {
		return
	}
	var open []*pb.Action // the updates in the previous step
	for n := range layers {
		l := &layers[n]
		if len(l.releases) > 0 || len(l.updates) == 0 {
			open = slices.DeleteFunc(open, func(update *pb.Action) bool { return !releaseAwaitsStart(layers[n:], g, update.GetApp()) })
		}
		if len(l.releases) > 0 {
			open = unneeded(open, l.releases, g)
			l.releases = append(l.releases, open...)
		}
		if len(l.canaries) > 0 {
			open = nil
		}
		if len(l.updates) > 0 {
			l.updates = append(l.updates, unneeded(open, l.updates, g)...)
			open = slices.Clone(l.updates)
		}
	}
}

// releaseAwaitsStart reports whether a release in these layers only awaits the start of an app.
func releaseAwaitsStart(layers []layer, g *graph, id string) bool {
	return slices.ContainsFunc(layers, func(l layer) bool {
		return slices.ContainsFunc(l.releases, func(release *pb.Action) bool { return awaitsOnlyStart(g.apps[release.GetApp()], id) })
	})
}

// unneeded returns copies of the updates whose apps needn't be ready for a step.
func unneeded(updates, step []*pb.Action, g *graph) (copies []*pb.Action) {
	needed := map[string]bool{}
	for _, next := range step {
		id := next.GetApp()
		for _, dependency := range g.needs(id) {
			if !awaitsOnlyStart(g.apps[id], dependency) {
				for _, member := range append(slices.Clone(g.members(dependency)), dependency) {
					needed[member] = true
				}
			}
		}
	}
	for _, update := range updates {
		if !needed[update.GetApp()] {
			copies = append(copies, action(update.GetAction(), update.GetApp()))
		}
	}
	return copies
}

// continuedApps returns the apps that the next step of a deployment updates.
func continuedApps(d *pb.Deployment) map[string]bool {
	continued := map[string]bool{}
	if next := int(d.GetCurrentStep()); next < len(d.GetSteps()) {
		for _, action := range d.Steps[next].GetActions() {
			continued[action.GetApp()] = moves(action)
		}
	}
	return continued
}

// hasStarted reports whether an instance of the current configuration has started, or none is missing.
func (a *app) hasStarted() bool {
	current := a.target()
	return current.GetInstances() == 0 || slices.ContainsFunc(a.instances, func(i *instance) bool { return i.started != 0 && !i.stale(current) })
}

// homeTimeout is how long a service waits for an offer of its home.
const homeTimeout = time.Second

// noteHome remembers the agent of an instance that has ended, if clients know the service by the address of that host. It is
// kept while the service is stopped.
func (a *app) noteHome(ended *instance) {
	current := a.current()
	a.queue.home = ""
	if len(definition.ComposePorts(current)) > 0 && current.GetInstances() <= 1 && ended.started != 0 && ended.record.GetLeaving() == nil {
		a.queue.home = ended.agent.id.GetValue()
	}
	if q := a.formerQueue(ended.made.configuration); q != nil {
		q.home = a.queue.home
	}
}

// awaitHome pauses an app once if the best offer is not from its home. The ports there may not have been offered yet.
func (a *app) awaitHome(s *framework.Session, best *placement.Offer) bool {
	q := a.queue
	if a.queue.home == "" || a.queue.home == best.Offer.GetAgentId().GetValue() || q.held {
		a.queue.home = ""
		return false
	}
	q.held = true
	a.pauseForHome(s)
	return true
}

func (a *app) pauseForHome(s *framework.Session) {
	q := a.queue
	q.pause++
	q.paused, q.until = true, s.Now()
	s.After(homeTimeout, &pb.LaunchDue{AppId: a.id(), Pause: q.pause})
}
