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
// memberDefinition describes a member as an app with these volumes, so the rules for named volumes apply to it unchanged. They also
// keep it on its host: members are never moved or preempted.
//
// This file describes members and their tasks. memberset.go launches and stops them, membervolume.go places their volumes and
// determines their state, memberrestore.go replaces them, and validmember.go checks definitions and changes.

func hasMembers(a *pb.App) bool { return a.GetMembers() > 0 }

// memberCount is limited, because a definition can be invalid.
func memberCount(a *pb.App) int32 { return min(max(a.GetMembers(), 0), appid.MaxMembers) }

// memberName returns the host name of a member, such as etcd-1.
func memberName(id string, number int32) string { return appid.Member(path.Base(id), number) }

func memberNames(a *pb.App) (names []string) {
	for n := range memberCount(a) {
		names = append(names, memberName(a.GetId(), n))
	}
	return names
}

// memberDefinition returns the definition of one member's tasks. It has no members itself, and only those constraints that select
// agents. The others have applied to its volumes.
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

// taskDefinitions returns the definitions of an app's members, or its own one if it has none.
func taskDefinitions(a *pb.App) (list []*pb.App) {
	if !hasMembers(a) {
		return []*pb.App{a}
	}
	for n := range memberCount(a) {
		list = append(list, memberDefinition(a, n))
	}
	return list
}

// member returns the number of the member that an instance is; ok is false for an instance of another app.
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

// completeMembers adds the defaults that differ for an app with members. It precedes the other defaults.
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

// memberCheckInterval is the default in seconds. The limit of disruptions depends on recent results.
const memberCheckInterval = 5

// adjustMembers keeps the number of instances of a changed app at that of its members, or at 0 while it is stopped. Clients can
// change either number.
func adjustMembers(c change) {
	if !hasMembers(c.before) || !hasMembers(c.after) {
		return
	}
	switch instances, inFile := c.after.GetInstances(), c.instancesInFile(); {
	case instances == 0:
		if inFile != nil && *inFile > 0 { // It was stopped since the file was applied, and may have been scaled before.
			c.after.Members = c.before.Members
		}
	case inFile != nil, c.after.GetMembers() == c.before.GetMembers():
		c.after.Members = &instances
	case instances == c.before.GetInstances():
		c.after.Instances = c.after.Members
	}
}
