package agent

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// operation is a change of the agent's resources whose result is not acknowledged by the master.
type operation struct {
	state *mesos.Operation
	// outcome is the new state while it is being written to disk; otherwise nil.
	outcome  *mesos.Operation
	retry    actors.Timer
	interval time.Duration
}

func (o *operation) uuid() string { return string(o.state.GetUuid().GetValue()) }

func (o *operation) finished() bool {
	return o.state.GetLatestStatus().GetState() != mesos.OperationState_OPERATION_PENDING
}

// changesVolumes reports whether the operation creates or destroys a named volume.
func (o *operation) changesVolumes() bool {
	info := o.state.GetInfo()
	return resources.New(slices.Concat(info.GetCreate().GetVolumes(), info.GetDestroy().GetVolumes())...).Any(namedvolume.Reserved)
}

// applyOperation changes the agent's resources immediately, because tasks that use them may follow. It reports the
// result after both are on disk, so that a restarted agent can report it again.
func (a *Agent) applyOperation(ctx actors.Context, msg *wire.ApplyOperation) {
	uuid := msg.GetOperationUuid().GetValue()
	if !a.fromMaster(ctx, msg) || calls.ValidateUUID(uuid) != nil || a.operations.Has(string(uuid)) {
		return
	}
	o := &operation{state: &mesos.Operation{
		FrameworkId: msg.GetFrameworkId(), AgentId: a.info.GetId(), Info: msg.GetOperationInfo(),
		Uuid: &mesos.UUID{Value: uuid},
	}}
	o.state = a.operationState(o, &mesos.OperationStatus{State: mesos.OperationState_OPERATION_PENDING.Enum()})
	a.operations.Set(o.uuid(), o)
	a.operationChanged(o)
	outcome := &mesos.OperationStatus{
		State: mesos.OperationState_OPERATION_FINISHED.Enum(), Uuid: &mesos.UUID{Value: actors.NewUUID(ctx)}}
	total, err := a.totalAfter(resources.UnallocateOperation(msg.GetOperationInfo()))
	if err != nil {
		ctx.Log().Warn().Err(err).Msg("failed to apply an operation")
		message := err.Error()
		outcome.State, outcome.Message = mesos.OperationState_OPERATION_ERROR.Enum(), &message
	} else {
		a.total = total
		a.selfChanged()
		if o.changesVolumes() {
			a.indexVolumes(ctx, true)
		}
	}
	o.outcome = a.operationState(o, outcome)
	a.storeOperation(ctx, o, storeRetryMin)
}

// totalAfter returns the agent's resources after an operation. A volume is never created twice. A master that has missed
// its creation, because the agent re-registered at that moment, accepts another one, and no task could use both.
func (a *Agent) totalAfter(operation *mesos.Offer_Operation) (resources.Resources, error) {
	if volumes := resources.New(operation.GetCreate().GetVolumes()...); !volumes.IsEmpty() && a.total.Contains(volumes) {
		return a.total, nil
	}
	for _, volume := range operation.GetDestroy().GetVolumes() {
		for t := range a.activeTasks() { // The master may not account for all of them.
			if t.needsVolume(volume) {
				return a.total, fmt.Errorf("volume %s is mounted by the task %s", volume.GetDisk().GetPersistence().GetId(), t.id())
			}
		}
	}
	return a.total.Apply(operation)
}

// withoutRepeatedVolumes repairs a checkpoint in which a release up to 9d8de443 has created a volume twice. Both entries
// describe the same directory.
func withoutRepeatedVolumes(stored []*mesos.Resource) []*mesos.Resource {
	seen := map[string]*mesos.Resource{} // by the ID of the volume
	return slices.DeleteFunc(slices.Clone(stored), func(r *mesos.Resource) bool {
		id := r.GetDisk().GetPersistence().GetId()
		isRepeated := id != "" && proto.Equal(seen[id], r)
		seen[id] = r
		return isRepeated
	})
}

// repairResources rewrites a checkpoint in which a release up to 0.4.0 has stored all resources. The operations must have been restored.
func (a *Agent) repairResources(ctx actors.Context, stored []*mesos.Resource) {
	if all := resources.New(stored...); !all.Filter(resources.Checkpointed).Contains(all) {
		a.storeResources(ctx, logOnly{})
	}
}

// storeOperation reports the operation's result after it is on disk, until it is acknowledged. Every write contains all
// results, so a later one replaces a failed one.
func (a *Agent) storeOperation(ctx actors.Context, o *operation, backoff time.Duration) {
	a.storeResources(ctx, &operationWrite{o, backoff})
}

// operationWrite is a result that must not be reported yet.
type operationWrite struct {
	operation *operation
	backoff   time.Duration
}

func (w *operationWrite) stored(ctx actors.Context, a *Agent, answer *local.CheckpointStored) {
	if answer.GetError() != "" {
		a.retryStore(ctx, w.backoff, w)
		return
	}
	o := w.operation
	o.state, o.outcome = o.outcome, nil
	a.operationChanged(o)
	a.reportOperation(ctx, o, updateRetryMin)
	if o.changesVolumes() {
		a.syncVolumes(ctx)
	}
	a.drained(ctx)
}

func (w *operationWrite) again(ctx actors.Context, a *Agent) {
	a.storeOperation(ctx, w.operation, backoff.Next(w.backoff, storeRetryMin, storeRetryMax))
}

// resourceWrites combines writes of resources and operation results. Each write contains all of them, so requests that
// arrive during a write are combined in the next one. This matters because a call can have a thousand operations, and
// an agent thousands of resources.
type resourceWrites struct {
	underway int
	waiting  []write
}

// jointWrite is one write for several requests.
type jointWrite struct{ writes []write }

func (j *jointWrite) stored(ctx actors.Context, a *Agent, answer *local.CheckpointStored) {
	a.resourceWrites.underway--
	for _, w := range j.writes {
		w.stored(ctx, a, answer)
	}
}

// changesOperations reports whether the message causes only writes of resources. Then the write waits for further such
// messages.
func changesOperations(msg actors.Message) bool {
	switch msg.(type) {
	case *wire.ApplyOperation, *wire.AcknowledgeOperationStatus:
		return true
	}
	return false
}

// storeResources requests a write of the current resources.
func (a *Agent) storeResources(ctx actors.Context, w write) {
	a.resourceWrites.waiting = append(a.resourceWrites.waiting, w)
	if a.resourceWrites.underway == 0 {
		a.writeResources(ctx)
	}
}

// writeResources starts the requested write, if there is one. mesos-agent doesn't start if it finds other resources than reservations
// and volumes.
func (a *Agent) writeResources(ctx actors.Context) {
	if len(a.resourceWrites.waiting) == 0 {
		return
	}
	joint := &jointWrite{a.resourceWrites.waiting}
	a.resourceWrites.waiting = nil
	a.resourceWrites.underway++
	msg := &local.StoreResources{Resources: a.checkpointedResources().Protos(), Correlation: a.whenStored(joint)}
	for _, o := range a.operations.All() {
		if o.outcome != nil {
			msg.Operations = append(msg.Operations, o.outcome)
		} else {
			msg.Operations = append(msg.Operations, o.state)
		}
	}
	ctx.Send(a.checkpoint, msg)
}

// operationState returns the operation with a new status.
func (a *Agent) operationState(o *operation, status *mesos.OperationStatus) *mesos.Operation {
	status.OperationId = o.state.GetInfo().GetId()
	status.AgentId = a.info.GetId()
	state := proto.CloneOf(o.state)
	state.LatestStatus = status
	state.Statuses = append(state.Statuses, status)
	return state
}

func (a *Agent) reportOperation(ctx actors.Context, o *operation, interval time.Duration) {
	ctx.Cancel(o.retry)
	if a.phase == registered {
		a.sendOperation(ctx, o.state, o.state.GetLatestStatus())
	}
	o.interval = interval
	o.retry = ctx.After(interval, &local.OperationUpdateRetryDue{OperationUuid: o.state.GetUuid().GetValue()})
}

func (a *Agent) sendOperation(ctx actors.Context, state *mesos.Operation, status *mesos.OperationStatus) {
	ctx.Send(a.registration.master, &wire.UpdateOperationStatus{
		FrameworkId: state.GetFrameworkId(), AgentId: a.info.GetId(), Status: status,
		OperationUuid: &wire.UUID{Value: state.GetUuid().GetValue()},
	})
}

func (a *Agent) operationUpdateRetryDue(ctx actors.Context, msg *local.OperationUpdateRetryDue) {
	if o := a.operations.Get(string(msg.GetOperationUuid())); o != nil {
		a.reportOperation(ctx, o, backoff.Next(o.interval, updateRetryMin, updateRetryMax))
	}
}

func (a *Agent) acknowledgeOperationStatus(ctx actors.Context, msg *wire.AcknowledgeOperationStatus) {
	o := a.operations.Get(string(msg.GetOperationUuid().GetValue()))
	if !a.fromMaster(ctx, msg) || o == nil ||
		string(o.state.GetLatestStatus().GetUuid().GetValue()) != string(msg.GetStatusUuid().GetValue()) {
		return
	}
	ctx.Cancel(o.retry)
	a.operations.Delete(o.uuid())
	a.operationForgotten(o)
	// If this is lost, a restarted agent reports the result again.
	a.storeResources(ctx, logOnly{})
	a.drained(ctx)
}

// reconcileOperations reports the state of the requested operations. Operations that never arrived are reported as
// dropped.
func (a *Agent) reconcileOperations(ctx actors.Context, msg *wire.ReconcileOperations) {
	if !a.fromMaster(ctx, msg) {
		return
	}
	for _, asked := range msg.GetOperations() {
		o := a.findOperation(msg.GetFrameworkId(), asked)
		switch {
		case o != nil && msg.GetFrameworkId() != nil:
			status := proto.CloneOf(o.state.GetLatestStatus())
			status.Uuid = nil
			a.sendOperation(ctx, o.state, status)
		case o == nil && asked.GetOperationUuid() != nil && asked.GetResourceProviderId() == nil:
			a.sendOperation(ctx, &mesos.Operation{
				FrameworkId: msg.GetFrameworkId(), Uuid: &mesos.UUID{Value: asked.GetOperationUuid().GetValue()},
			}, &mesos.OperationStatus{
				OperationId: asked.GetOperationId(), State: mesos.OperationState_OPERATION_DROPPED.Enum(), AgentId: a.info.GetId(),
			})
		}
	}
}

func (a *Agent) findOperation(f *mesos.FrameworkID, asked *wire.ReconcileOperations_Operation) *operation {
	if asked.GetOperationUuid() != nil {
		return a.operations.Get(string(asked.GetOperationUuid().GetValue()))
	}
	for _, o := range a.operations.All() {
		if o.state.GetFrameworkId().GetValue() == f.GetValue() && asked.GetOperationId() != nil &&
			o.state.GetInfo().GetId().GetValue() == asked.GetOperationId().GetValue() {
			return o
		}
	}
	return nil
}
