package placement

import (
	"cmp"
	"regexp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// DisksFor finds a disk for each persistent volume of an instance.
func DisksFor(a *pb.App, all resources.Resources) ([]*mesos.Resource, bool) {
	var disks []*mesos.Resource
	for _, volume := range definition.PersistentVolumes(a) {
		disk := DiskFor(volume.Persistent, all)
		if disk == nil {
			return nil, false
		}
		disks = append(disks, disk)
		all = all.Subtract(resources.New(disk))
	}
	return disks, true
}

// DiskFor returns an unreserved disk for a volume; nil if there is none. Disks of type mount are always used as a whole.
func DiskFor(wanted *pb.PersistentVolume, all resources.Resources) *mesos.Resource {
	candidates := all.Filter(func(r *resources.Resource) bool { return r.Name() == "disk" && resources.Unreserved(r) }).Protos()
	// Prefer small disks, so that large ones remain available.
	slices.SortStableFunc(candidates, func(a, b *mesos.Resource) int {
		return cmp.Compare(a.GetScalar().GetValue(), b.GetScalar().GetValue())
	})
	at := slices.IndexFunc(candidates, func(disk *mesos.Resource) bool { return suitsVolume(wanted, disk) })
	if at < 0 {
		return nil
	}
	disk := proto.CloneOf(candidates[at])
	if wanted.GetType() != definition.DiskMount {
		disk.Scalar = &mesos.Value_Scalar{Value: new(float64(wanted.GetSize()))}
	}
	return disk
}

func suitsVolume(wanted *pb.PersistentVolume, disk *mesos.Resource) bool {
	source, size := disk.GetDisk().GetSource(), disk.GetScalar().GetValue()
	kind, root := definition.DiskRoot, ""
	switch source.GetType() {
	case mesos.Resource_DiskInfo_Source_PATH:
		kind, root = definition.DiskPath, source.GetPath().GetRoot()
	case mesos.Resource_DiskInfo_Source_MOUNT:
		kind, root = definition.DiskMount, source.GetMount().GetRoot()
	}
	if kind != wanted.GetType() || size < float64(wanted.GetSize()) || wanted.MaxSize != nil && size > float64(wanted.GetMaxSize()) ||
		wanted.GetProfileName() != source.GetProfile() {
		return false
	}
	for _, texts := range wanted.GetConstraints() {
		list := values.TextsOf(texts)
		pattern, err := regexp.Compile("^(?:" + list[2] + ")$")
		if err != nil || pattern.MatchString(root) != (list[1] == "LIKE") {
			return false
		}
	}
	return true
}

// KindOfDisk returns the type that a disk has in definitions.
func KindOfDisk(source *mesos.Resource_DiskInfo_Source) string {
	switch source.GetType() {
	case mesos.Resource_DiskInfo_Source_PATH:
		return definition.DiskPath
	case mesos.Resource_DiskInfo_Source_MOUNT:
		return definition.DiskMount
	}
	return definition.DiskRoot
}
