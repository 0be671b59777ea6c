package marathon

import (
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/storage"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// volumeEffects implements storage.Effects for one turn.
type volumeEffects struct {
	m *Marathon
	s *framework.Session
}

func (e volumeEffects) NeedOffers(role string, idle bool, change int) {
	if r := e.m.role(role); idle {
		r.releases += change
	} else {
		r.volumes += change
	}
	e.m.rolesChanged = e.m.rolesChanged || change < 0
}

func (e volumeEffects) Revive(role string) { e.m.role(role).more = true }

func (e volumeEffects) Stop(taskID string) { e.m.decommission(e.s, e.m.instances[taskID]) }

func (e volumeEffects) Announce(what string, g *pb.VolumeRecord) {
	e.m.count("volumes." + what + ".counter")
	e.m.sendEvent(e.s, "volume_"+what+"_event", &pb.Event{VolumeId: new(g.Name), Generation: new(g.Generation), Host: values.TextOf(g.Host), AgentId: values.TextOf(g.AgentId)})
}

func (e volumeEffects) Evict(name string) {
	for _, i := range e.instancesOn(name) {
		i.change().Wiped = new(true) // It is given up if it is unreachable.
		e.m.keepInstance(i)
		e.m.decommission(e.s, i)
	}
	for _, r := range e.m.runsOn(name) {
		e.m.stopRun(e.s, r, "its volume "+name+" was replaced")
	}
	e.Wake(name)
}

func (e volumeEffects) Wake(name string) {
	for _, r := range e.m.roles.All() {
		for id := range r.waiting.All() {
			if a := e.m.apps.Get(id); a != nil && slices.Contains(definition.VolumeNames(a.current()), name) {
				for _, d := range append(a.demands(), a.queue) {
					d.offers = placement.Tally{} // Its reasons refer to the former place.
				}
			}
		}
		r.more = true
	}
}

func (e volumeEffects) ResetDelays(name string) {
	for _, user := range (storageApps{e.m}).Users()[name] {
		a := e.m.apps.Get(user.Record.GetId())
		if a.queue.delay > 0 {
			e.m.resumeQueue(a)
		}
		e.m.resumeMembers(a, func(d *demand) bool { return slices.Contains(definition.VolumeNames(d.version), name) })
	}
}

// Pull gives precedence to an update that pulls its own images.
func (e volumeEffects) Pull(appID, agentID string, at placement.Location) (done bool, failure string) {
	a := e.m.apps.Get(appID)
	if a.current().GetInstances() == 0 || e.m.pullsForUpdate(a) {
		return true, ""
	}
	if a.pulls == nil || !a.pulls.forMove {
		e.m.stopPulls(e.s, a)
		a.pulls = &pulls{configuration: definition.ConfigurationOf(a.current()), images: definition.ForPulls(a.current()), agents: map[string]bool{}, forMove: true}
	}
	done = true
	for _, image := range a.pulls.images {
		p := e.m.ensurePull(e.s, a, image, &agent{id: &mesos.AgentID{Value: new(agentID)}, Location: at})
		if p.failure != "" {
			return false, fmt.Sprintf("pull the image %s of %s: %s", definition.ImageOf(image), a.id(), p.failure)
		}
		done = done && p.state >= pullDone
	}
	return done, ""
}

// Vacate stops a member only with the master's grant, which updateMembers requests. Until the member is being stopped, the other
// instances keep running.
func (e volumeEffects) Vacate(names []string) (progress storage.Evacuation) {
	var instances []*instance
	for _, name := range names {
		instances = append(instances, slices.DeleteFunc(e.instancesOn(name), (*instance).isUnreachable)...)
	}
	if member := ordered.First(instances, func(i *instance) bool { return i.app.set != nil && !i.record.GetKilling() }); member != nil {
		e.m.markDirty(member.app.id())
		status, _ := e.s.StopStatus(member.taskID)
		if progress.Awaited = "the stop of its member waits for the master" + values.IfText(status.Error != "", ": "+status.Error); status.Obstacle != nil {
			progress.Awaited = "the stop of its member waits for " + status.Obstacle.Describe()
		}
		return progress
	}
	progress.Begun, progress.Done = true, len(instances) == 0
	for _, i := range instances {
		if progress.Awaited = "stopping " + i.app.id(); !i.record.GetKilling() || i.record.GetRestarts() {
			e.m.decommission(e.s, i)
			e.m.markDirty(i.app.id())
		}
	}
	for _, name := range names {
		for _, r := range e.m.runsOn(name) {
			e.m.stopRun(e.s, r, "its volume "+name+" is being moved")
		}
	}
	return progress
}

func (e volumeEffects) EndMove(appID string) {
	a := e.m.apps.Get(appID)
	if e.m.markDirty(a.id()); a.pulls != nil && a.pulls.forMove {
		e.m.stopPulls(e.s, a)
		a.pulls = nil
	}
}

// instancesOn returns the instances whose tasks have mounted a volume.
func (e volumeEffects) instancesOn(name string) (instances []*instance) {
	for _, i := range e.m.volumeView().InstancesOn(name) {
		instances = append(instances, e.m.instances[i.TaskID])
	}
	return instances
}
