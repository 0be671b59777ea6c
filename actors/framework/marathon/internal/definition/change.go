package definition

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Change contains the definitions of an app before and after a change; nil if it doesn't exist.
type Change struct {
	ID            string
	Before, After *pb.App
	Restart       bool
	Asked         *pb.AppChange // nil if the definition doesn't come from a client
	At            string        // path of the app in the request
	// Images are those of the app in the request, as NAME@DIGEST. OtherImage means that the app gets another image, from
	// them or by a rollback, even if its definition stays the same.
	Images                  []string
	OtherImage, KeepsImages bool
	// IsPlanned marks a dry run. Removed contains the apps that the client of the dry run will remove.
	IsPlanned bool
	Removed   []string
	// Resumes means that instances of an earlier configuration are replaced, even if the definition stays the same.
	Resumes bool
	// ByOperation means that the change is a step of an operation or comes from a file, and is no request to one of Marathon's own routes.
	ByOperation bool
}

// Unchanged reports whether the requested definition equals the existing one. It then gets no new version and no
// deployment.
func (c Change) Unchanged() bool {
	return c.Before != nil && c.After != nil && !c.Restart && !c.Resumes && !c.OtherImage && c.Before.GetInstances() == c.After.GetInstances() && SameExceptInstances(c.Before, c.After)
}

// Defines reports whether the request has fields of a definition, as opposed to only a size, an earlier version, a restart or a deletion.
func (c Change) Defines() bool {
	if c.Asked == nil || c.Asked.Kind > pb.AppChange_UPDATE {
		return false
	}
	isDefining := func(field string) bool { return field != "id" && field != "instances" && field != "version" }
	return slices.ContainsFunc(c.Asked.Fields, isDefining) || c.Asked.Whole && c.Asked.App.GetVersion() == ""
}

// OnlyScales is like the function onlyScales, for a definition whose service ports and confinement are still open.
func (c Change) OnlyScales() bool {
	return c.Before != nil && OnlyScales(c.Before, withKeptValues(c.After, c.Before))
}

// RestoresSizeOf reports whether the change only undoes the scaling since an earlier definition, which can be nil.
func (c Change) RestoresSizeOf(earlier *pb.App) bool {
	return earlier != nil && ConfigurationOf(earlier) == ConfigurationOf(c.Before) && earlier.GetInstances() == c.After.GetInstances() && SameExceptSize(earlier, c.After)
}

// Predecessors returns the apps that the client of a dry run may remove first. A URL without room for them has only accepted writers.
func (c Change) Predecessors() []string {
	if !c.IsPlanned {
		return nil
	}
	return slices.Concat(c.Asked.AcceptedWriters, c.Removed)
}

// Outdated reports whether an app is no longer the one with which its file was compared.
func (c Change) Outdated() bool {
	return c.Asked.GetBaseVersion() == "" && ConfigurationOf(c.Asked.GetApp()) != ConfigurationOf(c.Before)
}

// DeclaredInstances returns the number of instances of an existing app after its file was applied.
func (c Change) DeclaredInstances() int32 {
	current, last, asked := c.Before.GetInstances(), c.Before.GetVersionInfo(), c.InstancesInFile()
	switch {
	case asked == nil:
		return current
	case c.Asked.ForceInstances || *asked < 0: // A negative number is rejected later.
		return *asked
	case last == nil || last.AppliedInstances == nil: // The app was created in another way, or its file had no number.
		if current == 1 { // This is the default, so nobody has scaled it up.
			return *asked
		}
		return max(current, *asked)
	case *last.AppliedInstances == *asked:
		return current // It was scaled since.
	}
	return *asked
}

// InstancesInFile returns nil if the change doesn't come from a file, or the file has no number of instances or members.
func (c Change) InstancesInFile() *int32 {
	switch {
	case !c.Asked.GetDeclared(), c.Asked.BaseVersion != "":
		return nil
	case IsPod(c.Asked.App) && c.Asked.App.Pod.Scaling != nil:
		return c.Asked.App.Pod.Scaling.Instances
	case slices.Contains(c.Asked.Fields, "instances"):
		return c.Asked.App.Instances
	}
	return c.Asked.App.Members
}

// AppliedInstances returns the number of instances in the file that was applied last; nil if there was none.
func (c Change) AppliedInstances() *int32 {
	if asked := c.InstancesInFile(); asked != nil {
		return asked
	}
	if last := c.Before.GetVersionInfo(); last != nil {
		return last.AppliedInstances
	}
	return nil
}

// requestedInstances returns the number of instances that a client has set; nil if it has left the number alone. A
// client that sends back what it has read doesn't set it, and neither does a rollback.
func (c Change) requestedInstances() *int32 {
	switch {
	case c.After.Version != nil: // It is a copy of a stored definition.
		if c.After.GetVersion() == c.Before.GetVersion() && c.After.GetInstances() != c.Before.GetInstances() {
			return c.After.Instances
		}
	case c.Asked != nil && slices.Contains(c.Asked.Fields, "instances"):
		if c.Asked.Declared || c.Before == nil || c.Asked.App.GetInstances() != c.Before.GetInstances() {
			return c.Asked.App.Instances
		}
	}
	return nil
}

// KeepComputedNumber gives a new definition the present computed number of its app, unless a client has set another. An app that can
// sleep and is stopped stays so until it is scaled.
func KeepComputedNumber(c Change, isStopped bool) {
	if !c.After.IsComputed() {
		if !isStopped && c.endsSleep() {
			SetInstances(c.After, 1)
		}
		return
	}
	instances, requested := c.Before.GetInstances(), c.requestedInstances()
	if requested != nil {
		instances = c.After.GetInstances()
	}
	switch {
	case !c.After.CanSleep(), requested != nil && *requested == 0:
	case isStopped:
		if c.Asked.GetDeclared() && !c.Asked.ForceInstances {
			instances = 0
		}
	case c.needsTrial():
		instances = max(instances, 1)
	}
	if policy := c.After.GetAutoscale(); policy != nil {
		instances = WithinRange(policy, instances)
	}
	if instances != c.After.GetInstances() {
		SetInstances(c.After, instances)
	}
}

// needsTrial reports whether only a new instance can show that the change works.
func (c Change) needsTrial() bool {
	replacesTasks := c.Restart || c.Resumes || c.OtherImage
	return replacesTasks || c.Before == nil || !equalDefinitions(c.Before, c.After)
}

// endsSleep reports whether a change removes the autoscale of a sleeping app, and would stop it without asking for that.
func (c Change) endsSleep() bool {
	if !c.Before.IsAsleep() || !c.Defines() || c.After.GetInstances() > 0 {
		return false
	}
	return !slices.Contains(c.Asked.Fields, "instances") || c.Asked.App.GetInstances() > 0
}

// AdjustMembers makes the numbers of instances and members equal after a client has changed one of them. A stopped app keeps its members,
// and has 0 instances.
func AdjustMembers(c Change) {
	if !HasMembers(c.Before) || !HasMembers(c.After) {
		return
	}
	switch instances, inFile := c.After.GetInstances(), c.InstancesInFile(); {
	case instances == 0:
		if inFile != nil && *inFile > 0 { // The app was stopped after the file was applied, so it keeps its number of members.
			c.After.Members = c.Before.Members
		}
	case inFile != nil, c.After.GetMembers() == c.Before.GetMembers():
		c.After.Members = &instances
	case instances == c.Before.GetInstances():
		c.After.Instances = c.After.Members
	}
}

// CheckRequestedInstances refuses a number that a client can't set.
func CheckRequestedInstances(p *refusal.Problems, c Change) {
	if !c.After.IsComputed() || c.requestedInstances() == nil {
		return
	}
	requested, policy := *c.requestedInstances(), c.After.GetAutoscale()
	switch {
	case c.After.GetEveryAgent():
		p.Add("/instances", "%s runs on every agent, so the number can't be set; leave it out, and select agents with constraints", c.ID)
	case WithinRange(policy, requested) != requested:
		p.Add("/instances", "%s scales automatically from %d to %d instances, not %d; leave the number out, or change autoscale",
			c.ID, MinimumOf(policy), MaximumOf(policy), requested)
	}
}

// CheckScaling refuses changes that only scale apps, if the new numbers can't be set.
func CheckScaling(changes []Change) *pb.Refused {
	p := &refusal.Problems{}
	for _, c := range changes {
		if CheckRequestedInstances(p, c); HasMembers(c.Before) {
			p.Add("/instances", "only the member with the highest number can be removed; use `troupe app scale %s NUMBER`", c.ID)
		}
	}
	return p.Refusal()
}

// CheckVolumes rejects changes that the reservations of instances with their own volumes can't follow. The CPUs and
// memory of an app are adjusted at the next launch.
func CheckVolumes(p *refusal.Problems, c Change) {
	if c.Before == nil || !Resident(c.Before) {
		return
	}
	reserved := func(a *pb.App) *pb.App {
		kept := &pb.App{
			Disk: a.Disk, Gpus: a.Gpus, ExecutorResources: a.ExecutorResources, Container: &pb.Container{Volumes: PersistentVolumes(a)},
		}
		if IsPod(a) { // Its resources are offered in parts, so a missing part can't be told from a change.
			kept.Cpus, kept.Mem, kept.ExecutorResources = a.Cpus, a.Mem, a.Pod.ExecutorResources
		}
		return kept
	}
	switch {
	case proto.Equal(reserved(c.Before), reserved(c.After)):
	case IsPod(c.After):
		p.Add("/", "cpus, mem, disk, gpus and persistent volumes are reserved and can't be changed; create a new app instead")
	default:
		p.Add("/", "disk, gpus and persistent volumes without a name are reserved and can't be changed; create a new app instead, or delete this one "+
			"first, which also deletes these volumes")
	}
}
