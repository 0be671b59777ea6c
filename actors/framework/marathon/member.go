package marathon

import (
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/task"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// An app with members runs a replicated database. Each member has a number, a name, its own named volumes, and at most one instance.
// definition.ForMember describes a member as an ordinary app with these volumes, so the rules for named volumes apply unchanged. These rules
// keep a member on the host of its volumes, and exempt it from moves and preemption.
//
// This file launches a member's task, and memberset.go decides which members start and stop. Package storage places and restores their
// volumes, and determines how a member starts.

// member returns the instance's member number; ok is false if the instance is not a member.
func (i *instance) member() (number int32, ok bool) {
	return i.record.GetMember(), i.record != nil && i.record.Member != nil
}

// definition returns the definition from which the task of an instance was created; nil if it isn't stored any more.
func (i *instance) definition() *pb.App {
	def := i.app.at(i.made.version)
	if number, isMember := i.member(); isMember && definition.HasMembers(def) {
		return definition.ForMember(def, number)
	}
	return def
}

// launchMember creates the instance of a waiting member, and returns its task.
func (m *Marathon) launchMember(s *framework.Session, d *demand, offer *mesos.Offer, found placement.Share) *mesos.TaskInfo {
	set := d.app.current()
	i := m.newInstance(s, d, offer, found.Ports, taskSuffix)
	i.change().Member = new(d.number)
	m.add(d.app, i)
	m.keepInstance(i)

	info := m.taskOf(d, i, offer, found.Taken, found.Ports)
	task.AsMember(info, set, d.version, d.number, m.volumeTurn(s).BeginMemberState(d.app.at(i.made.version), d.number))
	return info
}

// isHealthyMember reports whether an instance is a member that is healthy on its current volumes.
func (i *instance) isHealthyMember() bool {
	_, isMember := i.member()
	passesCheck := i.healthy() && !i.isRetrying()
	return isMember && i.runs() && passesCheck && !i.record.GetWiped()
}
