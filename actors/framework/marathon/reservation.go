package marathon

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// An instance with persistent volumes exists longer than its tasks. Its resources are reserved with a label that
// identifies it, and are offered again when a task has ended. The next task is then launched there. Reservations
// without an instance are removed as soon as they are offered.

// The labels of reservations, as in Marathon.
const (
	labelFramework = "marathon_framework_id"
	labelInstance  = "marathon_task_id"
)

// ownerOf returns the framework and the instance for which a resource is reserved; empty if there is none.
func ownerOf(r *resources.Resource) (framework, instance string) {
	for _, reservation := range r.Reservations() {
		for _, label := range reservation.GetLabels().GetLabels() {
			switch label.GetKey() {
			case labelFramework:
				framework = label.GetValue()
			case labelInstance:
				instance = label.GetValue()
			}
		}
	}
	return framework, instance
}

// ownsReservation reports whether a reservation belongs to an instance of this framework. Known reservations may have
// an earlier framework ID.
func (m *Marathon) ownsReservation(s *framework.Session, framework, instance string) bool {
	return instance != "" && (framework == s.FrameworkID().GetValue() || m.instances[instance] != nil || m.releases[instance] != nil)
}

// free reports whether a resource is available to any instance.
func free(r *resources.Resource) bool {
	_, instance := ownerOf(r)
	return instance == "" && r.Disk() == nil
}

// reservation returns the instance ID in the label of its reservations.
func (i *instance) reservation() string { return cmp.Or(i.record.GetReservation(), i.id()) }

// reservationFor returns the reservation for an instance's resources.
func (m *Marathon) reservationFor(s *framework.Session, i *instance) *mesos.Resource_ReservationInfo {
	info := &mesos.Resource_ReservationInfo{
		Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: textOf(i.made.role),
		Labels: labels(map[string]string{labelFramework: s.FrameworkID().GetValue(), labelInstance: i.reservation()}),
	}
	if m.config.Principal != "" {
		info.Principal = &m.config.Principal
	}
	return info
}

// launchResident reserves the resources of a new instance, creates its volumes, and launches its first task.
func (m *Marathon) launchResident(s *framework.Session, a *app, offer *mesos.Offer, found share) []*mesos.Offer_Operation {
	suffix := taskSuffix
	if isPod(a.current()) {
		suffix = ""
	}
	i := m.newInstance(s, a, offer, found.ports, suffix)
	for _, volume := range persistentVolumes(a.current()) {
		uuid := s.NewID()
		id := strings.TrimPrefix(strings.ReplaceAll(a.id(), "/", "_"), "_") + "#" + volume.GetContainerPath() + "#" + uuid
		i.changeTask().LocalVolumes = append(i.volumes(), &pb.LocalVolume{
			ContainerPath: volume.ContainerPath, PersistenceId: &id, RunSpecId: new(a.id()), Uuid: &uuid,
		})
	}
	reservation := m.reservationFor(s, i)
	reserved, err := found.taken.Add(resources.New(found.disks...)).PushReservation(reservation)
	if err != nil { // Only unreserved resources were used.
		s.Log().Error().Err(err).Msg("can't reserve resources for an instance")
		return nil
	}
	var volumes []*mesos.Resource
	task := reserved
	for n, disk := range found.disks {
		plain, _ := resources.New(disk).PushReservation(reservation)
		volume := proto.CloneOf(plain.Protos()[0])
		if volume.Disk == nil {
			volume.Disk = &mesos.Resource_DiskInfo{}
		}
		local := i.volumes()[n]
		volume.Disk.Persistence = &mesos.Resource_DiskInfo_Persistence{Id: local.PersistenceId, Principal: reservation.Principal}
		volume.Disk.Volume = &mesos.Volume{Mode: mesos.Volume_RW.Enum(), ContainerPath: local.ContainerPath}
		volumes = append(volumes, volume)
		task = task.Subtract(plain).Add(resources.New(volume))
	}
	launch := m.operationFor(s, a, i, offer, task, found.ports, 1)
	m.add(a, i)
	m.keepInstance(i)
	return []*mesos.Offer_Operation{
		reserve(reserved),
		{Type: mesos.Offer_Operation_CREATE.Enum(), Create: &mesos.Offer_Operation_Create{Volumes: volumes}},
		launch,
	}
}

func reserve(what resources.Resources) *mesos.Offer_Operation {
	return &mesos.Offer_Operation{Type: mesos.Offer_Operation_RESERVE.Enum(), Reserve: &mesos.Offer_Operation_Reserve{Resources: what.Protos()}}
}

// operationFor returns the launch operation for the nth task of an instance with persistent volumes.
func (m *Marathon) operationFor(
	s *framework.Session, a *app, i *instance, offer *mesos.Offer, taken resources.Resources, ports []int32, n int,
) *mesos.Offer_Operation {
	if isPod(a.current()) {
		return m.groupOf(s, a, i, offer, taken, ports, n)
	}
	return launchOperation(m.taskOf(a, i, offer, taken, ports))
}

func launchOperation(tasks ...*mesos.TaskInfo) *mesos.Offer_Operation {
	return &mesos.Offer_Operation{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: tasks}}
}

// useReservations launches the next tasks of instances whose reservations are in the offer, and removes reservations
// without an instance. It returns the resources that remain available for others.
func (m *Marathon) useReservations(s *framework.Session, offer *mesos.Offer, all, room resources.Resources) ([]*mesos.Offer_Operation, resources.Resources) {
	var owners []string
	for r := range all.All() {
		if framework, owner := ownerOf(r); m.ownsReservation(s, framework, owner) && !slices.Contains(owners, owner) {
			owners = append(owners, owner)
		}
	}
	var operations []*mesos.Offer_Operation
	for _, owner := range owners {
		reserved := all.Filter(func(r *resources.Resource) bool {
			_, its := ownerOf(r)
			return its == owner
		})
		i := m.instances[owner]
		if i == nil {
			operations = append(operations, release(reserved)...)
			// The volumes of a pod are offered last, after its executor has ended.
			if !reserved.Filter(resources.PersistentVolumes).IsEmpty() {
				m.confirmRelease(s, owner)
			}
			continue
		}
		a := i.app
		if !i.awaitsVolumes() || !a.queue.ready() {
			continue
		}
		if m.isOutdated(s, a, offer) {
			a.queue.offers.count(s, offer, outdatedAgent)
			continue
		}
		if !m.complete(a, i, reserved) {
			a.queue.offers.count(s, offer, noReservation)
			continue
		}
		ports, more, enough := m.relaunchPorts(i, reserved, room)
		if !enough {
			a.queue.offers.count(s, offer, insufficientPorts)
			continue
		}
		a.queue.offers.count(s, offer, suits)
		a.queue.missing--
		m.queued.Set(a.id(), true)
		room = room.Subtract(more)
		if !more.IsEmpty() {
			// Reservations made by an operator are not changed.
			if kept, err := more.PushReservation(m.reservationFor(s, i)); err == nil {
				operations, more = append(operations, reserve(kept)), kept
			}
		}
		operations = append(operations, m.resume(s, a, i, offer, reserved.Add(more), ports))
	}
	return operations, room
}

// complete reports whether an offer contains everything that is reserved for an instance. The resources of a pod's
// tasks are offered before those of its executor.
func (m *Marathon) complete(a *app, i *instance, reserved resources.Resources) bool {
	volumes := reserved.Filter(resources.PersistentVolumes)
	if len(volumes.Protos()) < len(i.volumes()) {
		return false
	}
	_, enough := reserved.Subtract(volumes).Find(resources.New(m.config.needs(a.current())...))
	return enough || !isPod(a.current())
}

// resume launches the next task of an instance. The task ID contains its number.
func (m *Marathon) resume(
	s *framework.Session, a *app, i *instance, offer *mesos.Offer, taken resources.Resources, ports []int32,
) *mesos.Offer_Operation {
	if !i.record.GetSuspended() {
		i.forgetTasks(s)
	}
	id, last := i.id(), i.number()
	next := id
	if !isPod(a.current()) {
		next += taskOfApp + strconv.Itoa(last+1)
	}
	m.unregister(i)
	m.journal.Forget(keyInstance + i.taskID)
	again := m.instanceOf(s, a, offer, ports, next)
	again.changeTask().LocalVolumes, again.record.Reservation = i.volumes(), textOf(i.record.GetReservation())
	if again.made.role != i.made.role { // The volumes are reserved for that role.
		made := *again.made
		made.role, again.made = i.made.role, &made
	}
	again.reach, again.removal = i.reach, i.removal
	*i = *again
	launch := m.operationFor(s, a, i, offer, taken, ports, last+1)
	m.register(i)
	m.keepInstance(i)
	return launch
}

// suspend keeps an instance with volumes after its task has ended. It returns false if the instance has no volumes any
// more, or may have none because the offer for its first task was possibly no longer valid. TASK_GONE only means that the
// agent doesn't know the task, for example because its launch was lost. The agent still has the volumes.
func (m *Marathon) suspend(a *app, i *instance, status *mesos.TaskStatus) bool {
	first := strings.HasSuffix(i.taskIDs()[0], ".1") && i.started == 0
	gone := status.GetState() == mesos.TaskState_TASK_GONE_BY_OPERATOR
	if len(i.volumes()) == 0 || first || gone || a.record.GetDeleted() || i.record.GetWiped() {
		return false
	}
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

func persistentVolumes(a *pb.App) []*pb.Volume {
	return slices.DeleteFunc(slices.Clone(a.GetContainer().GetVolumes()), func(v *pb.Volume) bool { return v.Persistent == nil })
}

// disksFor finds a disk for each persistent volume. Disks of type mount are always used as a whole.
func disksFor(a *pb.App, all resources.Resources) ([]*mesos.Resource, bool) {
	var disks []*mesos.Resource
	for _, volume := range persistentVolumes(a) {
		candidates := all.Filter(func(r *resources.Resource) bool { return r.Name() == "disk" && resources.Unreserved(r) }).Protos()
		// Prefer small disks, so that large ones remain available.
		slices.SortStableFunc(candidates, func(a, b *mesos.Resource) int {
			return cmp.Compare(a.GetScalar().GetValue(), b.GetScalar().GetValue())
		})
		at := slices.IndexFunc(candidates, func(disk *mesos.Resource) bool { return suitsVolume(volume.Persistent, disk) })
		if at < 0 {
			return nil, false
		}
		disk := proto.CloneOf(candidates[at])
		if volume.Persistent.GetType() != "mount" {
			disk.Scalar = &mesos.Value_Scalar{Value: new(float64(volume.Persistent.GetSize()))}
		}
		disks = append(disks, disk)
		all = all.Subtract(resources.New(disk))
	}
	return disks, true
}

func suitsVolume(wanted *pb.PersistentVolume, disk *mesos.Resource) bool {
	source, size := disk.GetDisk().GetSource(), disk.GetScalar().GetValue()
	kind, path := "root", ""
	switch source.GetType() {
	case mesos.Resource_DiskInfo_Source_PATH:
		kind, path = "path", source.GetPath().GetRoot()
	case mesos.Resource_DiskInfo_Source_MOUNT:
		kind, path = "mount", source.GetMount().GetRoot()
	}
	if kind != wanted.GetType() || size < float64(wanted.GetSize()) || wanted.MaxSize != nil && size > float64(wanted.GetMaxSize()) ||
		wanted.GetProfileName() != source.GetProfile() {
		return false
	}
	for _, texts := range wanted.GetConstraints() {
		list := textsOf(texts)
		pattern, err := regexp.Compile("^(?:" + list[2] + ")$")
		if err != nil || pattern.MatchString(path) != (list[1] == "LIKE") {
			return false
		}
	}
	return true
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

// release destroys the volumes among reserved resources, and unreserves them.
func release(reserved resources.Resources) []*mesos.Offer_Operation {
	var operations []*mesos.Offer_Operation
	if volumes := reserved.Filter(resources.PersistentVolumes); !volumes.IsEmpty() {
		destroy := &mesos.Offer_Operation{
			Type: mesos.Offer_Operation_DESTROY.Enum(), Destroy: &mesos.Offer_Operation_Destroy{Volumes: volumes.Protos()},
		}
		left, err := reserved.Apply(destroy)
		if err != nil {
			return nil
		}
		operations, reserved = append(operations, destroy), left
	}
	return append(operations, &mesos.Offer_Operation{
		Type: mesos.Offer_Operation_UNRESERVE.Enum(), Unreserve: &mesos.Offer_Operation_Unreserve{Resources: reserved.Protos()},
	})
}

// releaseLater schedules the release of the resources of an instance.
func (m *Marathon) releaseLater(s *framework.Session, i *instance) {
	if len(i.volumes()) == 0 {
		return
	}
	id := i.reservation()
	m.releases[id] = &pb.ReleaseRecord{InstanceId: &id, AgentId: i.agent.id.Value, Role: textOf(i.made.role), Since: new(timestamp(s))}
	m.journal.Keep(keyRelease+id, m.releases[id])
	m.releaseSoon(s, id)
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
	}
}
