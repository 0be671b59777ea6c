package definition

import (
	"path"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/routing"
)

// HasMembers reports whether an app is a replicated database.
func HasMembers(a *pb.App) bool { return a.GetMembers() > 0 }

// HasPrimary reports whether the name of an app leads only to the member that passes a check.
func HasPrimary(a *pb.App) bool { return a.GetPrimary() != "" }

// HasAppName reports whether members can be reached by the name of their app.
func HasAppName(a *pb.App) bool { return HasPrimary(a) || a.GetMemberPolicy().GetCommonName() }

// CheckOf returns the check whose result a task only reports; nil if there is none.
func CheckOf(a *pb.App) *pb.Check {
	if !HasPrimary(a) {
		return a.GetCheck()
	}
	return &pb.Check{
		Exec:         &pb.ExecCheck{Command: &pb.ShellOrArguments{Shell: a.Primary}},
		DelaySeconds: new(0.0), IntervalSeconds: new(1.0), TimeoutSeconds: new(10.0),
	}
}

// MemberCount returns the number of members. It clamps the number, because the definition may not be validated yet.
func MemberCount(a *pb.App) int32 { return min(max(a.GetMembers(), 0), appid.MaxMembers) }

// MemberName returns the host name of a member, such as etcd-1.
func MemberName(id string, number int32) string { return appid.Member(path.Base(id), number) }

// MemberNames returns the host names of all members.
func MemberNames(a *pb.App) (names []string) {
	for n := range MemberCount(a) {
		names = append(names, MemberName(a.GetId(), n))
	}
	return names
}

// MemberVolumes returns the absolute names of one member's volumes.
func MemberVolumes(set *pb.App, number int32) (names []string) {
	for _, volume := range set.GetContainer().GetVolumes() {
		if IsNamed(volume) {
			names = append(names, appid.Member(appid.Volume(set.GetId(), volume.Persistent.GetName()), number))
		}
	}
	return names
}

// ForMember returns the definition of one member's tasks, which has no members itself. It keeps only the constraints that select
// agents. Constraints that spread instances apply when the volumes are placed.
func ForMember(set *pb.App, number int32) *pb.App {
	d := proto.CloneOf(set)
	d.Members, d.Instances, d.Constraints = nil, new(int32(1)), nil
	for _, texts := range set.Constraints {
		if c, _ := parseConstraint(values.TextsOf(texts)); c.SelectsAgents() {
			d.Constraints = append(d.Constraints, texts)
		}
	}
	for _, volume := range d.GetContainer().GetVolumes() {
		if IsNamed(volume) {
			disk := volume.Persistent
			disk.Name, disk.SingleWriter = new(appid.Member(appid.Volume(set.GetId(), disk.GetName()), number)), new(appdata.IsSingleWriter(set, volume))
		}
	}
	return d
}

// ForTasks returns the definition of each member, or only the app's definition if it has no members.
func ForTasks(a *pb.App) (list []*pb.App) {
	if !HasMembers(a) {
		return []*pb.App{a}
	}
	for n := range MemberCount(a) {
		list = append(list, ForMember(a, n))
	}
	return list
}

// MemberConstraints returns the constraints for the volumes of members.
func MemberConstraints(set *pb.App) []Constraint {
	if set.GetMemberPolicy().GetShareHosts() {
		return ConstraintsOf(set)
	}
	return append(ConstraintsOf(set), Constraint{Field: "@hostname", Operator: "UNIQUE"})
}

// The variables of a member's task.
const (
	MemberVariable      = "TROUPE_MEMBER"
	MembersVariable     = "TROUPE_MEMBERS"
	MemberStateVariable = "TROUPE_MEMBER_STATE"
)

// completeMembers adds the defaults that differ for an app with members. It must run before the other defaults are added.
func completeMembers(a *pb.App) {
	if !HasMembers(a) {
		return
	}
	values.OrDefault(&a.Instances, a.GetMembers())
	if len(a.Networks) == 0 {
		a.Networks = []*pb.Network{{Mode: new(ModeContainer), Name: new(routing.Name)}}
	}
	for _, check := range a.HealthChecks {
		values.OrDefault(&check.MaxConsecutiveFailures, 0) // All members fail their checks while a majority is missing.
		if IsPerformedByExecutor(check) {
			values.OrDefault(&check.DelaySeconds, 0)
			values.OrDefault(&check.IntervalSeconds, memberCheckInterval)
		}
	}
}

// memberCheckInterval is the default interval of a member's health check, in seconds. It is short, because the master needs recent results
// to decide whether another member may stop.
const memberCheckInterval = 5
