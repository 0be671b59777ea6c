package marathon

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
)

// An instance with persistent volumes exists longer than its tasks. Its resources are reserved with a label that
// identifies it, and are offered again when a task has ended. The next task is then launched there. Reservations
// without an instance are removed as soon as they are offered. Their volumes are destroyed only if a request has ended the
// instance; see orphanedvolume.go.

// ownerOf returns the framework and the instance for which a resource is reserved; empty if there is none.
func ownerOf(r *resources.Resource) (framework, instance string) {
	for _, reservation := range r.Reservations() {
		for _, label := range reservation.GetLabels().GetLabels() {
			switch label.GetKey() {
			case volumes.LabelFramework:
				framework = label.GetValue()
			case volumes.LabelInstance:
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
	return instance == "" && r.Disk() == nil && !namedvolume.Reserved(r)
}

// instanceOn returns the instance with an ID, unless its volumes on an agent are copies; nil otherwise. Volumes without a name have
// no record that could tell a clone from a disk that has moved, so the agent must have the instance's agent ID or host name. A pod
// follows its volumes anywhere, because no request could give them back to it.
func (m *Marathon) instanceOn(id, agentID, host string) *instance {
	if i := m.instances[id]; i != nil && (i.agent.id.GetValue() == agentID || i.agent.host == host || isPod(i.app.current())) {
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
		Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: textOf(i.made.role),
		Labels: labels(map[string]string{volumes.LabelFramework: s.FrameworkID().GetValue(), volumes.LabelInstance: i.reservation()}),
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
	i := m.newInstance(s, a.queue, offer, found.ports, suffix)
	for n, volume := range persistentVolumes(a.current()) {
		uuid := s.NewID()
		id := flatID(a.id()) + "#" + sandboxPath(volume.GetContainerPath(), n) + "#" + uuid
		i.changeTask().LocalVolumes = append(i.volumes(), &pb.LocalVolume{
			ContainerPath: volume.ContainerPath, PersistenceId: &id, RunSpecId: new(a.id()), Uuid: &uuid,
		})
	}
	operations, task := m.createVolumes(s, i, found.taken, found.disks)
	operations = append(operations, m.operationFor(s, a, i, offer, task, found.ports, 1))
	m.add(a, i)
	m.keepInstance(i)
	return operations
}

// flatID converts the ID of an app or volume to a file name.
func flatID(id string) string { return strings.Join(segments(id), "_") }

// unflatten is the inverse of flatID for apps.
func unflatten(flat string) string { return "/" + strings.ReplaceAll(flat, "_", "/") }

// sandboxPath returns the place of an instance's nth volume in the sandbox. mountVolumes adds an absolute path.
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
		volume := m.asVolume(plain, local.GetPersistenceId(), sandboxPath(local.GetContainerPath(), n))
		volumes = append(volumes, volume)
		result = result.Subtract(plain).Add(resources.New(volume))
	}
	return []*mesos.Offer_Operation{reserve(reserved), create(volumes...)}, result
}

// asVolume describes a persistent volume on a reserved disk.
func (m *Marathon) asVolume(disk resources.Resources, id, containerPath string) *mesos.Resource {
	volume := proto.CloneOf(disk.Protos()[0])
	if volume.Disk == nil {
		volume.Disk = &mesos.Resource_DiskInfo{}
	}
	volume.Disk.Persistence = &mesos.Resource_DiskInfo_Persistence{Id: &id, Principal: textOf(m.config.Principal)}
	volume.Disk.Volume = &mesos.Volume{Mode: mesos.Volume_RW.Enum(), ContainerPath: &containerPath}
	return volume
}

func create(volumes ...*mesos.Resource) *mesos.Offer_Operation {
	return &mesos.Offer_Operation{Type: mesos.Offer_Operation_CREATE.Enum(), Create: &mesos.Offer_Operation_Create{Volumes: volumes}}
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
	return launchOperation(m.taskOf(a.queue, i, offer, taken, ports))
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
			_, its := ownerOf(r)
			return its == owner
		})
		i := m.instanceOn(owner, offer.GetAgentId().GetValue(), offer.GetHostname())
		if i == nil {
			if !m.isReleasedOn(owner, offer.GetAgentId().GetValue(), offer.GetHostname()) {
				reserved = reserved.Subtract(reserved.Filter(resources.PersistentVolumes))
			}
			if !reserved.IsEmpty() {
				operations = append(operations, release(reserved)...)
			}
			// The volumes of a pod are offered last, after its executor has ended.
			if !reserved.Filter(resources.PersistentVolumes).IsEmpty() {
				m.confirmRelease(s, owner)
			}
			continue
		}
		if a := i.app; i.awaitsVolumes() && a.queue.ready() && slices.Contains(a.dueInstances(), i) {
			more, left, why := m.relaunch(s, i, offer, reserved, room)
			a.queue.offers.count(s, offer, why)
			operations, room = append(operations, more...), left
		}
	}
	return operations, room
}

// relaunch launches the next task of an instance on its reservation, and adjusts the reservation to the app's current
// definition. It returns what remains of room, or the reason why the task has to wait.
func (m *Marathon) relaunch(s *framework.Session, i *instance, offer *mesos.Offer, reserved, room resources.Resources) ([]*mesos.Offer_Operation, resources.Resources, reason) {
	a := i.app
	recreate := i.record.GetUnconfirmed() && reserved.IsEmpty()
	operations, reserved := m.repeatCreation(s, i, reserved)
	switch {
	case m.isOutdated(s, a.queue, offer):
		return nil, room, outdatedAgent
	case m.isHeld(a.current()), m.laterVolume(a.id()) != nil, !recreate && !m.complete(a, i, reserved):
		return nil, room, noReservation
	}
	need, unreserved := resources.New(m.config.needs(a.current())...), room.Filter(resources.Unreserved)
	var missing, surplus resources.Resources
	switch {
	case recreate:
		missing = need
	case !isPod(a.current()):
		missing, surplus = adjustment(need, reserved)
	}
	if why := lacking(missing, unreserved); why != suits {
		return nil, room, why
	}
	available := room
	if recreate {
		available = unreserved
	}
	named := namedPorts(a.current(), offer)
	ports, more, enough := m.relaunchPorts(i, reserved, available, named)
	if !enough || m.lacksPorts(s, a.queue, offer, named) {
		return nil, room, insufficientPorts
	}
	left, taken := room.Subtract(more).Subtract(missing), reserved.Subtract(surplus)
	if recreate {
		others := resources.New(offer.GetResources()...).Unallocate().Filter(func(r *resources.Resource) bool { return r.Disk() != nil })
		disks, enough := disksFor(a.current(), left.Add(others))
		if !enough {
			return nil, room, insufficientDisk
		}
		operations, taken = m.createVolumes(s, i, missing.Add(more), disks)
		left = left.Subtract(resources.New(disks...))
	} else {
		for _, added := range []resources.Resources{more, missing} {
			// Reservations made by an operator are not changed.
			if kept, err := added.PushReservation(m.reservationFor(s, i)); err == nil && !added.IsEmpty() {
				operations, added = append(operations, reserve(kept)), kept
			}
			taken = taken.Add(added)
		}
		if !surplus.IsEmpty() {
			operations = append(operations, release(surplus)...)
		}
	}
	a.queue.missing--
	m.queued.Set(a.id(), true)
	return append(operations, m.resume(s, a, i, offer, taken, ports)), left, suits
}

// repeatCreation creates the volumes of an unconfirmed instance whose agent has stored only its reservation. It returns the
// operation, if one is needed, and the resulting resources.
func (m *Marathon) repeatCreation(s *framework.Session, i *instance, reserved resources.Resources) ([]*mesos.Offer_Operation, resources.Resources) {
	definition := i.app.current()
	// Without space for the volumes, the offer lacks them only because a pod's executor hasn't ended yet.
	if !i.record.GetUnconfirmed() || reserved.Any(resources.PersistentVolumes) || reserved.Disk() <= resources.New(m.config.needs(definition)...).Disk() {
		return nil, reserved
	}
	if disks, enough := disksFor(definition, reserved.ToUnreserved()); enough {
		operations, _ := m.createVolumes(s, i, resources.Resources{}, disks)
		creation := operations[1]
		if created, err := reserved.Apply(creation); err == nil {
			return []*mesos.Offer_Operation{creation}, created
		}
	}
	return nil, reserved
}

// adjustment compares the CPUs and memory that an instance needs with those that are reserved for it. It returns the
// unreserved resources to add, and the reserved ones that it doesn't need.
func adjustment(need, reserved resources.Resources) (missing, surplus resources.Resources) {
	for _, one := range []struct {
		name       string
		difference resources.Milli
	}{{"cpus", need.CPUs() - reserved.CPUs()}, {"mem", need.Mem() - reserved.Mem()}} {
		if one.difference > 0 {
			missing = missing.Add(resources.New(scalar(one.name, one.difference.Float())))
		} else if found, enough := reserved.Find(resources.New(scalar(one.name, -one.difference.Float()))); enough {
			surplus = surplus.Add(found)
		}
	}
	return missing, surplus
}

// lacking returns the first of the wanted amounts that room doesn't contain.
func lacking(wanted, room resources.Resources) reason {
	switch {
	case wanted.CPUs() > room.CPUs():
		return insufficientCpus
	case wanted.Mem() > room.Mem():
		return insufficientMemory
	case wanted.Disk() > room.Disk():
		return insufficientDisk
	case wanted.GPUs() > room.GPUs():
		return insufficientGpus
	}
	return suits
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
	again := m.instanceOf(s, a.queue, offer, ports, next)
	again.changeTask().LocalVolumes, again.record.Reservation = i.volumes(), textOf(i.record.GetReservation())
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
	launch := m.operationFor(s, a, i, offer, taken, ports, last+1)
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

// persistentVolumes returns the volumes that each instance of an app has for itself.
func persistentVolumes(a *pb.App) []*pb.Volume {
	return slices.DeleteFunc(slices.Clone(a.GetContainer().GetVolumes()), func(v *pb.Volume) bool { return !isUnnamed(v) })
}

// disksFor finds a disk for each persistent volume of an instance.
func disksFor(a *pb.App, all resources.Resources) ([]*mesos.Resource, bool) {
	var disks []*mesos.Resource
	for _, volume := range persistentVolumes(a) {
		disk := diskFor(volume.Persistent, all)
		if disk == nil {
			return nil, false
		}
		disks = append(disks, disk)
		all = all.Subtract(resources.New(disk))
	}
	return disks, true
}

// diskFor returns an unreserved disk for a volume; nil if there is none. Disks of type mount are always used as a whole.
func diskFor(wanted *pb.PersistentVolume, all resources.Resources) *mesos.Resource {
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
	if wanted.GetType() != diskMount {
		disk.Scalar = &mesos.Value_Scalar{Value: new(float64(wanted.GetSize()))}
	}
	return disk
}

func suitsVolume(wanted *pb.PersistentVolume, disk *mesos.Resource) bool {
	source, size := disk.GetDisk().GetSource(), disk.GetScalar().GetValue()
	kind, root := diskRoot, ""
	switch source.GetType() {
	case mesos.Resource_DiskInfo_Source_PATH:
		kind, root = diskPath, source.GetPath().GetRoot()
	case mesos.Resource_DiskInfo_Source_MOUNT:
		kind, root = diskMount, source.GetMount().GetRoot()
	}
	if kind != wanted.GetType() || size < float64(wanted.GetSize()) || wanted.MaxSize != nil && size > float64(wanted.GetMaxSize()) ||
		wanted.GetProfileName() != source.GetProfile() {
		return false
	}
	for _, texts := range wanted.GetConstraints() {
		list := textsOf(texts)
		pattern, err := regexp.Compile("^(?:" + list[2] + ")$")
		if err != nil || pattern.MatchString(root) != (list[1] == "LIKE") {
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

// releaseLater schedules the release of the resources of an instance. If it has only lost its host, its volumes are kept.
func (m *Marathon) releaseLater(s *framework.Session, i *instance) {
	isLost := i.state == mesos.TaskState_TASK_GONE_BY_OPERATOR || i.state == mesos.TaskState_TASK_UNREACHABLE
	if len(i.volumes()) == 0 || isLost && !i.app.record.GetDeleted() && !i.record.GetWiped() {
		return
	}
	id := i.reservation()
	m.releases[id] = &pb.ReleaseRecord{
		InstanceId: &id, AgentId: i.agent.id.Value, Host: textOf(i.agent.host), Role: textOf(i.made.role), Since: new(timestamp(s)),
	}
	m.journal.Keep(keyRelease+id, m.releases[id])
	m.releaseSoon(s, id)
	m.volumes.link.Refresh() // Its agent may not be offered.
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
		m.volumes.link.Refresh() // If its volumes still exist, they are orphaned now.
	}
}
