package definition

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/internal/merge"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Merge sets the new definition of a change whose request is an edit of base. The given role is the default. The error is that of
// merge.Edit.
func (s Settings) Merge(c Change, base *pb.App, role string) (_ Change, err error) {
	edited := s.Complete(Change{ID: c.ID, Before: base}, c.Asked, role)
	// Marathon changes a computed number without a new version, so base may not have the number that the user saw.
	if !hasInstances(c.Asked.App) || base.IsComputed() && edited.IsComputed() {
		SetInstances(edited, base.GetInstances())
	}
	isSamePort := func(a, b *int32) bool { return *a == *b }
	if assigned := withServicePorts(edited, base); slices.EqualFunc(ServicePortsOf(assigned), ServicePortsOf(base), isSamePort) {
		edited = assigned
	}

	c.Asked = proto.CloneOf(c.Asked)
	c.Asked.App.Version = nil // It would request a rollback.
	if edited.GetInstances() == base.GetInstances() {
		c.Asked.Fields = slices.DeleteFunc(c.Asked.Fields, func(field string) bool { return field == "instances" })
	}
	if IsPod(edited) { // Its other fields are derived.
		pod, err := merge.Edit(base.Pod, edited.Pod, c.Before.Pod)
		c.After = s.Complete(c, &pb.AppChange{App: &pb.App{Pod: pod}}, role)
		return c, err
	}
	edited.Version, edited.VersionInfo = base.Version, base.VersionInfo
	c.After, err = merge.Edit(base, edited, c.Before)
	c.After.Version, c.After.VersionInfo = nil, nil
	return c, err
}

// hasInstances reports whether a client's definition contains a number of instances.
func hasInstances(a *pb.App) bool {
	scaling := a.GetPod().GetScaling()
	return a.Instances != nil || scaling != nil && scaling.Instances != nil
}
