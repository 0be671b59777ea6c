package machine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/simulation/internal/volumedisk"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

// storeResources also removes the directories of destroyed volumes.
func (d *disk) storeResources(state *local.ResourceState) {
	before := d.resources.GetResources()
	d.resources, d.named = state, nil
	var kept []string
	for _, r := range state.GetResources() {
		if id := r.GetDisk().GetPersistence().GetId(); id != "" {
			kept = append(kept, id)
			if _, isNamed := namedvolume.LabelIn(r.Reservations); isNamed {
				d.named = append(d.named, id)
			}
		}
	}
	slices.Sort(d.named)
	for _, r := range before {
		if id := r.GetDisk().GetPersistence().GetId(); !slices.Contains(kept, id) {
			delete(d.volumes, id)
		}
	}
}

// syncRecords is the counterpart of volume.SyncRecords.
func (c *checkpoint) syncRecords(msg *local.SyncDiskRecords) *local.DiskRecordsSynced {
	d, synced := c.machine.disk, &local.DiskRecordsSynced{}
	for _, id := range d.named {
		found, v := &wire.FoundVolume{Id: id}, d.volumes[id]
		for _, change := range msg.Changes {
			switch {
			case change.Record.GetId() != id || !volumes.Equal(change.Expected, v.Record):
			case v.Record == nil && c.machine.Faults.DiskFull, fails(c.dice, c.machine.Faults.StoresFail):
				found.Error = "input/output error"
			default:
				v.Record = change.Record
				d.volumes[id] = v
			}
		}
		found.Record, found.HasFiles = v.Record, v.HasFiles
		synced.Volumes = append(synced.Volumes, found)
	}
	return synced
}

// attach is the counterpart of volume.Mounts.Attach.
func (d *disk) attach(mount namedvolume.Mount) error {
	if mount.ID == "" {
		return nil
	}
	v := d.volumes[mount.ID]
	if !v.HasFiles && slices.Contains(d.named, mount.ID) && (mount.Content == namedvolume.FromArchive || v.Record == nil || v.Record.Used) {
		return fmt.Errorf("volume '%s': its files are missing", mount.ID)
	}
	v.HasFiles = true
	d.volumes[mount.ID] = v
	return nil
}

// awaitsWriter is the counterpart of the wait in volume.Mounts.Attach for the previous single writer of a volume.
func (m *Machine) awaitsWriter(ct *container) bool {
	for _, id := range singleWriterOf(ct) {
		for _, other := range m.containers { // any order: only whether there is one
			if other.pid != 0 && !other.exited && slices.Contains(singleWriterOf(other), id) {
				return true
			}
		}
	}
	return false
}

// singleWriterOf returns the persistence IDs of the volumes to which only this container may write.
func singleWriterOf(ct *container) (ids []string) {
	for _, volume := range ct.order.GetContainer().GetVolumes() {
		if mount, _ := namedvolume.MountOf(volume); mount.SingleWriter && volume.GetMode() != mesos.Volume_RO {
			ids = append(ids, mount.ID)
		}
	}
	return ids
}

// Disk gives faults and checks access to the volumes.
func (m *Machine) Disk() volumedisk.Disk { return volumeDisk{m} }

type volumeDisk struct{ *Machine }

func (m volumeDisk) Volumes() volumedisk.Volumes { return m.disk.volumes }

func (m volumeDisk) Mount(volumes volumedisk.Volumes) { m.disk.volumes = volumes }

func (m volumeDisk) Save() volumedisk.Image {
	return volumedisk.Image{Resources: m.disk.resources.GetResources(), Volumes: m.disk.volumes.Clone(), Agent: m.disk.agents[m.disk.latest].agentInfo()}
}

func (m volumeDisk) Load(image volumedisk.Image) {
	m.disk = newDisk(m.workDir)
	m.disk.storeResources(&local.ResourceState{Resources: image.Resources})
	m.disk.volumes = image.Volumes.Clone()
	clear(m.containers)
	if image.Agent != nil {
		w := newWrite(&local.StoreAgent{Agent: image.Agent}, m.clock(), m.boots-1)
		w.content(m.disk)
		for _, rename := range w.renames {
			rename(m.disk)
		}
	}
}

func (m volumeDisk) Users() (users []volumedisk.User) {
	if len(m.containers) == 0 {
		return nil
	}
	running := slices.Collect(m.Tasks)
	for _, ct := range m.containers { // any order: the result is sorted
		for _, volume := range ct.order.GetContainer().GetVolumes() {
			if mount, ok := namedvolume.MountOf(volume); ok && slices.Contains(running, ct.order.GetTaskId().GetValue()) {
				users = append(users, volumedisk.User{Task: ct.order.GetTaskId().GetValue(), Volume: mount.ID})
			}
		}
	}
	slices.SortFunc(users, func(a, b volumedisk.User) int {
		return cmp.Or(cmp.Compare(a.Task, b.Task), cmp.Compare(a.Volume, b.Volume))
	})
	return users
}

func (f *agentFolder) agentInfo() *mesos.AgentInfo {
	if f == nil {
		return nil
	}
	return f.info
}
