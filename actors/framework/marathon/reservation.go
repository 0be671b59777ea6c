package marathon

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/task"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// An instance with persistent volumes exists longer than its tasks. Its resources are reserved with a label that
// identifies it, and are offered again when a task has ended. The next task is then launched there. Reservations
// without an instance are removed as soon as they are offered. Their volumes are destroyed only if a request has ended the
// instance; see orphanedvolume.go.

// ownsReservation reports whether a reservation belongs to an instance of this framework. Known reservations may have
// an earlier framework ID.
func (m *Marathon) ownsReservation(s *framework.Session, framework, instance string) bool {
	return instance != "" && (framework == s.FrameworkID().GetValue() || m.instances[instance] != nil || m.releases[instance] != nil)
}

// instanceOn returns the instance with an ID, unless its volumes on an agent are copies; nil otherwise. Volumes without a name have
// no record that could tell a clone from a disk that has moved, so the agent must have the instance's agent ID or host name. A pod
// follows its volumes anywhere, because no request could give them back to it.
func (m *Marathon) instanceOn(id, agentID, host string) *instance {
	if i := m.instances[id]; i != nil && (i.agent.id.GetValue() == agentID || i.agent.Host == host || definition.IsPod(i.app.current())) {
		return i
	}
	return nil
}

// isReleasedOn reports whether a request has ended an instance, so that its volumes on an agent must be destroyed. Those on another
// host are copies, which the request didn't name.
func (m *Marathon) isReleasedOn(id, agentID, host string) bool {
	release := m.releases[id]
	return release != nil && (release.GetAgentId() == agentID || release.GetHost() == host || release.Host == nil)
}

// reservation returns the instance ID in the label of its reservations.
func (i *instance) reservation() string { return cmp.Or(i.record.GetReservation(), i.id()) }

// reservationFor returns the reservation for an instance's resources.
func (m *Marathon) reservationFor(s *framework.Session, i *instance) *mesos.Resource_ReservationInfo {
	info := &mesos.Resource_ReservationInfo{
		Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: values.TextOf(i.made.role),
		Labels: task.Labels(map[string]string{volumes.LabelFramework: s.FrameworkID().GetValue(), volumes.LabelInstance: i.reservation()}),
	}
	if m.config.Principal != "" {
		info.Principal = &m.config.Principal
	}
	return info
}

// launchResident reserves the resources of a new instance, creates its volumes, and launches its first task.
func (m *Marathon) launchResident(s *framework.Session, q *demand, offer *mesos.Offer, found placement.Share) []*mesos.Offer_Operation {
	suffix := taskSuffix
	if definition.IsPod(q.definition()) {
		suffix = ""
	}
	i := m.newInstance(s, q, offer, found.Ports, suffix)
	for n, volume := range definition.PersistentVolumes(q.definition()) {
		uuid := s.NewID()
		id := definition.FlatID(q.appID()) + "#" + sandboxPath(volume.GetContainerPath(), n) + "#" + uuid
		i.changeTask().LocalVolumes = append(i.volumes(), &pb.LocalVolume{
			ContainerPath: volume.ContainerPath, PersistenceId: &id, RunSpecId: new(q.appID()), Uuid: &uuid,
		})
	}
	operations, task := m.createVolumes(s, i, found.Taken, found.Disks)
	operations = append(operations, m.operationFor(s, q, i, offer, task, found.Ports, 1))
	m.add(q.app, i)
	m.keepInstance(i)
	return operations
}

// sandboxPath returns the place of an instance's nth volume in the sandbox. Package task adds an absolute path.
func sandboxPath(containerPath string, n int) string {
	if path.IsAbs(containerPath) {
		return ".volume-" + strconv.Itoa(n)
	}
	return containerPath
}

// createVolumes returns the operations that reserve unreserved resources for an instance and create its volumes on the
// disks, and their result.
func (m *Marathon) createVolumes(s *framework.Session, i *instance, taken resources.Resources, disks []*mesos.Resource) ([]*mesos.Offer_Operation, resources.Resources) {
	reservation := m.reservationFor(s, i)
	reserved, _ := taken.Add(resources.New(disks...)).PushReservation(reservation)
	var volumes []*mesos.Resource
	result := reserved
	for n, disk := range disks {
		plain, _ := resources.New(disk).PushReservation(reservation)
		local := i.volumes()[n]
		volume := placement.AsVolume(plain, local.GetPersistenceId(), sandboxPath(local.GetContainerPath(), n), m.config.Principal)
		volumes = append(volumes, volume)
		result = result.Subtract(plain).Add(resources.New(volume))
	}
	return []*mesos.Offer_Operation{placement.Reserve(reserved), placement.Create(volumes...)}, result
}

// operationFor returns the launch operation for the nth task of an instance with persistent volumes.
func (m *Marathon) operationFor(
	s *framework.Session, q *demand, i *instance, offer *mesos.Offer, taken resources.Resources, ports []int32, n int,
) *mesos.Offer_Operation {
	if definition.IsPod(q.definition()) {
		return m.groupOf(s, q, i, offer, taken, ports, n)
	}
	return launchOperation(m.taskOf(q, i, offer, taken, ports))
}

func launchOperation(tasks ...*mesos.TaskInfo) *mesos.Offer_Operation {
	return &mesos.Offer_Operation{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: tasks}}
}

// useReservations launches the next tasks of instances whose reservations are in the offer, and removes reservations
// without an instance. It returns the resources that remain available for others.
func (m *Marathon) useReservations(s *framework.Session, offer *mesos.Offer, all, room resources.Resources) ([]*mesos.Offer_Operation, resources.Resources) {
	var owners []string
	for r := range all.All() {
		if framework, owner := placement.OwnerOf(r); m.ownsReservation(s, framework, owner) && !slices.Contains(owners, owner) {
			owners = append(owners, owner)
		}
	}
	for owner := range m.unconfirmed.All() {
		switch i := m.instances[owner]; {
		case i == nil || !i.record.GetUnconfirmed():
			m.unconfirmed.Delete(owner)
		case proto.Equal(i.agent.id, offer.GetAgentId()) && m.offeredTo(offer) == m.roles.Get(i.made.role) && !slices.Contains(owners, owner):
			owners = append(owners, owner)
		}
	}
	var operations []*mesos.Offer_Operation
	for _, owner := range owners {
		reserved := all.Filter(func(r *resources.Resource) bool {
			_, its := placement.OwnerOf(r)
			return its == owner
		})
		i := m.instanceOn(owner, offer.GetAgentId().GetValue(), offer.GetHostname())
		if i == nil {
			if !m.isReleasedOn(owner, offer.GetAgentId().GetValue(), offer.GetHostname()) {
				reserved = reserved.Subtract(reserved.Filter(resources.PersistentVolumes))
			}
			if !reserved.IsEmpty() {
				operations = append(operations, placement.Release(reserved)...)
			}
			// The volumes of a pod are offered last, after its executor has ended.
			if !reserved.Filter(resources.PersistentVolumes).IsEmpty() {
				m.confirmRelease(s, owner)
			}
			continue
		}
		if q := i.dueIn(); q != nil && q.ready() {
			more, left, why := m.relaunch(s, q, i, offer, reserved, room)
			q.offers.Count(s.Now(), offer, why)
			operations, room = append(operations, more...), left
		}
	}
	return operations, room
}

// relaunch launches the next task of an instance on its reservation, and adjusts the reservation to the definition of
// its queue. It returns what remains of room, or the reason why the task has to wait.
func (m *Marathon) relaunch(s *framework.Session, q *demand, i *instance, offer *mesos.Offer, reserved, room resources.Resources) ([]*mesos.Offer_Operation, resources.Resources, placement.Reason) {
	recreate := i.record.GetUnconfirmed() && reserved.IsEmpty()
	operations, reserved := m.repeatCreation(s, i, reserved)
	switch {
	case m.isOutdated(s, q, offer):
		return nil, room, placement.OutdatedAgent
	case m.isHeld(q.definition()), m.volumeView().LaterVolume(q.appID()) != nil, !recreate && !m.complete(q, i, reserved):
		return nil, room, placement.NoReservation
	}
	need, unreserved := resources.New(m.settings.Needs(q.definition())...), room.Filter(resources.Unreserved)
	var missing, surplus resources.Resources
	switch {
	case recreate:
		missing = need
	case !definition.IsPod(q.definition()):
		missing, surplus = placement.Adjustment(need, reserved)
	}
	if why := placement.Lacking(missing, unreserved); why != placement.Suits {
		return nil, room, why
	}
	available := room
	if recreate {
		available = unreserved
	}
	named := placement.NamedPorts(q.definition(), offer)
	ports, more, enough := m.placer.RelaunchPorts(q.definition(), i.ports, reserved, available, named)
	if !enough || m.lacksPorts(s, q, offer, named) {
		return nil, room, placement.InsufficientPorts
	}
	left, taken := room.Subtract(more).Subtract(missing), reserved.Subtract(surplus)
	if recreate {
		others := resources.New(offer.GetResources()...).Unallocate().Filter(func(r *resources.Resource) bool { return r.Disk() != nil })
		disks, enough := placement.DisksFor(q.definition(), left.Add(others))
		if !enough {
			return nil, room, placement.InsufficientDisk
		}
		operations, taken = m.createVolumes(s, i, missing.Add(more), disks)
		left = left.Subtract(resources.New(disks...))
	} else {
		for _, added := range []resources.Resources{more, missing} {
			// Reservations made by an operator are not changed.
			if kept, err := added.PushReservation(m.reservationFor(s, i)); err == nil && !added.IsEmpty() {
				operations, added = append(operations, placement.Reserve(kept)), kept
			}
			taken = taken.Add(added)
		}
		if !surplus.IsEmpty() {
			operations = append(operations, placement.Release(surplus)...)
		}
	}
	q.missing--
	m.queued.Set(q.appID(), true)
	return append(operations, m.resume(s, q, i, offer, taken, ports)), left, placement.Suits
}

// repeatCreation creates the volumes of an unconfirmed instance whose agent has stored only its reservation. It returns the
// operation, if one is needed, and the resulting resources.
func (m *Marathon) repeatCreation(s *framework.Session, i *instance, reserved resources.Resources) ([]*mesos.Offer_Operation, resources.Resources) {
	definition := i.app.current()
	// Without space for the volumes, the offer lacks them only because a pod's executor hasn't ended yet.
	if !i.record.GetUnconfirmed() || reserved.Any(resources.PersistentVolumes) || reserved.Disk() <= resources.New(m.settings.Needs(definition)...).Disk() {
		return nil, reserved
	}
	if disks, enough := placement.DisksFor(definition, reserved.ToUnreserved()); enough {
		operations, _ := m.createVolumes(s, i, resources.Resources{}, disks)
		creation := operations[1]
		if created, err := reserved.Apply(creation); err == nil {
			return []*mesos.Offer_Operation{creation}, created
		}
	}
	return nil, reserved
}

// complete reports whether an offer contains everything that is reserved for an instance. The resources of a pod's
// tasks are offered before those of its executor.
func (m *Marathon) complete(q *demand, i *instance, reserved resources.Resources) bool {
	volumes := reserved.Filter(resources.PersistentVolumes)
	if len(volumes.Protos()) < len(i.volumes()) {
		return false
	}
	_, enough := reserved.Subtract(volumes).Find(resources.New(m.settings.Needs(q.definition())...))
	return enough || !definition.IsPod(q.definition())
}

// resume launches the next task of an instance. The task ID contains its number.
func (m *Marathon) resume(
	s *framework.Session, q *demand, i *instance, offer *mesos.Offer, taken resources.Resources, ports []int32,
) *mesos.Offer_Operation {
	if !i.record.GetSuspended() {
		i.forgetTasks(s)
	}
	id, last := i.id(), i.number()
	next := id
	if !definition.IsPod(q.definition()) {
		next += taskOfApp + strconv.Itoa(last+1)
	}
	m.unregister(i)
	m.journal.Forget(keyInstance + i.taskID)
	again := m.instanceOf(s, q, offer, ports, next)
	again.changeTask().LocalVolumes, again.record.Reservation = i.volumes(), values.TextOf(i.record.GetReservation())
	again.record.FirstStaged = new(int64(i.born()))
	if i.record.GetUnconfirmed() && i.started == 0 {
		again.record.Unconfirmed = new(true)
	}
	if i.record.GetFilled() || i.started != 0 {
		again.record.Filled = new(true)
	}
	if again.made.role != i.made.role { // The volumes are reserved for that role.
		made := *again.made
		made.role, again.made = i.made.role, &made
	}
	again.reach, again.removal = i.reach, i.removal
	*i = *again
	launch := m.operationFor(s, q, i, offer, taken, ports, last+1)
	m.register(i)
	m.keepInstance(i)
	return launch
}

// suspend keeps an instance with volumes after its task has ended. It returns false if the instance has no volumes any
// more, or never had any because the master refused the launch of its first task.
//
// Any other task may have written data, even if it was never seen running: its updates can have been lost. Until a task
// has run, it is also unknown whether the volumes were created, and the instance is unconfirmed.
func (m *Marathon) suspend(a *app, i *instance, status *mesos.TaskStatus) bool {
	first := i.number() == 1 && i.started == 0 && !i.record.GetSuspended()
	refused := status.GetState() == mesos.TaskState_TASK_ERROR || status.GetReason() == mesos.TaskStatus_REASON_INVALID_OFFERS
	gone := status.GetState() == mesos.TaskState_TASK_GONE_BY_OPERATOR
	if len(i.volumes()) == 0 || first && refused || gone || a.record.GetDeleted() || i.record.GetWiped() {
		return false
	}
	switch ran := i.started != 0 || status.GetState() == mesos.TaskState_TASK_FINISHED; {
	case ran:
		i.change().Unconfirmed = nil
	case first:
		i.change().Unconfirmed = new(true)
		m.unconfirmed.Set(i.reservation(), true)
	}
	i.noteStop()
	few := i.change()
	few.Suspended, few.Killing, few.Health, few.Readiness = new(true), nil, nil, nil
	m.keepInstance(i)
	m.markDirty(a.id())
	return true
}

// awaitsVolumes reports whether an instance has no task or an unreachable one. The next task starts when its volumes
// are offered, which shows that they are not in use, even if the agent has a new ID.
func (i *instance) awaitsVolumes() bool {
	return i.record.GetSuspended() || len(i.volumes()) > 0 && i.state == mesos.TaskState_TASK_UNREACHABLE
}

// awaiting returns the number of instances that wait for their volumes to be offered. New instances are created only if
// there are not enough of these.
func (a *app) awaiting() int {
	n := 0
	for _, i := range a.instances {
		if i.awaitsVolumes() {
			n++
		}
	}
	return n
}

// Resources reserved for a deleted instance are not offered to other roles. The framework therefore stays subscribed
// with this role, and requests offers, until it has unreserved them.

const (
	// releaseTimeout limits this wait, since an agent may be disconnected for days.
	releaseTimeout = 7 * 24 * time.Hour
	// echo is how long a reservation may still be offered after its end, because the master hasn't received the change
	// yet.
	echo = time.Minute
	// refuseIdly is how long offers are declined if they are only needed to find such a reservation. The reserved
	// resources are offered nevertheless.
	refuseIdly = time.Hour
)

// releaseLater schedules the release of the resources of an instance. If it has only lost its host, its volumes are kept.
func (m *Marathon) releaseLater(s *framework.Session, i *instance) {
	isLost := i.state == mesos.TaskState_TASK_GONE_BY_OPERATOR || i.state == mesos.TaskState_TASK_UNREACHABLE
	if len(i.volumes()) == 0 || isLost && !i.app.record.GetDeleted() && !i.record.GetWiped() {
		return
	}
	id := i.reservation()
	m.releases[id] = &pb.ReleaseRecord{
		InstanceId: &id, AgentId: i.agent.id.Value, Host: values.TextOf(i.agent.Host), Role: values.TextOf(i.made.role), Since: new(timestamp(s)),
	}
	m.journal.Keep(keyRelease+id, m.releases[id])
	m.releaseSoon(s, id)
	m.volumes.Refresh() // Its agent may not be offered.
}

func (m *Marathon) releaseSoon(s *framework.Session, instance string) {
	release := m.releases[instance]
	r := m.role(release.GetRole())
	r.releases++
	r.more = true
	m.forgetReleaseIn(s, instance, remaining(s, releaseTimeout, parseMoment(release.GetSince())))
}

func (m *Marathon) forgetReleaseIn(s *framework.Session, instance string, patience time.Duration) {
	s.Cancel(m.releasing.Get(instance))
	m.releasing.Set(instance, s.After(patience, &pb.ReleaseDue{InstanceId: instance}))
}

// confirmRelease waits until the master has received the end of a reservation. Otherwise it would be offered again, to
// a role that still exists.
func (m *Marathon) confirmRelease(s *framework.Session, instance string) {
	if m.releases[instance] != nil {
		m.forgetReleaseIn(s, instance, echo)
	}
}

// released removes the record of an instance's reservation: it has ended, or its agent will not return.
func (m *Marathon) released(instance string) {
	m.releasing.Delete(instance)
	if release := m.releases[instance]; release != nil {
		m.role(release.GetRole()).releases--
		m.rolesChanged = true
		delete(m.releases, instance)
		m.journal.Forget(keyRelease + instance)
		m.volumes.Refresh() // If its volumes still exist, they are orphaned now.
	}
}
