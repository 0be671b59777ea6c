package master

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/wire"
)

// A framework can ask for new volumes in its references. The master checks these requests, and passes them to Marathon in its responses
// to SyncVolumes. Marathon then publishes either the new volume, or the reason why it can't create the volume.

// These limits also bound the size of a report.
const (
	// maxVolumeRequests applies to all confined frameworks of a top-level group together.
	maxVolumeRequests = 1000
	maxRequestText    = 255
	// maxRequestedSize is the largest size in MB that resources represent exactly.
	maxRequestedSize = 1 << 40
)

// volumesIn iterates over the volumes of definitions.
func volumesIn(lists iter.Seq[[]*references.Definition]) iter.Seq2[*references.Definition, *references.Volume] {
	return func(yield func(*references.Definition, *references.Volume) bool) {
		for definitions := range lists {
			for _, definition := range definitions {
				for _, volume := range definition.Volumes {
					if !yield(definition, volume) {
						return
					}
				}
			}
		}
	}
}

// requestedVolumes returns the names of the volumes that a framework asks for.
func (f *framework) requestedVolumes() map[string]bool {
	names := map[string]bool{}
	for _, volume := range volumesIn(f.references.groups.Values()) {
		if volume.GetCreate() != nil {
			names[volume.Name] = true
		}
	}
	return names
}

// checkVolumeRequests returns an error unless a framework may ask for the volumes in the new lists of its groups.
func (m *Master) checkVolumeRequests(f *framework, changes []*references.Group) error {
	var lists [][]*references.Definition
	for _, group := range changes {
		lists = append(lists, group.Definitions)
	}
	names := map[string]bool{}
	for _, volume := range volumesIn(slices.Values(lists)) {
		switch create := volume.GetCreate(); {
		case create == nil:
			continue
		case f.group() == "" && !m.isService(f):
			return errors.New("a framework can ask for volumes only if it belongs to a group, or if its principal is in --service_principals of the masters")
		case create.Size < 0 || create.Size > maxRequestedSize:
			return fmt.Errorf("volume %.200q: expected a size in MB from 0 to %d, not %d", volume.Name, maxRequestedSize, create.Size)
		case len(create.Host) > maxRequestText:
			return fmt.Errorf("volume %.200q: expected the name or ID of an agent as the host, not a text of %d bytes", volume.Name, len(create.Host))
		}
		if err := namedvolume.CheckName(volume.Name); err != nil {
			return err
		}
		names[volume.Name] = true
	}
	if len(names) == 0 {
		return nil
	}
	if name, owner := m.otherRequester(f, names); owner != nil {
		return errOwned(name, owner)
	}
	if !f.isConfined() {
		return nil
	}
	count := len(names)
	for _, other := range m.confinedNeighbors(f.group()) {
		if other != f {
			count += len(other.requestedVolumes())
		}
	}
	if count > maxVolumeRequests {
		return fmt.Errorf("the confined frameworks of the top-level group would ask for %d volumes, over the limit of %d; remove some definitions", count, maxVolumeRequests)
	}
	return nil
}

// otherRequester finds a framework other than f that asks for a volume with one of the names. It returns that name and the framework;
// nil if there is none.
func (m *Master) otherRequester(f *framework, names map[string]bool) (string, *framework) {
	for _, other := range m.frameworks.All() {
		if other == f || m.createsVolumes(other) {
			continue
		}
		for _, volume := range volumesIn(other.references.groups.Values()) {
			if volume.GetCreate() != nil && names[volume.Name] {
				return volume.Name, other
			}
		}
	}
	return "", nil
}

func errOwned(name string, owner *framework) error {
	return fmt.Errorf("volume %s belongs to the framework %s; choose another name, or end that framework and its tasks with `troupe teardown %[2]s`", name, owner.id)
}

// checkOwners keeps a task from writing to a volume that was created for another framework. The agent's rule for single writers isn't
// enough, because the owner's task may be restarting. Marathon is exempt, because it refuses such definitions itself. The task's volumes
// must be resolved.
func (acc *acceptance) checkOwners(info *mesos.TaskInfo) error {
	if acc.m.createsVolumes(acc.framework) {
		return nil
	}
	for _, name := range acc.writtenVolumes(info) {
		if _, owner := acc.m.otherRequester(acc.framework, map[string]bool{name: true}); owner != nil {
			if problem, isHandled := acc.m.requestProblems()[name]; isHandled && problem == "" {
				return errOwned(name, owner)
			}
		}
	}
	return nil
}

// createsVolumes reports whether a framework receives the requests for volumes. Only the Marathon with the default name does, because
// several instances could each create a volume with the same name.
func (m *Master) createsVolumes(f *framework) bool {
	return f.info.GetName() == volumes.DefaultManager && m.isService(f)
}

// volumeRequests returns the first request for each name.
func (m *Master) volumeRequests() []*wire.VolumeRequest {
	var requests ordered.Map[string, *wire.VolumeRequest]
	for _, f := range m.frameworks.All() {
		for definition, volume := range volumesIn(f.references.groups.Values()) {
			if volume.GetCreate() != nil && !requests.Has(volume.Name) {
				requests.Set(volume.Name, &wire.VolumeRequest{
					Name: volume.Name, Create: volume.Create, FrameworkId: f.id, DefinitionId: shortened(definition.Id, maxRequestText), Confined: f.isConfined(),
				})
			}
		}
	}
	if requests.Len() == 0 {
		return nil
	}
	for _, f := range m.frameworks.All() {
		for definition, volume := range volumesIn(f.references.groups.Values()) {
			if r := requests.Get(volume.GetName()); r != nil && r.FrameworkId != f.id && volume.Create == nil && (volume.Writable || definition.HostAccess != "") {
				r.Contested = true
			}
		}
	}
	return slices.Collect(requests.Values())
}

// requestProblems returns Marathon's reasons for unmet requests, by volume. An empty text stands for a request that is met.
func (m *Master) requestProblems() map[string]string {
	var manager *framework
	for _, other := range m.frameworks.All() {
		if other.volumes != nil && m.createsVolumes(other) && (manager == nil || other.connected()) {
			manager = other
		}
	}
	problems := map[string]string{}
	if manager != nil {
		for _, wanted := range manager.volumes.managed.GetWanted() {
			if wanted.SingleWriter {
				problems[wanted.Name] = ""
			}
		}
		for _, unmet := range manager.volumes.managed.GetUnmet() {
			problems[unmet.Name] = unmet.Problem
		}
	}
	return problems
}

// locateVolumesFor is like locateVolumes, but also explains why the framework's own requests are unmet. A requested volume has no
// location until Marathon has limited it to a single writer.
func (m *Master) locateVolumesFor(f *framework, claims []*wire.VolumeClaim) []*wire.VolumeLocation {
	locations, requested := m.locateVolumes(claims), f.requestedVolumes()
	for i, location := range locations {
		if rejection := f.references.rejection; rejection != "" && location.Problem != "" { // The rejected references may have asked for the volume.
			locations[i] = &wire.VolumeLocation{Name: location.Name, Problem: "the master has rejected the framework's references: " + rejection}
		}
	}
	if len(requested) == 0 {
		return locations
	}
	problems := m.requestProblems()
	for i, location := range locations {
		problem, isHandled := problems[location.Name]
		if !isHandled {
			problem = fmt.Sprintf("volume %s is waiting for Marathon; if this lasts, check that `troupe frameworks` lists %s",
				location.Name, volumes.DefaultManager)
		}
		if requested[location.Name] && problem != "" {
			locations[i] = &wire.VolumeLocation{Name: location.Name, Problem: problem}
		}
	}
	return locations
}
