package disk

import (
	"fmt"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/units"
)

// limitedDirectory is a sandbox or a persistent volume with its own limit.
type limitedDirectory struct {
	path string
	// volume is nil for the sandbox.
	volume    *mesos.Resource_DiskInfo
	limit     uint64
	resources []*mesos.Resource
	// used is nil before the first measurement.
	used *uint64
}

const megabyte = 1 << 20

// findLimitedDirectories returns the directories for a container's disk resources. Without such resources, the result
// is empty.
func findLimitedDirectories(workDir, sandbox string, held []*mesos.Resource) ([]*limitedDirectory, error) {
	var directories []*limitedDirectory
	byPath := map[string]*limitedDirectory{}
	for r := range resources.New(held...).All() {
		if r.Name() != "disk" || resources.FromProvider(r) {
			continue
		}
		path, info := sandbox, (*mesos.Resource_DiskInfo)(nil)
		if resources.PersistentVolumes(r) {
			var err error
			if path, err = resources.VolumeDirectory(workDir, r); err != nil {
				return nil, fmt.Errorf("persistent volume '%s': %w", r.PersistenceID(), err)
			}
			info = r.Disk()
		}
		p := byPath[path]
		if p == nil { // The disk space of a sandbox can consist of reserved and unreserved resources.
			p = &limitedDirectory{path: path, volume: info}
			byPath[path] = p
			directories = append(directories, p)
		}
		p.limit += uint64(r.Scalar().Float() * megabyte)
		p.resources = append(p.resources, resources.Of(*r).Protos()...)
	}
	return directories, nil
}

// enforced reports whether the directory is a separate disk, whose size is the limit.
func (p *limitedDirectory) enforced() bool {
	return p.volume.GetSource().GetType() == mesos.Resource_DiskInfo_Source_MOUNT
}

func (p *limitedDirectory) limitation(used uint64) *container.Limitation {
	return &container.Limitation{
		Message: fmt.Sprintf("Disk usage (%s) exceeds quota (%s)", units.FormatMesosSize(used), units.FormatMesosSize(p.limit)),
		Reason:  mesos.TaskStatus_REASON_CONTAINER_LIMITATION_DISK, Resources: p.resources,
	}
}
