package marathon

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// With Config.PullBeforeUpdate, a deployment stops no running instance until the new images are on the agents that will
// probably run the replacements. A new instance brings its images to its agent. While some replacements aren't placed,
// the agents of the old instances get them from pulls: small, ordinary tasks, which agents of all versions can run
// (pulltask.go). A failed pull counts as a failure of the app, and is repeated.
//
// Pulls are not stored. The next leader kills their tasks like all unknown ones, and repeats them.

// pulls is the state of an app whose deployment has come to stop old instances.
type pulls struct {
	configuration string
	images        []*pb.App // pull definitions of the new images; nil once old instances may stop
	all           ordered.Map[string, *pull]
	request       *demand         // set while a pull waits for an offer
	agents        map[string]bool // IDs of those that have completed a pull
	full          map[string]bool // IDs of those that have failed to pull, and have no room for the new version
	forMove       bool            // The pulls bring the current images to the new host of a volume; see pullForMove.
}

// pull brings one image to one agent.
type pull struct {
	app        *app
	definition *pb.App
	agent      *agent // nil: any agent that the app's constraints allow
	state      pullState
	tooSmall   bool          // The new version wouldn't fit on the agent of the last attempt.
	task       *instance     // set while it is pullActive; not one of the app's instances
	timer      actors.Timer  // ends pullWaiting and pullDelayed
	delay      time.Duration // after the last failure
	failure    string        // set only for a move, which ends after the first failed pull
}

type pullState int

const (
	pullWaiting pullState = iota // for an offer
	pullActive
	pullDelayed
	pullDone
	pullSkipped // The agent has made no suitable offer, or has no room for the new version.
)

// pullOfferTimeout is how long a pull waits for an offer. A full or deactivated agent must not prevent an update.
const pullOfferTimeout = 10 * time.Second

// An update pulls on as many agents at a time as it has new instances, so that a gradual one doesn't load all hosts and the registry at once.
// It uses at least minConcurrentPulls, and enough to finish in maxPullRounds.
const minConcurrentPulls, maxPullRounds = 5, 20

func pullKey(def *pb.App, on *agent) string {
	if on == nil {
		return definition.ImageOf(def)
	}
	return definition.ImageOf(def) + " " + on.id.GetValue()
}

// awaitPulls returns those of the instances in kill that may stop now.
func (m *Marathon) awaitPulls(s *framework.Session, a *app, kill []*instance) []*instance {
	current, updating := a.current(), m.pullsForUpdate(a)
	if a.pulls != nil && (updating == a.pulls.forMove || a.pulls.configuration != definition.ConfigurationOf(current)) {
		m.stopPulls(s, a)
		a.pulls = nil
	}
	isOld := func(i *instance) bool { return i.isOld(current) }
	if !updating || !slices.ContainsFunc(kill, isOld) {
		return kill
	}
	if a.pulls == nil {
		a.pulls = &pulls{configuration: definition.ConfigurationOf(current), images: a.newImages(), agents: map[string]bool{}, full: map[string]bool{}}
	}
	complete := true
	for _, image := range a.pulls.images {
		complete = m.distribute(s, a, image) && complete
	}
	if complete {
		m.stopPulls(s, a)
		return kill
	}
	return slices.DeleteFunc(kill, isOld)
}

func (m *Marathon) pullsForUpdate(a *app) bool {
	return m.config.PullBeforeUpdate && a.current().GetInstances() > 0 && m.isDeploying(a.id())
}

// isOld reports whether the instance is running, and has to stop only because of its configuration.
func (i *instance) isOld(current *pb.App) bool {
	return i.runs() && i.stale(current) && !i.record.GetKilling() && i.record.GetLeaving() == nil
}

// newImages returns the pull definitions of the current images that some old instance doesn't use, or that are pulled
// for each start.
func (a *app) newImages() []*pb.App {
	current, used := a.current(), map[string][]*pb.App{} // by version
	var versions []string
	for _, i := range a.instances {
		if version := i.made.version; i.isOld(current) && !slices.Contains(versions, version) {
			versions, used[version] = append(versions, version), definition.ForPulls(a.at(version))
		}
	}
	return slices.DeleteFunc(definition.ForPulls(current), func(image *pb.App) bool {
		own := pinned(a.record, current, definition.ImageOf(image))
		lacks := func(version string) bool {
			return !slices.ContainsFunc(used[version], func(old *pb.App) bool { return definition.ImageOf(old) == definition.ImageOf(image) }) ||
				own != nil && own.GetDigest() != pinned(a.record, a.at(version), definition.ImageOf(image)).GetDigest()
		}
		return !image.Container.Docker.GetForcePullImage() && !slices.ContainsFunc(versions, lacks)
	})
}

// distribute starts the missing pulls of an image, and reports whether the agents that need the image have it.
func (m *Marathon) distribute(s *framework.Session, a *app, image *pb.App) (complete bool) {
	current, placed := a.current(), int32(0)
	started := map[string]bool{} // for the agents of new instances: whether one of them has started
	for _, i := range a.instances {
		if agent := i.agent.id.GetValue(); !i.stale(current) && !i.record.GetKilling() && !i.awaitsVolumes() && i.state != mesos.TaskState_TASK_UNREACHABLE {
			started[agent], placed = started[agent] || i.started != 0, placed+1
		}
	}
	complete = true
	tried := placed > 0 // An agent pulls the image or has pulled it.
	room := max(placed, minConcurrentPulls, current.GetInstances()/maxPullRounds)
	for p := range a.pulls.all.Values() {
		if p.state < pullDone && definition.ImageOf(p.definition) == definition.ImageOf(image) {
			room--
		}
	}
	await := func(on *agent) {
		if !a.pulls.all.Has(pullKey(image, on)) {
			if room--; room < 0 {
				complete = false
				return
			}
		}
		state := m.ensurePull(s, a, image, on).state
		complete, tried = complete && state >= pullDone, tried || state != pullSkipped
	}
	constraints := definition.ConstraintsOf(current)
	for _, i := range a.instances {
		switch hasStarted, hasNew := started[i.agent.id.GetValue()]; {
		case hasNew:
			p := a.pulls.all.Get(pullKey(image, i.agent))
			complete = complete && (hasStarted || p != nil && p.state == pullDone)
		case placed < current.GetInstances() && i.isOld(current) && placement.AllowedBy(constraints, i.agent.Location, nil, 1):
			await(i.agent)
		}
	}
	if !tried { // This shows at least that the image exists.
		await(nil)
	}
	return complete
}

// ensurePull returns the pull of an image on an agent, and starts it if necessary.
func (m *Marathon) ensurePull(s *framework.Session, a *app, image *pb.App, on *agent) *pull {
	p := a.pulls.all.Get(pullKey(image, on))
	if p == nil {
		p = &pull{app: a, definition: image, agent: on}
		a.pulls.all.Set(pullKey(image, on), p)
		m.queuePull(s, p)
	}
	return p
}

func (m *Marathon) queuePull(s *framework.Session, p *pull) {
	p.enter(s, pullWaiting, pullOfferTimeout)
	m.withdraw(&p.app.pulls.request) // A new request revives declined offers.
	p.app.pulls.request = m.request(s, &demand{purpose: forPull, key: p.app.id() + appid.PullInfix, app: p.app, version: p.definition}, 1)
}

// enter sets the state, and a timer unless the timeout is 0.
func (p *pull) enter(s *framework.Session, state pullState, timeout time.Duration) {
	if p.timer != 0 {
		s.Cancel(p.timer)
	}
	if p.state, p.timer = state, 0; timeout > 0 {
		p.timer = s.After(timeout, &pb.PullDue{AppId: p.app.id(), Key: pullKey(p.definition, p.agent)})
	}
}

func (m *Marathon) pullDue(s *framework.Session, msg *pb.PullDue) {
	a := m.apps.Get(msg.AppId)
	if a == nil || a.pulls == nil {
		return
	}
	switch p := a.pulls.all.Get(msg.Key); {
	case p == nil || p.timer == 0:
	case p.state == pullDelayed, !m.connected || s.Now().Sub(m.preemption.since).Abs() < pullOfferTimeout: // No master has had time for an offer.
		m.queuePull(s, p)
	case p.agent == nil && len(a.pulls.full) > 0: // No other agent can run the new version, so the old instances stay.
		clear(a.pulls.full)
		m.queuePull(s, p)
	default:
		s.Log().Warn().Str("app", a.id()).Str("pull", msg.Key).Msg("no offer to pull an image before the update; continuing without the pull")
		p.enter(s, pullSkipped, 0)
		m.reviewPullRequest(a)
		m.markDirty(a.id())
	}
}

// placePulls launches the waiting pulls of an app.
func (m *Marathon) placePulls(s *framework.Session, a *app, offers []*placement.Offer) {
	for _, image := range a.pulls.images {
		for _, on := range offers {
			for _, wanted := range []*agent{{id: on.Offer.GetAgentId()}, nil} {
				if p := a.pulls.all.Get(pullKey(image, wanted)); p != nil && p.state == pullWaiting {
					m.launchPull(s, p, on)
				}
			}
		}
	}
	m.reviewPullRequest(a)
}

// reviewPullRequest withdraws the request for offers if no pull is waiting.
func (m *Marathon) reviewPullRequest(a *app) {
	for p := range a.pulls.all.Values() {
		if p.state == pullWaiting {
			return
		}
	}
	m.withdraw(&a.pulls.request)
}

// followPull handles an update if it is for the task of a pull.
func (m *Marathon) followPull(s *framework.Session, status *mesos.TaskStatus) (handled bool) {
	p, state := m.pulling.Get(status.GetTaskId().GetValue()), status.GetState()
	if p == nil {
		return false
	}
	m.noteImage(p.app.id(), p.task.made.version, status)
	if !state.IsTerminal() && state != mesos.TaskState_TASK_UNREACHABLE && state != mesos.TaskState_TASK_UNKNOWN {
		return true
	}
	task := p.task
	m.pulling.Delete(task.taskID)
	if !state.IsTerminal() {
		s.Forget(task.taskID)
	}
	p.task = nil
	m.markDirty(p.app.id())
	switch end := termination.Of(status); {
	case p.app.pulls.forMove && isImageError(p.definition, end):
		p.enter(s, pullSkipped, 0)
		p.failure = cmp.Or(status.GetMessage(), state.String())
		return true
	case p.agent != nil && isImageError(p.definition, end) && (p.tooSmall || end.GetCause() == termination.NoSpaceForImage) &&
		!p.app.current().IsStateful() && p.app.coverage == nil:
		s.Log().Warn().Str("app", p.app.id()).Str("host", p.agent.Host).Msg("failed to pull an image on an agent without room for the new version; continuing on other agents")
		p.enter(s, pullSkipped, 0)
		p.app.pulls.full[task.agent.id.GetValue()] = true
		return true
	case isImageError(p.definition, end):
		m.noteFailure(s, task, state, status.GetMessage(), end)
		m.countFailure(s, task)
	case status.GetReason() == mesos.TaskStatus_REASON_INVALID_OFFERS:
	case state == mesos.TaskState_TASK_FINISHED, state == mesos.TaskState_TASK_FAILED, state == mesos.TaskState_TASK_ERROR:
		// The command doesn't matter. It fails, for example, in an image without a shell.
		p.enter(s, pullDone, 0)
		p.app.pulls.agents[task.agent.id.GetValue()] = true
		return true
	}
	p.delay = max(nextDelay(p.app.current(), p.delay), time.Second)
	p.enter(s, pullDelayed, p.delay)
	return true
}

// isImageError reports whether a task has failed because its image, or the secret with the credentials for the registry, is not
// available.
func isImageError(definition *pb.App, end *termination.Termination) bool {
	return end.LacksImage() || definition.Container.Docker.PullConfig != nil && end.GetCause() == termination.SecretUnavailable
}

// stopPulls ends the unfinished pulls of an app.
func (m *Marathon) stopPulls(s *framework.Session, a *app) {
	if a.pulls == nil {
		return
	}
	for p := range a.pulls.all.Values() {
		p.enter(s, pullSkipped, 0)
		if p.task != nil {
			m.pulling.Delete(p.task.taskID)
			s.Kill(p.task.taskID)
		}
	}
	m.withdraw(&a.pulls.request)
	a.pulls.images, a.pulls.all = nil, ordered.Map[string, *pull]{}
}

// pullFailures counts the instances of a configuration that didn't get their image. While the registry is down, another
// agent may have it.
type pullFailures struct {
	configuration string
	agents        map[string]int // by ID
}

// notePullFailure counts the end of a current instance if its image was not available.
func (a *app) notePullFailure(i *instance, status *mesos.TaskStatus) {
	current := a.current()
	if i.started != 0 || current.GetContainer().GetDocker() == nil || !isImageError(current, termination.Of(status)) {
		return
	}
	if a.pullFailures.configuration != definition.ConfigurationOf(current) || a.pullFailures.agents == nil {
		a.pullFailures = pullFailures{definition.ConfigurationOf(current), map[string]int{}}
	}
	a.pullFailures.agents[i.agent.id.GetValue()]++
}

// coldCost returns the part of the placementCost that prefers agents with the app's new images, and those with few failed pulls.
func (d *demand) coldCost(agent string) (cost int) {
	if d.purpose != forInstances || d.isFormer {
		return 0
	}
	if failures := d.app.pullFailures; failures.configuration == definition.ConfigurationOf(d.definition()) {
		cost = failures.agents[agent]
	}
	return cost + values.CountTrue(d.app.pulls != nil && len(d.app.pulls.agents) > 0 && !d.app.pulls.agents[agent])
}

// avoids reports whether an agent has no room for the version to which an app is being updated.
func (d *demand) avoids(agent string) bool {
	return d.purpose == forInstances && !d.isFormer && d.app.pulls != nil && d.app.pulls.full[agent]
}

// hasRoom reports whether an offer has the CPUs and memory for a new instance after the app's old ones there have stopped.
func (m *Marathon) hasRoom(a *app, on *placement.Offer) bool {
	need, cpus, mem := m.placer.NeedsOf(a.current()), on.Room.CPUs(), on.Room.Mem()
	for _, i := range a.instances {
		if old := a.at(i.made.version); old != nil && i.stale(a.current()) && i.agent.id.GetValue() == on.Offer.GetAgentId().GetValue() {
			used := m.placer.NeedsOf(old)
			cpus, mem = cpus+used.CPUs(), mem+used.Mem()
		}
	}
	return need.CPUs() <= cpus && need.Mem() <= mem
}

// unfinishedPulls returns the pulls of an app for clients.
func (a *app) unfinishedPulls() (list []*pb.Pull) {
	if a.pulls == nil {
		return nil
	}
	for p := range a.pulls.all.Values() {
		if p.state >= pullDone {
			continue
		}
		shown := &pb.Pull{Image: definition.ImageOf(p.definition)}
		if p.task != nil {
			shown.Host, shown.TaskId = p.task.agent.Host, p.task.taskID
		} else if p.agent != nil {
			shown.Host = p.agent.Host
		}
		list = append(list, shown)
	}
	return list
}
