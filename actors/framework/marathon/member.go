package marathon

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/sets"
)

// An app with members runs a replicated database. Each member has a number, a name, its own named volumes, and at most one instance.
// memberDefinition describes a member as an ordinary app with these volumes, so the rules for named volumes apply unchanged. These rules
// keep a member on the host of its volumes, and exempt it from moves and preemption.
//
// This file describes members and their tasks. memberset.go launches and stops members, and membervolume.go places their volumes.
// memberstate.go determines how a member starts, memberrestore.go restores volumes, and validmember.go checks changes.

func hasMembers(a *pb.App) bool { return a.GetMembers() > 0 }

// memberCount returns the number of members. It clamps the number, because the definition may not be validated yet.
func memberCount(a *pb.App) int32 { return min(max(a.GetMembers(), 0), appid.MaxMembers) }

// memberName returns the host name of a member, such as etcd-1.
func memberName(id string, number int32) string { return appid.Member(path.Base(id), number) }

func memberNames(a *pb.App) (names []string) {
	for n := range memberCount(a) {
		names = append(names, memberName(a.GetId(), n))
	}
	return names
}

// memberDefinition returns the definition of one member's tasks, which has no members itself. It keeps only the constraints that select
// agents. Constraints that spread instances apply when the volumes are placed.
func memberDefinition(set *pb.App, number int32) *pb.App {
	d := proto.CloneOf(set)
	d.Members, d.Instances, d.Constraints = nil, new(int32(1)), nil
	for _, texts := range set.Constraints {
		if c, _ := parseConstraint(textsOf(texts)); c.selectsAgents() {
			d.Constraints = append(d.Constraints, texts)
		}
	}
	for _, volume := range d.GetContainer().GetVolumes() {
		if isNamed(volume) {
			disk := volume.Persistent
			disk.Name, disk.SingleWriter = new(appid.Member(appid.Volume(set.GetId(), disk.GetName()), number)), new(isSingleWriter(set, volume))
		}
	}
	return d
}

// taskDefinitions returns the definition of each member, or only the app's definition if it has no members.
func taskDefinitions(a *pb.App) (list []*pb.App) {
	if !hasMembers(a) {
		return []*pb.App{a}
	}
	for n := range memberCount(a) {
		list = append(list, memberDefinition(a, n))
	}
	return list
}

// member returns the instance's member number; ok is false if the instance is not a member.
func (i *instance) member() (number int32, ok bool) {
	return i.record.GetMember(), i.record != nil && i.record.Member != nil
}

// definition returns the definition from which the task of an instance was created; nil if it isn't stored any more.
func (i *instance) definition() *pb.App {
	definition := i.app.at(i.made.version)
	if number, isMember := i.member(); isMember && hasMembers(definition) {
		return memberDefinition(definition, number)
	}
	return definition
}

// The variables of a member's task.
const (
	memberVariable      = "TROUPE_MEMBER"
	membersVariable     = "TROUPE_MEMBERS"
	memberStateVariable = "TROUPE_MEMBER_STATE"
)

// launchMember creates the instance of a waiting member, and returns its task.
func (m *Marathon) launchMember(s *framework.Session, d *demand, offer *mesos.Offer, found share) *mesos.TaskInfo {
	set := d.app.current()
	i := m.newInstance(s, d, offer, found.ports, taskSuffix)
	i.change().Member = new(d.number)
	m.add(d.app, i)
	m.keepInstance(i)

	task := m.taskOf(d, i, offer, found.taken, found.ports)
	name := hostname(appid.Member(set.GetId(), d.number))
	task.Name, task.Discovery.Name = &name, &name // Mesos-DNS doesn't list all members under one name either.
	task.Labels = sets.WithMember(task.Labels, set.GetId(), int(d.number))
	if !sharesHost(d.version) {
		task.Container.Hostname = new(memberName(set.GetId(), d.number))
	}
	environment := task.Command.Environment
	environment.Variables = slices.Concat(environment.Variables, []*mesos.Environment_Variable{
		newVariable(memberVariable, strconv.Itoa(int(d.number))),
		newVariable(membersVariable, strings.Join(memberNames(set), ",")),
		newVariable(memberStateVariable, m.beginMemberState(d.app.at(i.made.version), d.number)),
	})
	return task
}

// completeMembers adds the defaults that differ for an app with members. It must run before the other defaults are added.
func completeMembers(a *pb.App) {
	if !hasMembers(a) {
		return
	}
	orDefault(&a.Instances, a.GetMembers())
	if len(a.Networks) == 0 {
		a.Networks = []*pb.Network{{Mode: new(modeContainer), Name: new(routing.Name)}}
	}
	for _, check := range a.HealthChecks {
		orDefault(&check.MaxConsecutiveFailures, 0) // All members fail their checks while a majority is missing.
		if isPerformedByExecutor(check) {
			orDefault(&check.DelaySeconds, 0)
			orDefault(&check.IntervalSeconds, memberCheckInterval)
		}
	}
}

// memberCheckInterval is the default interval of a member's health check, in seconds. It is short, because the master needs recent results
// to decide whether another member may stop.
const memberCheckInterval = 5

// adjustMembers makes the numbers of instances and members equal after a client has changed one of them. A stopped app keeps its members,
// and has 0 instances.
func adjustMembers(c change) {
	if !hasMembers(c.before) || !hasMembers(c.after) {
		return
	}
	switch instances, inFile := c.after.GetInstances(), c.instancesInFile(); {
	case instances == 0:
		if inFile != nil && *inFile > 0 { // The app was stopped after the file was applied, so it keeps its number of members.
			c.after.Members = c.before.Members
		}
	case inFile != nil, c.after.GetMembers() == c.before.GetMembers():
		c.after.Members = &instances
	case instances == c.before.GetInstances():
		c.after.Instances = c.after.Members
	}
}
