package resources

import (
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// ErrNoDirectory is returned for a volume that can't have a directory on its agent's host.
var ErrNoDirectory = errors.New("the volume has no directory on this host")

// VolumeDirectory returns the directory of a persistent volume, as in Mesos (src/slave/paths.cpp,
// getPersistentVolumePath):
//
//	<work_dir>/volumes/roles/<role>/<persistence id>     on the agent's own disk
//	<root>/volumes/roles/<role>/<persistence id>         on a disk of type PATH
//	<root>                                               on a disk of type MOUNT
//
// Slashes in a role are replaced by spaces, which roles can't contain.
func VolumeDirectory(workDir string, r *Resource) (string, error) {
	role, id := strings.ReplaceAll(r.ReservationRole(), "/", " "), r.PersistenceID()
	if !isFileName(role) || !isFileName(id) {
		return "", fmt.Errorf("%w: role %q and persistence ID %q must be valid directory names", ErrNoDirectory, role, id)
	}
	source := r.Disk().GetSource()
	if source == nil {
		return path.Join(workDir, "volumes", "roles", role, id), nil
	}
	switch root := ""; source.GetType() {
	case mesos.Resource_DiskInfo_Source_PATH:
		if root = source.GetPath().GetRoot(); root != "" {
			return path.Join(below(workDir, root), "volumes", "roles", role, id), nil
		}
	case mesos.Resource_DiskInfo_Source_MOUNT:
		if root = source.GetMount().GetRoot(); root != "" {
			return below(workDir, root), nil
		}
	}
	return "", fmt.Errorf("%w: its disk of type %v has no root directory", ErrNoDirectory, source.GetType())
}

// below returns a path that can be relative to the work directory.
func below(workDir, root string) string {
	if path.IsAbs(root) {
		return path.Clean(root)
	}
	return path.Join(workDir, root)
}

func isFileName(s string) bool {
	return s != "" && s != "." && s != ".." && !strings.ContainsAny(s, "/\x00")
}

// ApplyCheckpointed returns an agent's total resources after a restart: a comes from its flags, and checkpointed
// contains the stored dynamic reservations and volumes (see Checkpointed). It returns an error (ErrNotContained) if the
// flags no longer contain the resources from which those were created.
func (a Resources) ApplyCheckpointed(checkpointed Resources) (Resources, error) {
	total := a
	for i := range checkpointed.list {
		r := &checkpointed.list[i]
		if !Checkpointed(r) {
			return Resources{}, fmt.Errorf("apply checkpointed resources: %w: %s is neither dynamically reserved nor a volume", ErrInvalid, r)
		}
		origin := Of(r.asConfigured())
		if !total.Contains(origin) {
			return Resources{}, fmt.Errorf("apply checkpointed resources: the resources of %s are no longer configured: %w", r, notContained(total, origin))
		}
		total = total.Subtract(origin).Add(Of(*r))
	}
	return total, nil
}

// AsConfigured returns the resources in an agent's flags from which operations have created those of a.
func (a Resources) AsConfigured() Resources {
	origins := make([]Resource, len(a.list))
	for i := range a.list {
		origins[i] = a.list[i].asConfigured()
	}
	return normalize(origins)
}

// asConfigured reverts all changes by operations: only a static reservation and the disk's source remain.
func (r *Resource) asConfigured() Resource {
	origin := *r
	if PersistentVolumes(r) {
		origin = r.withoutVolume()
	}
	stack := origin.Reservations()
	if len(stack) > 0 && stack[0].GetType() == mesos.Resource_ReservationInfo_STATIC {
		stack = stack[:1]
	} else {
		stack = nil
	}
	return origin.reservedLike(stack)
}
