package marathon

import (
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ledger"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// The volume of an instance is orphaned if Marathon doesn't know the instance, and no request has ended it. This happens after
// a restore of an older backup, and when a host returns that was marked as gone. A copy on another host is also orphaned. The
// ledger lists such a volume until a request deletes it, or gives it back to its app.

// instanceOfCopy returns the instance in the label of a volume's reservation.
func instanceOfCopy(c *wire.VolumeCopy) (instance string) {
	for r := range resources.New(c.GetResource()).All() {
		_, instance = placement.OwnerOf(r)
	}
	return instance
}

// orphanName returns the name under which the volume of an instance is listed.
func orphanName(persistenceID string) string {
	appID, _, uuid := ledger.SplitID(persistenceID)
	return appID + "." + uuid[max(0, len(uuid)-8):]
}

// ownerOfOrphan returns the ID of the app that had an orphaned volume; empty for other volumes, and for one that was just given back.
func (m *Marathon) ownerOfOrphan(g *pb.VolumeRecord) string {
	if g.State != pb.VolumeRecord_ORPHANED || m.instanceOn(instanceOfCopy(m.volumes.Catalog().Copy(g)), g.AgentId, g.Host) != nil {
		return ""
	}
	appID, _, _ := ledger.SplitID(g.Id)
	return appID
}

// orphansOf returns the orphaned volumes of an app's former instances.
func (m *Marathon) orphansOf(id string) (orphans []*pb.VolumeRecord) {
	for g := range m.volumes.Catalog().All {
		if m.ownerOfOrphan(g) == id {
			orphans = append(orphans, g)
		}
	}
	return orphans
}

// reclaimVolume gives the app of an orphaned volume a suspended instance with this volume, and with the others of the former one.
// It takes the place of an instance whose volumes are missing or are other copies of these, or of the only one if that is stopped.
func (m *Marathon) reclaimVolume(g *pb.VolumeRecord) *pb.Refused {
	appID, _, _ := ledger.SplitID(g.Id)
	a, id := m.apps.Get(appID), instanceOfCopy(m.volumes.Catalog().Copy(g))
	if refused := m.require(rights.Deployer, appID); refused != nil {
		return refused
	}
	elsewhere := m.instances[id]
	switch {
	case !definition.Resident(a.definition()) || definition.IsPod(a.definition()):
		return refusal.Conflict("Volume %s needs the app %s with a persistent volume; create it with 0 instances first. Pods are not supported", g.Name, appID)
	case m.instanceOn(id, g.AgentId, g.Host) != nil:
		return m.reclaimAgain(m.instances[id])
	case elsewhere != nil && !elsewhere.awaitsVolumes():
		return refusal.Conflict("App %s runs on another copy of %s on %s; stop it first with `troupe app scale %[1]s 0`", appID, g.Name, elsewhere.agent.Host)
	}
	replaced := ordered.First(a.instances, m.lacksVolumes)
	if len(a.instances) == 1 && a.instances[0].record.GetSuspended() && !a.instances[0].isReclaimed() {
		replaced = a.instances[0]
	}
	taskID, reservation := id+taskSuffix, ""
	if elsewhere != nil { // Its last task may still run, so the next one needs a higher number.
		replaced, taskID, reservation = elsewhere, elsewhere.taskID, elsewhere.record.GetReservation()
	} else if others := a.awaiting(); others > 0 && (replaced == nil || others > max(1, a.queue.missing)) {
		return refusal.Conflict("App %s has other volumes without a task, which it might use instead of %s. Scale it up until it uses those that exist, "+
			"and repeat this command; if the host of one is lost, first use `troupe drain --mark_gone`", appID, g.Name)
	}
	if refused := m.volumeView().RefuseUsed(g); refused != nil {
		return refused
	}
	def := a.definition()
	task := &pb.Task{
		Id: &taskID, AppId: &appID, SlaveId: new(g.AgentId), Host: new(g.Host), Role: new(g.Role), Version: def.Version,
		State: new(mesos.TaskState_TASK_KILLED.String()),
	}
	all := slices.Collect(m.volumes.Catalog().All)
	for n, volume := range definition.PersistentVolumes(def) {
		at := slices.IndexFunc(all, func(other *pb.VolumeRecord) bool {
			_, inSandbox, _ := ledger.SplitID(other.Id)
			return other.State == pb.VolumeRecord_ORPHANED && other.AgentId == g.AgentId && instanceOfCopy(m.volumes.Catalog().Copy(other)) == id &&
				inSandbox == sandboxPath(volume.GetContainerPath(), n)
		})
		if at < 0 {
			return refusal.Conflict("App %s has a volume at %s, but the instance of %s had none there", appID, volume.GetContainerPath(), g.Name)
		}
		_, _, uuid := ledger.SplitID(all[at].Id)
		task.LocalVolumes = append(task.LocalVolumes, &pb.LocalVolume{ContainerPath: volume.ContainerPath, PersistenceId: new(all[at].Id), RunSpecId: &appID, Uuid: &uuid})
	}
	i := m.restoreInstance(a, &pb.InstanceRecord{
		Task: task, Suspended: new(true), Reservation: values.TextOf(reservation),
		Configuration: def.GetVersionInfo().LastConfigChangeAt, HealthChecks: new(definition.EffectiveChecks(def)),
	})
	if replaced != nil { // Its volumes are orphaned, if they exist.
		m.forgetInstance(a, replaced)
	}
	m.add(a, i)
	m.keepInstance(i)
	m.markDirty(appID)
	return nil
}

// reclaimAgain handles a repeated request for the volumes of an instance. If the app's only other instance has been stopped since,
// that one's volumes are orphaned, as they would have been at the first request.
func (m *Marathon) reclaimAgain(i *instance) *pb.Refused {
	if refused := m.require(rights.Deployer, i.app.id()); refused != nil {
		return refused
	}
	if other := i.rival(); other != nil && other.record.GetSuspended() {
		m.forgetInstance(i.app, other)
		m.volumes.Refresh()
		m.markDirty(i.app.id())
	}
	return nil
}

// rival returns the instance that is preferred to a reclaimed one, if the app has no others and needs at most one; nil otherwise.
func (i *instance) rival() *instance {
	if !i.isReclaimed() || len(i.app.instances) != 2 || i.app.definition().GetInstances() > 1 {
		return nil
	}
	return ordered.First(i.app.instances, func(other *instance) bool { return !other.isReclaimed() })
}

// lacksVolumes reports whether an instance has no task, and no connected agent has any of its volumes.
func (m *Marathon) lacksVolumes(i *instance) bool {
	return i.record.GetSuspended() && !slices.ContainsFunc(i.volumes(), func(own *pb.LocalVolume) bool { return m.volumes.Catalog().IsReported(own.GetPersistenceId()) })
}

// mayNeedOrphans reports whether an app waits, or is stopped and has none of its own volumes on a connected host.
func (m *Marathon) mayNeedOrphans(a *app) bool {
	hasOwn := func(i *instance) bool {
		return slices.ContainsFunc(i.volumes(), func(own *pb.LocalVolume) bool {
			return m.volumes.Catalog().IsReportedBy(own.GetPersistenceId(), i.agent.Host)
		})
	}
	return len(active(a.instances)) == 0 && a.definition().GetInstances() > 0 || !slices.ContainsFunc(a.instances, hasOwn)
}

// isReclaimed reports whether reclaimVolume has added an instance, and no task has been launched for it since.
func (i *instance) isReclaimed() bool { return i.record.GetSuspended() && i.staged == 0 }

// reclaimedVolumes describes the volumes that were given back to their apps, until a task starts on them.
func (m *Marathon) reclaimedVolumes() (found []*pb.VolumeStatus) {
	for _, a := range m.apps {
		if !definition.Resident(a.definition()) || !m.sees(a.id()) {
			continue
		}
		for _, i := range a.instances {
			for _, own := range i.volumes() {
				name := orphanName(own.GetPersistenceId())
				if !i.isReclaimed() || m.volumes.Catalog().Find(name) != nil { // The ledger lists it until the next report.
					continue
				}
				status := &pb.VolumeStatus{
					Id: name, Name: name, Generation: 1, State: "reclaimed", Host: i.agent.Host, AgentId: i.agent.id.GetValue(),
					PersistenceId: own.GetPersistenceId(), Apps: []string{a.id()},
					Problem: fmt.Sprintf("volume %s belongs to the app %s again, and is used by the next instance that is added", name, a.id()),
				}
				if i.rival() != nil {
					status.Problem = fmt.Sprintf("volume %s belongs to the app %s again, which still prefers its other volume; see `troupe why %[2]s`", name, a.id())
				}
				for _, volume := range definition.PersistentVolumes(a.definition()) {
					if volume.GetContainerPath() == own.GetContainerPath() {
						status.Size = volume.Persistent.GetSize()
					}
				}
				found = append(found, status)
			}
		}
	}
	return found
}

// reclaimedTroubles reports the volumes that were given back to an app that needs no further instance.
func (m *Marathon) reclaimedTroubles() (found []*trouble.Trouble) {
	for _, a := range m.apps {
		if !definition.Resident(a.definition()) || a.queue.missing > 0 {
			continue
		}
		for _, i := range a.instances {
			if !i.isReclaimed() {
				continue
			}
			text, next := reclaimedText(i)
			found = append(found, &trouble.Trouble{
				Kind: "volume_unused", Severity: trouble.Severity_WARNING, Text: "app " + a.id() + " " + text, Affected: []string{"app " + a.id()}, AffectedCount: 1,
				Step: next,
			})
		}
	}
	return found
}

// reclaimedText returns the predicate of a sentence about the app of a reclaimed instance, and the next command.
func reclaimedText(i *instance) (text string, next *reason.Step) {
	a := i.app
	text = fmt.Sprintf("doesn't use the volume on %s that was given back to it", i.agent.Host)
	if i.rival() == nil {
		return text + "; scale it up to start an instance there", reason.Do(reason.Scale, a.id(), fmt.Sprint(a.definition().GetInstances()+1))
	}
	use := fmt.Sprintf("`troupe volume use %s --host=%s`", orphanName(i.volumes()[0].GetPersistenceId()), i.agent.Host)
	return fmt.Sprintf("%s. To exchange its volume for that one, %s. With 2 instances, it uses both", text, exchangeAdvice(a.id(), use)), reason.Do(reason.Explain, a.id())
}

// reclaimedInstance returns the instance to which a volume was given back, and the volume's status. Both are nil for other volumes, and
// while the ledger still lists it.
func (m *Marathon) reclaimedInstance(name string) (*instance, *pb.VolumeStatus) {
	status := ordered.First(m.reclaimedVolumes(), func(v *pb.VolumeStatus) bool { return v.Name == name })
	if status == nil {
		return nil, nil
	}
	return ordered.First(m.apps.Get(status.Apps[0]).instances, func(i *instance) bool {
		return slices.ContainsFunc(i.volumes(), func(own *pb.LocalVolume) bool { return own.GetPersistenceId() == status.PersistenceId })
	}), status
}
