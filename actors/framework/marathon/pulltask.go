package marathon

import (
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// This file describes the tasks of pulls (pull.go).

// A pull uses at most these resources, and less on an agent that is nearly full.
const pullCPUs, pullMem = 0.01, 32

// launchPull launches the task of a pull if the offer is suitable.
func (m *Marathon) launchPull(s *framework.Session, p *pull, on *placement.Offer) {
	p.tooSmall = !m.hasRoom(p.app, on)
	if full := p.app.pulls.full; p.agent == nil && len(full) > 0 && (p.tooSmall || full[on.Offer.GetAgentId().GetValue()]) {
		return
	}
	def, room := proto.CloneOf(p.definition), m.placer.Usable(p.definition, on.Room)
	def.Cpus, def.Mem = new(min(pullCPUs, room.CPUs().Float())), new(min(pullMem, room.Mem().Float()))
	d := &demand{purpose: forPull, app: p.app, version: def, missing: 1}
	found, why := m.fit(s, d, on)
	if why != placement.Suits || found.Taken.IsEmpty() {
		return
	}
	on.Room = on.Room.Subtract(found.Taken)
	p.enter(s, pullActive, 0)
	p.task = &instance{
		taskID: definition.FlatID(p.app.id()) + appid.PullInfix + s.NewID(), app: p.app,
		state: mesos.TaskState_TASK_STAGING,
		agent: m.agentAt(on.Offer.GetAgentId().GetValue(), placement.LocationOf(on.Offer)),
		made:  &origin{version: p.app.current().GetVersion(), configuration: p.app.pulls.configuration},
	}
	m.pulling.Set(p.task.taskID, p)
	task := m.taskOf(d, p.task, on.Offer, found.Taken, nil)
	task.Name, task.Discovery = new("pull."+task.GetName()), nil // The app's name in DNS is only for its instances.
	on.Tasks = append(on.Tasks, task)
}
