package definition

import (
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// SameConfiguration reports whether the tasks of an app can continue if its definition changes in this way.
func SameConfiguration(before, after *pb.App) bool {
	return before == after || proto.Equal(clearPolicies(comparableForm(before)), clearPolicies(comparableForm(after)))
}

// SameExceptInstances reports whether two definitions differ at most in the number of instances.
func SameExceptInstances(before, after *pb.App) bool {
	return proto.Equal(comparableForm(before), comparableForm(after))
}

// SameExceptSize reports whether two definitions differ at most in their numbers of instances and members.
func SameExceptSize(before, after *pb.App) bool {
	before, after = comparableForm(before), comparableForm(after)
	before.Members, after.Members = nil, nil
	return proto.Equal(before, after)
}

// comparableForm returns a copy of a definition without its version and number of instances.
func comparableForm(a *pb.App) *pb.App {
	a = proto.CloneOf(a)
	pb.Canonicalize(a)
	indexPorts(a)
	normalizePrivate(a)
	a.Instances, a.Version, a.VersionInfo, a.Rules = nil, nil, nil, nil
	if IsPod(a) {
		a.Pod.Scaling = nil
	}
	return a
}

// clearPolicies removes the fields that only the scheduler reads. Changing them replaces no tasks.
func clearPolicies(a *pb.App) *pb.App {
	a.Autoscale, a.Priority, a.Release, a.Members = nil, nil, nil, nil
	if a.GetMemberPolicy().GetCommonName() {
		a.MemberPolicy.ShareHosts = nil
	} else {
		a.MemberPolicy = nil
	}
	for _, volume := range a.GetContainer().GetVolumes() {
		if volume.Persistent != nil {
			volume.Persistent.Backup = nil
		}
	}
	for _, label := range policyLabels {
		delete(a.Labels, label)
	}
	if a.UpgradeStrategy != nil {
		a.UpgradeStrategy.Canary, a.UpgradeStrategy.MaximumStarts = nil, nil
	}
	if IsPod(a) {
		a.Pod.Priority = nil
	}
	return a
}

// policyLabels don't affect instances that have started. Changing them replaces no tasks.
var policyLabels = []string{
	pb.RestartLabel, pb.StartAfterLabel, pb.RetriesLabel, pb.OptionalLabel, pb.PullPolicyLabel, pb.PublishedPortsLabel, pb.ProfilesLabel, pb.EntrypointArgsLabel,
	pb.NetworksLabel, pb.CompressLabel,
	local.CheckStartIntervalLabel,
}

// OnlyScales reports whether two definitions differ in nothing but the number of instances. Unlike SameConfiguration, it
// also compares the fields that don't affect running tasks, such as the release command.
// It decides permissions, so unlike SameExceptSize, it also compares App.rules and the limit of a pod's instances.
func OnlyScales(before, after *pb.App) bool {
	if before == nil {
		return false
	}
	before, after = proto.CloneOf(before), proto.CloneOf(after)
	for _, a := range []*pb.App{before, after} {
		pb.Canonicalize(a)
		SetInstances(a, 0)
		a.Version, a.VersionInfo, a.Members = nil, nil, nil
	}
	return proto.Equal(before, after)
}

// equalDefinitions reports whether the requested definition equals the existing one.
func equalDefinitions(before, after *pb.App) bool {
	return SameConfiguration(before, withKeptValues(after, before))
}

// withKeptValues returns a copy of a definition in which unspecified service ports and confinement have their earlier values.
func withKeptValues(after, before *pb.App) *pb.App {
	if after = withServicePorts(after, before); after.Confined == nil {
		after.Confined = before.Confined
	}
	return after
}

// withServicePorts returns a copy of a definition in which unspecified service ports have their earlier values.
func withServicePorts(after, before *pb.App) *pb.App {
	after = proto.CloneOf(after)
	had := ServicePortsOf(before)
	for i, port := range ServicePortsOf(after) {
		if *port == 0 && i < len(had) {
			*port = *had[i]
		}
	}
	return after
}
