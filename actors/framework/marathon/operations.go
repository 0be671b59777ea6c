package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
	"github.com/troupe-project/troupe/messages/rights"
)

// This file stores operations and carries out their steps, with the permissions of their senders. Package operation chooses the steps.

const (
	// operationRetention is how long clients can read the result of an operation.
	operationRetention = 10 * time.Minute
	// These limits apply to each top-level group, except for the admins of /. Ended operations are forgotten early to make room.
	maxOperations, maxOperationBytes = 500, 32 << 20
)

// operations contains the open operations in the order of their starts, and the recently ended ones in the order of their ends.
type operations struct {
	open, ended ordered.Map[string, *pb.Operation]
}

func (o *operations) get(id string) *pb.Operation { return cmp.Or(o.open.Get(id), o.ended.Get(id)) }

func (m *Marathon) startOperation(s *framework.Session, msg *pb.StartOperation) {
	if msg.DryRun {
		m.checkOperation(s, proto.CloneOf(msg))
		return
	}
	revised, op, refused := m.newOperation(s, msg)
	if refused == nil {
		op.Steps, refused = m.stepsOf(msg)
	}
	isDeletion := msg.Kind == pb.StartOperation_DELETE
	for earlier := range m.operations.open.Values() {
		if refused == nil && isDeletion && operation.RepeatsDeletion(earlier, op) {
			m.answerWithOperations(s, earlier)
			return
		}
	}
	endsAtOnce := (revised != nil || isDeletion) && len(op.GetParts())+len(op.GetSteps()) == 0
	if refused == nil && !endsAtOnce {
		refused = m.makeRoomFor(op)
	}
	if refused != nil {
		m.refuseChange(s, groupOf(msg.Changes), refused)
		return
	}
	op.Id = s.NewID()
	m.nameSteps(s, op)
	p := m.projectOf(op).With(revised, op.Id)
	m.next(s, op, p)
	if refused := operation.OnlyRefusal(op); refused != nil {
		m.refuseChange(s, groupOf(msg.Changes), refused)
		return
	}
	if msg.Deployment != "" {
		m.cancelOperationsOf(msg.Deployment)
	}
	for earlier := range m.operations.open.Values() {
		if operation.Supersede(earlier, op) {
			m.keepOperation(earlier)
		}
	}
	m.keepChange(op, p, operation.Changed{Operation: !endsAtOnce, Project: revised != nil})
	if isDeletion {
		m.forgetGroup(op.Request.Group)
	}
	m.answerWithOperations(s, op)
}

// checkOperation responds to a dry run, which has no consequences.
func (m *Marathon) checkOperation(s *framework.Session, msg *pb.StartOperation) {
	msg.Acceptance = nil
	if _, op, refused := m.newOperation(s, msg); refused != nil {
		s.Reply(refused)
	} else if msg.Kind == pb.StartOperation_ROLLBACK { // Its sender doesn't know what it changes.
		m.answerWithOperations(s, op)
	} else {
		s.Reply(&pb.OperationsFound{})
	}
}

// newOperation also returns the revisions that the request adds.
func (m *Marathon) newOperation(s *framework.Session, msg *pb.StartOperation) ([]*pb.Revision, *pb.Operation, *pb.Refused) {
	if msg.Revision != nil {
		return m.newRevision(s, msg)
	}
	if msg.Kind == pb.StartOperation_DELETE {
		var refused *pb.Refused
		if msg, refused = m.listDeleted(msg); refused != nil {
			return nil, nil, refused
		}
	}
	planned, refused := m.planOperation(s, msg)
	if refused = cmp.Or(refused, m.refuseMissingSecrets(msg)); refused != nil {
		return nil, nil, refused
	}
	op, refused := operation.New(msg, planned, appsView{m, s})
	if refused == nil && msg.Kind != pb.StartOperation_APPLY {
		if refused = m.refuseOperation(s, msg.Acceptance, op); msg.Kind == pb.StartOperation_ROLLBACK {
			targets, view := op.Parts[0].Targets, appsView{m, s}
			own := append(operation.Consequences(targets, view), operation.FailedVersions(targets, view)...)
			refused = refuseRollback(msg, refused, own)
		}
	}
	return nil, op, refused
}

// planOperation returns the effects of the changes of APPLY, or refuses them.
func (m *Marathon) planOperation(s *framework.Session, msg *pb.StartOperation) ([]*pb.PlannedChange, *pb.Refused) {
	if msg.Kind != pb.StartOperation_APPLY {
		return nil, nil
	}
	plan := &pb.AppsPlanned{}
	if len(msg.Changes) > 0 {
		trial := &pb.ChangeApps{DryRun: true, Images: msg.Settings.GetImages(), Remove: msg.Remove}
		for _, requested := range msg.Changes {
			trial.Changes = append(trial.Changes, proto.CloneOf(requested))
		}
		changes, refused := m.changesOf(trial)
		if refused == nil {
			refused = cmp.Or(m.check(&refusal.Problems{}, changes, m.groups, msg.Settings.GetForce()), m.requireMaster(changes))
		}
		if refused != nil {
			return nil, refused
		}
		plan = m.planned(s, changes)
	}
	return plan.Changes, m.refusePlan(msg.Acceptance, plan, msg.Remove)
}

// makeRoomFor refuses an operation if the open operations of its group have reached their limits. Otherwise, it forgets the ended
// operations that exceed the limits.
func (m *Marathon) makeRoomFor(op *pb.Operation) *pb.Refused {
	groups := operation.Groups(op)
	if len(groups) == 0 {
		return refusal.Invalid("The operation has no apps")
	}
	for _, share := range m.rights().Shares(rights.Deployer, groups[0]) {
		count, size := 1, proto.Size(op)
		fits := func(other *pb.Operation) bool {
			if share.Contains(operation.Groups(other)[0]) {
				count, size = count+1, size+proto.Size(other)
				return count <= share.Limit(maxOperations) && size <= share.Limit(maxOperationBytes)
			}
			return true
		}
		for other := range m.operations.open.Values() {
			if !fits(other) {
				return refusal.Conflict("The operations in progress in %s exceed the limit of %d operations or %d MB; wait for them, or cancel their deployments",
					share.Group, share.Limit(maxOperations), share.Limit(maxOperationBytes)>>20)
			}
		}
		for _, other := range slices.Backward(slices.Collect(m.operations.ended.Values())) {
			if !fits(other) {
				m.forgetOperation(other)
			}
		}
	}
	return nil
}

// projectOf returns the project of an operation's revision; an empty one if it has none.
func (m *Marathon) projectOf(op *pb.Operation) operation.Project {
	return m.project(op.Request.Revision.GetGroup())
}

// advanceOperation takes the steps of a stored operation that are possible now. isModified means that the caller has changed it.
func (m *Marathon) advanceOperation(s *framework.Session, op *pb.Operation, isModified bool) {
	p := m.projectOf(op)
	changed := m.next(s, op, p)
	changed.Operation = changed.Operation || isModified
	m.keepChange(op, p, changed)
}

// keepChange stores an operation and its revision in the same write.
func (m *Marathon) keepChange(op *pb.Operation, p operation.Project, changed operation.Changed) {
	if changed.Operation {
		m.keepOperation(op)
	}
	if changed.Project {
		m.keepProject(p)
	}
}

// next calls operation.Next with the permissions of the operation's sender.
func (m *Marathon) next(s *framework.Session, op *pb.Operation, p operation.Project) operation.Changed {
	caller := m.caller
	m.caller = op.Request.Caller
	send := func(step operation.Step) (*pb.AppsChanged, *pb.Refused) { return m.takeStep(s, step) }
	changed := operation.Next(op, p, appsView{m, s}, send)
	m.caller = caller
	for _, part := range op.Parts {
		id := part.Failure.GetAppId()
		if a := m.apps.Get(id); a != nil && operation.IsOpen(part) && part.Failure.Kind == pb.Failure_STALLED &&
			slices.ContainsFunc(part.Targets, func(t *pb.Target) bool { return t.Id == id && t.Version == m.triedVersion(a) }) {
			m.timeOut(a)
		}
	}
	return changed
}

func (m *Marathon) takeStep(s *framework.Session, step operation.Step) (begun *pb.AppsChanged, refused *pb.Refused) {
	switch {
	case step.Change != nil:
		begun, refused = m.deployStep(s, step)
	case step.Group != nil:
		refused = m.setDependencies(s, step.Group)
	case step.Promote != nil:
		if refused = m.authorize(step.Promote); refused == nil {
			begun, refused = m.promoteOnRequest(s, step.Promote)
		}
	}
	for _, cancel := range step.Cancel {
		if d := m.deployments.Get(cancel.Id); d != nil && refused == nil { // The change may have replaced it.
			if refused = m.authorize(cancel); refused == nil {
				refused = m.dismissByForce(s, d)
			}
		}
	}
	for _, id := range step.Retry {
		if refused == nil {
			m.retry(m.apps.Get(id))
		}
	}
	return begun, refused
}

// admitStep returns the changes of a step, or refuses them.
func (m *Marathon) admitStep(step operation.Step) ([]definition.Change, *pb.Refused) {
	changes, refused := m.changesOf(step.Change)
	if refused == nil && step.IsAutomatic {
		refused = m.checkRestrictionsStay(changes)
	}
	if refused == nil {
		refused = m.admit(&refusal.Problems{}, changes, m.groups, step.Change.Force)
	}
	return changes, refused
}

func (m *Marathon) deployStep(s *framework.Session, step operation.Step) (*pb.AppsChanged, *pb.Refused) {
	msg := step.Change
	changes, refused := m.admitStep(step)
	if refused != nil {
		return nil, refused
	}
	for n := range changes {
		changes[n].ByOperation = true
	}
	m.sendChangeEvents(s, changes, msg.ClientIp, msg.Uri)
	d := m.deploy(s, changes, groupOf(msg.Changes), msg.MinRunningTime)
	m.noteSecretRestart(changes, d.GetVersion(), step.Secrets)
	m.noteAutomaticRollback(changes, d.GetVersion(), step.Failure)
	return &pb.AppsChanged{DeploymentId: d.GetId(), Version: d.GetVersion()}, nil
}

func (m *Marathon) keepOperation(op *pb.Operation) {
	m.indexOperation(op)
	if m.referToSteps(op, false); slices.ContainsFunc(op.Steps, operation.IsDue) {
		m.projects.storing = append(m.projects.storing, pendingCommit{operation: op.Id})
	}
	m.records.Keep(keyOperation+op.Id, op)
	m.watches.wake(keyOperation+op.Id, 0)
}

func (m *Marathon) indexOperation(op *pb.Operation) {
	m.referToWaitingImages(op)
	if op.EndedAt == "" {
		m.operations.open.Set(op.Id, op)
	} else {
		m.operations.open.Delete(op.Id)
		m.operations.ended.Set(op.Id, op)
	}
}

func (m *Marathon) forgetOperation(op *pb.Operation) {
	m.operations.ended.Delete(op.Id)
	m.records.Forget(keyOperation + op.Id)
	m.watches.wake(keyOperation+op.Id, 0) // This releases its timer.
}

func (m *Marathon) restoreOperation(s *framework.Session, op *pb.Operation) error {
	if op.Format > operation.Format {
		return fmt.Errorf("the operation has the format %d of a newer version; upgrade this instance", op.Format)
	}
	operation.Reload(op, s.Now())
	m.indexOperation(op)
	if m.referToSteps(op, true); slices.ContainsFunc(op.Steps, operation.IsOpenStep) {
		s.WatchRevisions()
	}
	m.watches.wake(keyOperation+op.Id, batchTime)
	return nil
}

// reviewOperation advances an operation together with its revision, or forgets it after its retention.
func (m *Marathon) reviewOperation(s *framework.Session, id string) {
	op := m.operations.get(id)
	switch {
	case op == nil:
		return
	case op.EndedAt != "":
		if m.hasPassed(s, parseMoment(op.EndedAt).time(), operationRetention) {
			m.forgetOperation(op)
		}
	case m.awaitsMaster(op):
		m.watches.read(masterSubject)
	default:
		m.advanceOperation(s, op, false)
	}
}

// awaitsMaster reports whether an operation is suspended. Without a master, tasks can't start and steps may be refused. That must not
// count as the failure of a version.
func (m *Marathon) awaitsMaster(op *pb.Operation) bool {
	return !m.connected && (op.Request.Rollback || slices.ContainsFunc(op.Parts, func(part *pb.Part) bool { return part.State == pb.Part_WAITING }))
}

// resumeOperations restarts the timeouts of the suspended operations.
func (m *Marathon) resumeOperations(s *framework.Session) {
	for op := range m.operations.open.Values() {
		if m.awaitsMaster(op) {
			operation.Reload(op, s.Now())
		}
	}
}

// requireForOperation refuses access to an operation unless the sender may deploy in all its groups. The refusal is the same as for an
// operation that doesn't exist.
func (m *Marathon) requireForOperation(id string) *pb.Refused {
	if op := m.operations.get(id); op == nil || m.require(rights.Deployer, operation.Groups(op)...) != nil {
		return refusal.NotFound("Operation '%s' does not exist", id)
	}
	return nil
}

func (m *Marathon) findOperations(s *framework.Session, msg *pb.FindOperations) {
	if msg.Id != "" {
		m.answerWithOperations(s, m.operations.get(msg.Id))
		return
	}
	all := slices.AppendSeq(slices.Collect(m.operations.ended.Values()), m.operations.open.Values())
	m.answerWithOperations(s, slices.DeleteFunc(all, func(op *pb.Operation) bool { return m.requireForOperation(op.Id) != nil })...)
}

// answerWithOperations sends copies without definitions.
func (m *Marathon) answerWithOperations(s *framework.Session, all ...*pb.Operation) {
	found := &pb.OperationsFound{}
	for _, op := range all {
		op = proto.CloneOf(op)
		op.Request.Caller, op.Request.Settings = nil, nil
		for _, part := range op.Parts {
			for _, t := range part.Targets {
				if t.Definition = nil; t.Change != nil {
					t.Change = &pb.AppChange{Kind: t.Change.Kind}
				}
			}
		}
		found.Operations = append(found.Operations, op)
	}
	m.journal.Answer(s, found)
}

func (m *Marathon) cancelOperation(s *framework.Session, msg *pb.CancelOperation) {
	op := m.operations.get(msg.Id)
	operation.Cancel(op)
	m.advanceOperation(s, op, true)
	m.answerWithOperations(s, op)
}

// cancelOperationsOf cancels the operations that wait for a deployment.
func (m *Marathon) cancelOperationsOf(deploymentID string) {
	for op := range m.operations.open.Values() {
		if slices.ContainsFunc(op.Parts, func(part *pb.Part) bool { return operation.IsOpen(part) && part.DeploymentId == deploymentID }) {
			operation.Cancel(op)
			m.keepOperation(op)
		}
	}
}

func (m *Marathon) resumeOperation(s *framework.Session, msg *pb.ResumeOperation) {
	op := m.operations.get(msg.Id)
	if msg.Part < 0 || int(msg.Part) >= len(op.Parts) {
		s.Reply(refusal.NotFound("The operation has no part %d", msg.Part))
		return
	}
	if part := op.Parts[msg.Part]; part.State == pb.Part_FAILING {
		part.SecretsRestored = true
		m.advanceOperation(s, op, true)
	}
	m.answerWithOperations(s, op)
}

// appsView implements operation.Cluster for the sender of the current request.
type appsView struct {
	m *Marathon
	s *framework.Session
}

func (v appsView) Now() time.Time { return v.s.Now() }

// WakeAfter receives the deadlines of an operation.
func (v appsView) WakeAfter(wait time.Duration) { v.m.watches.await(wait) }

func (v appsView) find(id string) *app {
	if a := v.m.readApp(id); a.definition() != nil && v.m.sees(id) {
		return a
	}
	return nil
}

func (v appsView) App(id string) *pb.AppStatus {
	a := v.find(id)
	if a == nil {
		return nil
	}
	status := v.m.status(a, !definition.IsPod(a.definition()))
	status.Rollout = v.m.rollout(v.s, a)
	if v.m.ingress.IsStopped(status.App) {
		status.State = appstate.Suspended
	}
	for n, task := range status.Tasks { // An agent that is down never reports TASK_KILLING.
		if a.instances[n].record.GetKilling() && task.GetState() == "TASK_RUNNING" {
			task.State = new("TASK_KILLING")
		}
	}
	return status
}

// HeldInstances describes the held slots of an existing app.
func (v appsView) HeldInstances(id string) (ready int, canLaunch bool) {
	a := v.find(id)
	for _, i := range a.instances {
		if i.stale(a.current()) && i.ready() {
			ready++
		}
	}
	return ready, !slices.ContainsFunc(a.record.Rollout.GetHeld(), func(slots *pb.Slots) bool { return !v.m.mayLaunch(a, a.at(slots.Version)) })
}

func (v appsView) Apps(group string) (ids []string) {
	for a := range v.m.visibleApps(group) {
		if a.definition() != nil && !definition.IsPod(a.definition()) {
			ids = append(ids, a.id())
		}
	}
	return ids
}

func (v appsView) History(id string) operation.History {
	if a := v.find(id); a != nil {
		return v.m.historyOf(a)
	}
	return operation.History{}
}

func (v appsView) Deployments() (all []*pb.Deployment) {
	for d := range v.m.deployments.Values() {
		all = append(all, d.record.GetDeployment())
	}
	return all
}

func (v appsView) Deployment(id string) *pb.Deployment {
	v.m.watches.read(id)
	if d := v.m.deployments.Get(id); d != nil {
		return d.record.GetDeployment()
	}
	return nil
}

func (v appsView) Abort(deploymentID string) *pb.Abort {
	return ordered.First(v.m.aborts(), func(abort *pb.Abort) bool { return abort.GetDeploymentId() == deploymentID })
}

func (v appsView) HasActiveRelease(deploymentID string) bool {
	v.m.watches.read(deploymentID)
	return slices.ContainsFunc(v.m.sortedRuns(), func(r *run) bool { return r.record.Run.DeploymentId == deploymentID && r.record.Run.Active })
}
