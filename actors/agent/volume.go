package agent

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// The agent keeps the records of its named volumes, and starts tasks only on those that the records allow. Package volumes
// describes the rules.

// volumeInterval is the time between two reads of the records. The counters of volumes in use grow at the same rate.
const volumeInterval = 2 * time.Second

// namedVolumes is the state of the records.
type namedVolumes struct {
	// byID contains the named volumes in the agent's resources.
	byID ordered.Map[string, *namedVolume]
	// found is the result of the last read; replaced, never modified.
	found []*wire.FoundVolume
	// hostnames is also from that read.
	hostnames []*local.KeptHostname
	// clusterID is that of the last master that had one.
	clusterID string
	// reported: the master accepts reports.
	reported bool
	// unread: the first read is in progress. syncing: any read is. again: another one must follow it.
	unread, syncing, again bool
	timer                  actors.Timer
	// copies contains the notices about tasks that run the same database on one volume. The list is replaced, never modified.
	copies []*trouble.Trouble
	// examining is the ID of the volume whose last write is being searched; empty if there is none.
	examining string
}

type namedVolume struct {
	label namedvolume.Label
	// isNew: this life of the agent has created it, and it has no record yet.
	isNew bool
	// change is the framework's pending request; nil if there is none.
	change *wire.RecordChange
	// period is the ID of this life's period of use, and counter the value that it has last written.
	period  string
	counter uint64
	// writer is the last mount with a version that this life has started.
	writer namedvolume.Mount
	// held: a task used it at the last timer. active: that task is known to have run in this life. due: the counter must grow.
	held, active, due bool
	// examined is the record's counter at the last search of the files, and lastWrite is the time that the search has found; see
	// lastwrite.go.
	examined  uint64
	lastWrite int64
	// transfer is the current pass of the volume's move, and progress is the state of that pass. Both are nil unless the volume is being
	// moved.
	transfer *wire.VolumeTransfer
	progress *wire.TransferStatus
}

// adoptVolumes adds volumes that are on the disk, although the checkpoint lacks them.
func (a *Agent) adoptVolumes(ctx actors.Context, unknown []*mesos.Resource) {
	for _, r := range unknown {
		id := r.GetDisk().GetPersistence().GetId()
		total, err := a.total.ApplyCheckpointed(resources.New(r))
		if err != nil {
			ctx.Log().Error().Err(err).Str("volume", id).Msg("can't use a volume that is on the disk; give the agent more disk space in --resources")
			continue
		}
		ctx.Log().Info().Str("volume", id).Msg("found a volume that the checkpoint lacks")
		a.total = total
		a.storeResources(ctx, logOnly{})
	}
}

// indexVolumes updates the list of named volumes after a change of the resources. created means that added ones are new.
func (a *Agent) indexVolumes(ctx actors.Context, created bool) {
	var next ordered.Map[string, *namedVolume]
	for r := range a.total.Filter(resources.PersistentVolumes).All() {
		if label, ok := namedvolume.LabelOf(r); ok {
			v := a.volumes.byID.Get(r.PersistenceID())
			if v == nil {
				v = &namedVolume{label: label, isNew: created}
			}
			next.Set(r.PersistenceID(), v)
		}
	}
	for id, v := range a.volumes.byID.All() {
		if v.transfer != nil && !next.Has(id) {
			ctx.Send(a.checkpoint, &wire.TransferVolume{Volume: id})
		}
	}
	a.volumes.byID = next
	a.syncVolumes(ctx)
}

// syncVolumes writes the records that must change, and reads all.
func (a *Agent) syncVolumes(ctx actors.Context) {
	vs := &a.volumes
	if vs.again = vs.syncing; vs.syncing || vs.byID.Len()+len(vs.found) == 0 {
		return
	}
	request := &local.SyncDiskRecords{}
	for _, found := range vs.found {
		v := vs.byID.Get(found.Id)
		next := vs.nextRecord(found)
		if next != nil && v.due {
			if v.period == "" || v.counter-next.Counter > 1 { // It is another disk. After a failed write, the difference is 1.
				v.period = ctx.NewID()
			}
			next = volumes.Count(next, v.period, ctx.Now())
			v.counter, v.due = next.Counter, false
			if v.writer.Version != "" {
				next.Writer, next.WriterVersion, next.WriterLayout = v.writer.Exclusive, v.writer.Version, v.writer.Layout
			}
		}
		if next != nil && !volumes.Equal(next, found.Record) {
			request.Changes = append(request.Changes, &wire.RecordChange{Expected: found.Record, Record: next})
		}
		if v != nil {
			v.change = nil
		}
	}
	vs.syncing = true
	ctx.Send(a.checkpoint, request)
}

// nextRecord returns the record that a volume should have, apart from its counter; nil if it can't have one.
func (vs *namedVolumes) nextRecord(found *wire.FoundVolume) *wire.DiskRecord {
	v, next := vs.byID.Get(found.Id), found.Record
	switch {
	case v == nil, next == nil && found.Error != "" && v.change == nil:
		return nil
	case v.change != nil && volumes.Equal(v.change.Expected, next):
		next = v.change.Record
	case next == nil && (v.isNew || found.HasFiles): // The files are from an earlier version.
		next = &wire.DiskRecord{Id: found.Id, Name: v.label.Name, Generation: v.label.Generation}
	case next == nil:
		return nil
	}
	next = volumes.Copy(next)
	next.Used = next.Used || found.HasFiles
	if v.hasUnwatchedWrite(found) {
		next.LastUse = v.lastWrite
	}
	if next.ClusterId == "" {
		next.ClusterId = vs.clusterID
	}
	return next
}

func (a *Agent) diskRecordsSynced(ctx actors.Context, msg *local.DiskRecordsSynced) {
	vs := &a.volumes
	read := vs.markPending(msg.Volumes)
	changed := !slices.EqualFunc(vs.found, read, func(a, b *wire.FoundVolume) bool {
		return a.Id == b.Id && a.HasFiles == b.HasFiles && a.Error == b.Error && a.RecordPending == b.RecordPending && volumes.Equal(a.Record, b.Record)
	})
	vs.found, vs.unread, vs.syncing = read, false, false
	if !slices.EqualFunc(vs.hostnames, msg.Hostnames, func(a, b *local.KeptHostname) bool { return proto.Equal(a, b) }) {
		vs.hostnames = msg.Hostnames
		a.renameMembers(ctx)
	}
	for _, found := range vs.found {
		if v := vs.byID.Get(found.Id); v != nil && found.Record != nil {
			v.isNew = false
		}
		next := vs.nextRecord(found)
		vs.again = vs.again || changed && next != nil && found.Error == "" && !volumes.Equal(next, found.Record)
	}
	if changed {
		a.stopReplacedTasks(ctx)
	}
	// A volume from an earlier version is reported with its first record, so that it doesn't appear to be missing.
	vs.unread = vs.again && slices.ContainsFunc(vs.found, func(found *wire.FoundVolume) bool { return found.Record == nil && found.HasFiles && found.Error == "" })
	if changed && !vs.unread {
		a.reportVolumes(ctx)
	}
	if vs.again {
		a.syncVolumes(ctx)
	}
	a.examineVolume(ctx)
	if vs.timer == 0 && vs.byID.Len()+len(vs.found) > 0 {
		vs.timer = ctx.After(volumeInterval, &local.SyncVolumesDue{})
	}
}

// keptHostname returns the host name that a volume has stored for an app; empty if there is none.
func (vs *namedVolumes) keptHostname(volumeID, app string) string {
	return ordered.First(vs.hostnames, func(kept *local.KeptHostname) bool { return kept.Volume == volumeID && kept.App == app }).GetHostname()
}

// syncVolumesDue makes the counters of volumes in use grow, and once more after their last task. A recovered task without a known
// process counts only from the second time on: on a copy of the disk, it ends immediately.
func (a *Agent) syncVolumesDue(ctx actors.Context) {
	a.volumes.timer = 0
	inUse := map[string]bool{}
	a.eachMount(func(_ *task, mount namedvolume.Mount) { inUse[mount.ID] = true })
	for id, v := range a.volumes.byID.All() {
		active := inUse[id] && (v.held || v.active)
		v.due, v.held, v.active = v.due || v.active || active, inUse[id] && a.phase != recovering, active
	}
	a.stopReplacedTasks(ctx)
	a.reviewCopies(ctx)
	a.syncVolumes(ctx)
}

// activeTasks returns the tasks that haven't ended.
func (a *Agent) activeTasks() iter.Seq[*task] {
	return func(yield func(*task) bool) {
		for e := range a.executors() {
			for _, t := range e.tasks.All() {
				if !t.terminal() && !yield(t) {
					return
				}
			}
		}
	}
}

// eachMount calls a function for the volumes of all tasks that haven't ended.
func (a *Agent) eachMount(visit func(*task, namedvolume.Mount)) {
	for t := range a.activeTasks() {
		for _, mount := range volumes.Mounts(t.state.GetContainer(), t.executor.info.GetContainer()) {
			visit(t, mount)
		}
	}
}

// needsVolume reports whether a task mounts a volume by its name, or holds it as a resource. As in Mesos, the removal of a framework
// releases its resources at once.
func (t *task) needsVolume(volume *mesos.Resource) bool {
	isMounted := slices.ContainsFunc(volumes.Mounts(t.state.GetContainer(), t.executor.info.GetContainer()), func(mount namedvolume.Mount) bool {
		return mount.ID == volume.GetDisk().GetPersistence().GetId()
	})
	held := resources.New(slices.Concat(t.state.GetResources(), t.executor.info.GetResources())...).Unallocate()
	return isMounted || !t.executor.framework.terminating && held.Contains(resources.New(volume))
}

// stopReplacedTasks kills the tasks whose writes would never be read, because their volume was replaced or is being moved.
func (a *Agent) stopReplacedTasks(ctx actors.Context) {
	isReplaced := func(found *wire.FoundVolume) bool {
		return found.GetRecord().GetState() == wire.DiskRecord_REPLACED || found.GetRecord().GetMovingTo() != ""
	}
	if a.phase == recovering || a.phase == terminating || !slices.ContainsFunc(a.volumes.found, isReplaced) {
		return
	}
	var replaced []*task
	a.eachMount(func(t *task, mount namedvolume.Mount) {
		found := volumes.Find(a.volumes.found, mount.ID)
		if isReplaced(found) && t.state.GetState() != mesos.TaskState_TASK_KILLING && t.executor.phase == executorRunning {
			if found.Record.MovingTo != "" {
				t.movedVolume = found.Record.Name
			}
			replaced = append(replaced, t)
		}
	})
	for _, t := range replaced {
		ctx.Log().Warn().Str("task", t.id()).Msg("killing a task whose volume was replaced")
		a.kill(ctx, t, nil)
	}
}

// explainMove adds the reason of a drain to the updates of a task that a move has killed. Both take the task off its agent, and its framework
// should start it again.
func (t *task) explainMove(status *mesos.TaskStatus) {
	if state := status.GetState(); t.movedVolume != "" && (state == mesos.TaskState_TASK_KILLING || state == mesos.TaskState_TASK_KILLED) {
		status.Reason, status.Message = mesos.TaskStatus_REASON_AGENT_DRAINING.Enum(), new("Stopped for the move of the volume "+t.movedVolume)
	}
}

// changeDiskRecords handles the decisions of a framework.
func (a *Agent) changeDiskRecords(ctx actors.Context, msg *wire.ChangeDiskRecords) {
	if !a.fromMaster(ctx, msg) {
		return
	}
	for _, change := range msg.Changes {
		if v := a.volumes.byID.Get(change.GetRecord().GetId()); v != nil {
			v.change = change
		}
	}
	a.syncVolumes(ctx)
}

// volumeReport returns the last read; nil if the agent has no named volumes.
func (a *Agent) volumeReport() *wire.UpdateVolumes {
	if len(a.volumes.found) == 0 {
		return nil
	}
	return &wire.UpdateVolumes{Volumes: a.volumes.withTransfers()}
}

func (a *Agent) reportVolumes(ctx actors.Context) {
	if a.phase == registered && a.volumes.reported {
		ctx.Send(a.registration.master, &wire.UpdateVolumes{Volumes: a.volumes.withTransfers()})
	}
}

func (as *assignment) mounts() []namedvolume.Mount {
	mounts := volumes.Mounts(as.executor.GetContainer())
	for _, t := range as.tasks {
		mounts = append(mounts, volumes.Mounts(t.GetContainer())...)
	}
	return mounts
}

// refuseVolumes returns why the named volumes of an assignment can't be used, or nil.
func (a *Agent) refuseVolumes(as *assignment) *outcome {
	mounts := as.mounts()
	if len(mounts) == 0 {
		return nil
	}
	for _, mount := range mounts {
		v := a.volumes.byID.Get(mount.ID)
		if v == nil { // It has no name, or its container will fail to start.
			continue
		}
		if why := volumes.RefusalOfMount(volumes.Find(a.volumes.found, mount.ID), a.volumes.clusterID, mount); why != "" {
			return &outcome{droppedState(as.framework), mesos.TaskStatus_REASON_RESOURCES_UNKNOWN, "Volume " + v.label.Name + " can't be used: " + why}
		}
	}
	return cmp.Or(a.refuseSecondWriter(as), a.refuseSecondCopy(as))
}

// useVolumes records the start of tasks, which may end before the next timer.
func (a *Agent) useVolumes(ctx actors.Context, as *assignment) {
	for _, mount := range as.mounts() {
		if v := a.volumes.byID.Get(mount.ID); v != nil {
			if v.due, v.active = true, true; mount.Version != "" {
				v.writer = mount
			}
			a.syncVolumes(ctx)
		}
	}
}

// resumeVolumes marks the volumes of recovered tasks as active if the tasks still have a process. Such a task may end before the next
// timer, and its writes must still be counted.
func (a *Agent) resumeVolumes() {
	a.eachMount(func(t *task, mount namedvolume.Mount) {
		if v := a.volumes.byID.Get(mount.ID); v != nil && t.executor.pid != 0 {
			v.active = true
		}
	})
}
