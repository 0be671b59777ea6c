package scenarios

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	"github.com/troupe-project/troupe/actors/simulation/internal/volumedisk"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// volumeFaults are the faults of Volumes. They occur in addition to those of the storm.
type volumeFaults struct {
	// snapshots contains earlier states of disks, and backup one of Marathon's store.
	snapshots []snapshot
	backup    coordination.Entries
	// unmounted contains the file systems with volumes that their hosts have booted without.
	unmounted  map[*engine.AgentHost]volumedisk.Volumes
	foreigners int
}

type snapshot struct {
	of       *engine.AgentHost
	hostname string
	volumedisk.Image
}

func (w *volumeWorkload) nextFault() {
	w.cluster.World.After(w.cluster.Storm.Between(10*time.Second, 3*time.Minute), func() {
		if !w.resting() {
			faults := []func(){w.takeSnapshot, w.rollBack, w.undoWrites, w.undoWrites, w.clone, w.clone, w.unmount, w.joinForeign, w.backUp, w.restore}
			if w.hasPartners { // Their checks expect distinct hosts, and a Marathon that never forgets a step.
				faults = []func(){w.takeSnapshot, w.rollBack, w.undoWrites, w.undoWrites, w.unmount, w.joinForeign}
			}
			faults[w.dice.Intn(len(faults))]()
			w.nextFault()
		}
	})
}

// anyHost returns a random host that has named volumes, or one that has none; nil if there is no such host.
func (w *volumeWorkload) anyHost(withVolumes bool) *engine.AgentHost {
	agents := w.cluster.Agents
	for i, first := 0, w.dice.Intn(len(agents)); i < len(agents); i++ {
		if h := agents[(first+i)%len(agents)]; w.mayChangeDisk(h) && hasNamedVolumes(h) == withVolumes {
			return h
		}
	}
	return nil
}

// mayChangeDisk reports whether a host has its file system, and no volume of another scenario, whose operator wouldn't repair it.
func (w *volumeWorkload) mayChangeDisk(h *engine.AgentHost) bool {
	return w.unmounted[h] == nil && !w.hasPartnerVolumes(h)
}

func (w *volumeWorkload) hasPartnerVolumes(h *engine.AgentHost) bool {
	return w.hasPartners && slices.ContainsFunc(h.Machine.Disk().Save().Resources, func(r *mesos.Resource) bool {
		return w.belongsToPartner(r.GetDisk().GetPersistence().GetId())
	})
}

func hasNamedVolumes(h *engine.AgentHost) bool {
	for id := range h.Machine.Disk().Volumes() { // any order: only whether there is one
		if !strings.HasPrefix(nameOf(id), unnamedGroup) {
			return true
		}
	}
	return false
}

// whileOff changes the disk of a host during a reboot.
func (w *volumeWorkload) whileOff(h *engine.AgentHost, change func(volumedisk.Disk)) {
	s := w.cluster.Storm
	s.Hold(h.Node)
	h.PowerOff()
	h.Machine.Reboot()
	change(h.Machine.Disk())
	delete(w.existing, h)
	if s.Over {
		s.Release(h.Node)
		return
	}
	s.During(5*time.Second, 2*time.Minute, func() { s.Release(h.Node) })
}

func (w *volumeWorkload) takeSnapshot() {
	if h := w.anyHost(true); h != nil {
		w.snapshots = append(w.snapshots, snapshot{h, h.Hostname, h.Machine.Disk().Save()})
	}
}

// anySnapshot returns one of the last snapshots.
func (w *volumeWorkload) anySnapshot() (_ snapshot, found bool) {
	if len(w.snapshots) == 0 {
		return snapshot{}, false
	}
	return w.snapshots[len(w.snapshots)-1-w.dice.Intn(min(3, len(w.snapshots)))], true
}

func (w *volumeWorkload) rollBack() {
	if one, found := w.anySnapshot(); found {
		w.returnTo(one)
	}
}

// undoWrites takes a snapshot of a disk with a writer, and returns to it when later rows have been acknowledged. A random snapshot
// rarely has the current copy of a volume.
func (w *volumeWorkload) undoWrites() {
	writing := slices.DeleteFunc(slices.Clone(w.cluster.Agents), func(h *engine.AgentHost) bool {
		isWriter := func(user volumedisk.User) bool { return w.data[nameOf(user.Volume)] != nil }
		return w.hasPartnerVolumes(h) || !slices.ContainsFunc(h.Machine.Disk().Users(), isWriter)
	})
	if len(writing) == 0 {
		return
	}
	h := writing[w.dice.Intn(len(writing))]
	one := snapshot{h, h.Hostname, h.Machine.Disk().Save()}
	w.snapshots = append(w.snapshots, one)
	w.cluster.World.After(w.cluster.Storm.Between(2*settleTime, 4*settleTime), func() {
		if !w.resting() {
			w.returnTo(one)
		}
	})
}

func (w *volumeWorkload) returnTo(one snapshot) {
	if w.mayChangeDisk(one.of) {
		w.whileOff(one.of, func(disk volumedisk.Disk) {
			one.of.Hostname = one.hostname
			disk.Load(one.Image)
		})
	}
}

// clone boots another host from a snapshot: with the name and the agent ID of the original, with only its ID, or with neither.
// The original often restarts meanwhile.
func (w *volumeWorkload) clone() {
	one, found := w.anySnapshot()
	h := w.anyHost(false)
	if !found || h == nil || h == one.of {
		return
	}
	w.whileOff(h, func(disk volumedisk.Disk) {
		switch w.dice.Intn(3) {
		case 0:
			h.Hostname = one.hostname
		case 1:
			one.Agent = nil
		}
		disk.Load(one.Image)
	})
	if w.dice.Intn(2) == 0 {
		w.cluster.Storm.Kill(one.of.Node, 5*time.Minute)
	}
}

// unmount boots a host without the file system of its volumes. What is written to the mount point is hidden later, except for the
// volumes of other scenarios.
func (w *volumeWorkload) unmount() {
	h := w.anyHost(true)
	if h == nil {
		return
	}
	if w.unmounted == nil {
		w.unmounted = map[*engine.AgentHost]volumedisk.Volumes{}
	}
	w.whileOff(h, func(disk volumedisk.Disk) {
		w.unmounted[h] = disk.Volumes()
		disk.Mount(volumedisk.Volumes{})
	})
	w.cluster.Storm.During(time.Minute, 10*time.Minute, func() {
		w.whileOff(h, func(disk volumedisk.Disk) {
			for id, v := range disk.Volumes() { // any order: the result is a map
				if w.belongsToPartner(id) {
					w.unmounted[h][id] = v
				}
			}
			disk.Mount(w.unmounted[h])
		})
		delete(w.unmounted, h)
	})
}

// joinForeign boots a host with volumes of another cluster, which have the same names and later decisions.
func (w *volumeWorkload) joinForeign() {
	one, found := w.anySnapshot()
	h := w.anyHost(false)
	if !found || h == nil {
		return
	}
	w.foreigners++
	image := volumedisk.Image{Volumes: volumedisk.Volumes{}}
	for _, r := range one.Resources {
		if record := one.Volumes[r.GetDisk().GetPersistence().GetId()].Record; record != nil {
			id := fmt.Sprintf("%s-%d", record.Id, w.foreigners)
			r = proto.CloneOf(r)
			r.Disk.Persistence = &mesos.Resource_DiskInfo_Persistence{Id: &id}
			image.Resources = append(image.Resources, r)
			image.Volumes[id] = volumedisk.Volume{HasFiles: true, Rows: []int{-w.foreigners}, Record: &wire.DiskRecord{
				Id: id, Name: record.Name, Generation: record.Generation, ClusterId: "other", State: wire.DiskRecord_CURRENT, Decision: 100, Used: true,
			}}
		}
	}
	w.whileOff(h, func(disk volumedisk.Disk) { disk.Load(image) })
}

func (w *volumeWorkload) backUp() { w.backup = maps.Clone(w.marathon.Entries) }

// restore starts Marathon from its backup, often together with the masters, which then forget the reports of the agents.
func (w *volumeWorkload) restore() {
	if len(w.backup) == 0 {
		return
	}
	s := w.cluster.Storm
	s.Kill(w.marathon.Node, time.Minute)
	w.marathon.Entries = maps.Clone(w.backup)
	w.forget()
	if w.dice.Intn(2) == 0 {
		for _, n := range w.cluster.Masters {
			s.Kill(n, 30*time.Second)
		}
	}
}
