// Package operation contains the rules for every change that Troupe's clients request: applying files, stopping, starting, restarting
// and deleting a group, and rolling back.
//
// Marathon stores a change, and calls Next when its apps change, a step has a result, or a wait ends:
//
//	op, refused := operation.New(request, planned, cluster)
//	for refused == nil && (op.EndedAt == "" || project.IsOpen()) {
//		changed := operation.Next(op, project, cluster, send)
//	}
//
// An operation consists of parts, each of which is one deployment, and of steps for jobs, tags and groups (steps.go). If it changes a
// Compose project, it also has a numbered revision in the project's history (project.go), which outlasts it. Next is a function of
// these and of the state of the apps. These invariants hold:
//
//   - A part begins after all parts in its list `after` have succeeded, and these precede it in the operation.
//   - An app is deleted in the deployment of the apps that take over its data or addresses, and otherwise after all other parts.
//     If its successors are undone, it returns with a version that has worked.
//   - A failed part is rolled back at most once, by a part of its own, and only if the request allows it. A rollback changes no app
//     that another request has changed since.
//   - A lost host causes no rollback, and none interrupts a new instance that is starting on a writable volume.
//   - A later operation takes over its apps from the parts of earlier ones that haven't begun.
package operation

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Format is the number of the format of stored operations and projects.
const Format = 1

// Cluster is the state of the apps, as the sender of an operation may see it.
type Cluster interface {
	Now() time.Time
	// WakeAfter sets a deadline. Marathon advances the operation again after the shortest one, and after a change of what it has read.
	WakeAfter(wait time.Duration)
	// App returns an app or a pod with its tasks and its rollout; nil if it doesn't exist.
	App(id string) *pb.AppStatus
	// Apps returns the IDs of the apps in a group and its subgroups, sorted.
	Apps(group string) []string
	// History returns the versions of an app.
	History(id string) History
	Deployments() []*pb.Deployment
	// Deployment returns nil if the deployment has ended.
	Deployment(id string) *pb.Deployment
	// Abort returns why a deployment that has created apps was undone; nil if it wasn't.
	Abort(deploymentID string) *pb.Abort
	// Former returns the apps of a deployment as they were before it. A new app has only its ID.
	Former(deploymentID string) []*pb.App
	// Releases returns the apps whose releases a deployment has launched.
	Releases(deploymentID string) []string
	// HasActiveRelease reports whether the task of a deployment's release may still run.
	HasActiveRelease(deploymentID string) bool
	// HeldInstances returns the number of ready instances with former versions, and whether the held slots can get new ones.
	HeldInstances(id string) (ready int, canLaunch bool)

	// Definition returns the latest definition of an app; nil if it doesn't exist.
	Definition(id string) *pb.App
	// Version returns a stored definition, also of a deleted app; nil if there is none.
	Version(id, version string) *pb.App
	// Images returns the images of a stored definition, as NAME@DIGEST if the digest is known.
	Images(def *pb.App) []string
	Condition(id string) Condition
	Project(group string) Project
	// FailsChecks reports whether an instance with the latest definition runs, and its checks keep it from being ready.
	FailsChecks(id string) bool
	// DescribeChecks returns a clause about how such an instance fails them; empty if that isn't known.
	DescribeChecks(id string) string
	// ChangedSecrets returns the secrets of an app that have got new values after one of its versions.
	ChangedSecrets(id, version string) []string
	// Objection returns why an automatic rollback would be refused, or its first consequence; empty if nothing speaks against it.
	Objection(targets []*pb.Target) string
}

// Step contains the requests with which a part begins. Of the first four fields, only Change and Cancel can be set together.
type Step struct {
	Change  *pb.ChangeApps
	Promote *pb.PromoteDeployment
	Cancel  []*pb.CancelDeployment
	Group   *pb.GroupChange
	// Retry lists the apps whose launch delays end afterward.
	Retry []string
	// Secrets are those for whose new values Change restarts apps.
	Secrets []string
	// IsAutomatic means that the step is a rollback after a failure. Such a step must not lift restrictions, because any deployer can
	// cause a failure.
	IsAutomatic bool
	// Failure is what an automatic step undoes.
	Failure *pb.Failure
}

// Sender carries out a step. It returns the deployment that the step has begun, if any.
type Sender func(Step) (*pb.AppsChanged, *pb.Refused)

// New returns the operation for a request, in which no part has begun. planned contains the effects of the changes of APPLY.
func New(request *pb.StartOperation, planned []*pb.PlannedChange, c Cluster) (*pb.Operation, *pb.Refused) {
	return NewForRevision(request, planned, nil, c)
}

// NewForRevision is like New for a request that starts the result of Project.NewRevision.
func NewForRevision(request *pb.StartOperation, planned []*pb.PlannedChange, next *pb.Revision, c Cluster) (*pb.Operation, *pb.Refused) {
	o := &operation{&pb.Operation{Format: Format, Request: proto.CloneOf(request)}, c}
	o.Request.Acceptance, o.Request.Steps, o.Request.MissingSecrets = nil, nil, nil // They apply only to the start.
	o.Request.Revocable = append(o.Request.Revocable, next.GetSecrets()...)
	o.Inherited = slices.DeleteFunc(proto.CloneOf(next).GetApps(), func(a *pb.RevisedApp) bool { return !a.Changed })
	refused := o.plan(planned)
	if refused == nil && (next != nil || request.DryRun) { // All their apps need the new secrets, so no later part may be refused.
		var changed []string
		for _, change := range planned {
			if !change.Same {
				changed = append(changed, change.After.GetId())
			}
		}
		refused = o.checkUnlocked(changed)
	}
	if refused != nil {
		return nil, refused
	}
	return o.Operation, nil
}

// plan divides the request into parts.
func (o *operation) plan(planned []*pb.PlannedChange) (refused *pb.Refused) {
	changes := o.Request.Changes
	o.Request.Changes = nil
	switch o.Request.Kind {
	case pb.StartOperation_APPLY:
		o.planApply(changes, planned)
	case pb.StartOperation_CHANGE:
		o.addChanges(changes)
	case pb.StartOperation_STOP:
		refused = o.planStop()
	case pb.StartOperation_START:
		refused = o.planStart()
	case pb.StartOperation_RESTART:
		refused = o.planRestart(changes)
	case pb.StartOperation_ROLLBACK:
		refused = o.planRestore()
	case pb.StartOperation_PROMOTE:
		refused = o.planPromotion()
	case pb.StartOperation_DELETE:
		refused = o.planDelete()
	default:
		refused = refusal.Invalid("Unknown kind of operation: %v", o.Request.Kind)
	}
	if refused != nil {
		return refused
	}
	for _, part := range o.Parts {
		for _, t := range part.Targets {
			t.Before = beforeOf(o.cluster.App(t.Id))
		}
	}
	return nil
}

// Changed tells which entries of a change must be stored again. The success of a part needn't be stored, because a new leader derives it
// from the state of the apps.
type Changed struct{ Operation, Project bool }

// Next takes the steps of a change that are possible now, by calling send. p is the project of its revision, and otherwise empty. op is
// nil if only the revision is left.
func Next(op *pb.Operation, p Project, c Cluster, send Sender) (changed Changed) {
	if op != nil && op.EndedAt == "" {
		changed.Operation = advance(op, c, send)
	}
	if id := p.Last().GetOperationId(); p.IsOpen() && (op == nil || id == "" || id == op.Id) {
		changed.Project = p.follow(op, c)
	}
	return changed
}

// advance is Next for the parts and steps of an open operation.
func advance(op *pb.Operation, c Cluster, send Sender) (changed bool) {
	o := &operation{op, c}
	mayBegin := o.mayBegin()
	for n := 0; mayBegin && n < len(op.Parts); n++ { // A failed part can add its rollback.
		part := op.Parts[n]
		before := part.State
		if step := o.next(n); step != nil {
			begun, refused := send(*step)
			o.record(part, begun, refused)
		}
		changed = changed || part.State != before && !hasSucceeded(part)
	}
	changed = o.advanceSteps(send) || changed
	if op.EndedAt == "" && !slices.ContainsFunc(op.Parts, IsOpen) && !slices.ContainsFunc(op.Steps, IsOpenStep) {
		op.EndedAt, changed = o.now(), true
	}
	return changed
}

// Supersede skips the waiting parts of an earlier operation that contain apps of a later one, and reports whether it has skipped any. If
// the operations have an app in common, Supersede also skips the waiting removals. The later request may come from files that keep the
// removed apps.
func Supersede(earlier, later *pb.Operation) (changed bool) {
	changed = supersedeSteps(earlier, later)
	if later.Request.GetKind() == pb.StartOperation_DELETE {
		return endPartsIn(earlier, later.Request.Group) || changed
	}
	taken := setOf(Apps(later))
	isTaken := func(t *pb.Target) bool { return taken[t.Id] && t.Goal != pb.Target_NONE }
	var common string
	for _, part := range earlier.Parts {
		at := slices.IndexFunc(part.Targets, isTaken)
		if at >= 0 {
			common = part.Targets[at].Id
		}
		if part.State == pb.Part_WAITING && (at >= 0 || common != "" && slices.ContainsFunc(part.Targets, isRemoved)) {
			skip(part, &pb.Failure{Kind: pb.Failure_REPLACED, AppId: common})
			changed = true
		}
	}
	return changed
}

// Cancel drops the parts, steps and rollbacks that haven't begun. The steps for a failure stay.
func Cancel(op *pb.Operation) {
	for _, s := range op.Steps {
		if s.State == pb.OperationStep_WAITING && s.When != pb.OperationStep_FAILURE {
			skipStep(s, &pb.Failure{Kind: pb.Failure_CANCELED})
		}
	}
	for _, part := range op.Parts {
		switch part.State {
		case pb.Part_WAITING:
			skip(part, &pb.Failure{Kind: pb.Failure_CANCELED})
		case pb.Part_FAILING:
			part.State, part.Hold = pb.Part_FAILED, nil
		}
	}
}

// Reload prepares a stored operation for a new leader. The time without a leader doesn't count as a lack of progress.
func Reload(op *pb.Operation, now time.Time) {
	for _, part := range op.Parts {
		if IsOpen(part) && part.Since != "" {
			part.Since = timeText(now)
		}
	}
}

// Apps returns the IDs of the apps and pods that an operation names, sorted.
func Apps(op *pb.Operation) (ids []string) {
	for _, part := range op.Parts {
		for _, t := range part.Targets {
			ids = append(ids, t.Id)
		}
	}
	for _, note := range op.Notes {
		ids = append(ids, note.AppId)
	}
	return distinct(ids)
}

// Groups returns the groups of an operation's apps and steps, sorted.
func Groups(op *pb.Operation) (groups []string) {
	for _, id := range Apps(op) {
		groups = append(groups, appid.Parent(id))
	}
	for _, s := range op.Steps {
		groups = append(groups, s.Step.Group)
	}
	return distinct(groups)
}

// OnlyRefusal returns the refusal of an operation's first part if all other parts were skipped; nil otherwise. Such an operation has
// changed nothing, so it isn't stored.
func OnlyRefusal(op *pb.Operation) *pb.Refused {
	if len(op.Parts) == 0 || slices.ContainsFunc(op.Parts[1:], func(part *pb.Part) bool { return part.State != pb.Part_SKIPPED }) {
		return nil
	}
	return op.Parts[0].Refusal
}

// IsOpen reports whether a part hasn't ended.
func IsOpen(part *pb.Part) bool { return part.State < pb.Part_SUCCEEDED }

func hasSucceeded(part *pb.Part) bool {
	return part.State == pb.Part_SUCCEEDED || part.State == pb.Part_PAUSED
}

// operation combines a stored operation with the state of the cluster.
type operation struct {
	*pb.Operation
	cluster Cluster
}

// add appends a part, and returns its index.
func (o *operation) add(part *pb.Part) int32 {
	o.Parts = append(o.Parts, part)
	return int32(len(o.Parts) - 1)
}

func (o *operation) note(kind pb.Note_Kind, id string) {
	o.Notes = append(o.Notes, &pb.Note{Kind: kind, AppId: id})
}

// next updates the state of a part, and returns its next step; nil if it needs none.
func (o *operation) next(n int) *Step {
	part := o.Parts[n]
	if IsOpen(part) { // If the clock was set back, waits begin again.
		now := o.now()
		part.Since = min(part.Since, now)
		for _, t := range part.Targets {
			t.RunningSince = min(t.RunningSince, now)
		}
	}
	if part.State == pb.Part_WAITING && o.isReady(part) {
		return o.begin(part)
	}
	if part.State == pb.Part_DEPLOYING {
		o.judge(part)
	}
	if part.State == pb.Part_FAILING {
		o.undo(n)
	}
	return nil
}

// timeText returns a time in the format of versions. Such texts sort chronologically.
func timeText(t time.Time) string { return t.UTC().Format(values.TimeFormat) }

func (o *operation) now() string { return timeText(o.cluster.Now()) }

// instant is the resolution of stored times.
const instant = time.Millisecond

// hasPassed reports whether a wait that began at a timeText is over. Otherwise, its end is a deadline of the operation.
func (o *operation) hasPassed(since string, wait time.Duration) bool {
	then, _ := time.Parse(values.TimeFormat, since)
	left := then.Add(wait).Sub(o.cluster.Now())
	if left > 0 {
		o.cluster.WakeAfter(left)
	}
	return left <= 0
}

// hasTimedOut reports whether a part has been waiting for longer than the request allows.
func (o *operation) hasTimedOut(part *pb.Part) bool {
	timeout := o.Request.GetTimeout().AsDuration()
	return timeout > 0 && o.hasPassed(part.Since, max(timeout, timeout+instant)) // The sum can overflow.
}
