package operation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// This file decides the outcome of the open revision. The operation has the verdict on each app. If it ends with waiting canaries or a
// failing version, the app's own condition counts from then on.

// follow updates the open revision, and reports whether it has changed. op is its operation; nil if Marathon no longer has it.
func (p Project) follow(op *pb.Operation, c Cluster) (changed bool) {
	r := p.Last()
	before := proto.CloneOf(r)
	if r.OperationId != "" {
		noteOutcome(r, op)
		r.State = followOperation(r, op)
	}
	if r.OperationId == "" && r.State != pb.Revision_FAILED {
		r.State = followApps(r, c)
	}
	for _, a := range r.Apps {
		a.Images = c.Images(c.Version(a.Id, a.Version))
	}
	return !proto.Equal(before, r)
}

func followOperation(r *pb.Revision, op *pb.Operation) (state pb.Revision_State) {
	if op == nil { // A recovery kit contains no operations, so some parts may never have begun.
		r.OperationId = ""
		return pb.Revision_FAILED
	}
	for n, part := range op.Parts {
		isUndone := slices.ContainsFunc(op.Parts, func(other *pb.Part) bool { return other.Undoes != nil && int(other.GetUndoes()) == n })
		switch {
		case part.Undoes != nil || !followPart(r, part):
		case isUndone, part.State == pb.Part_REFUSED, part.State == pb.Part_SKIPPED, part.Failure.GetKind() == pb.Failure_ABORTED:
			state = pb.Revision_FAILED
		case part.Failure != nil:
			state = max(state, pb.Revision_FAILING)
		}
	}
	if slices.ContainsFunc(op.Parts, IsOpen) { // Further parts can begin.
		return min(state, pb.Revision_FAILING)
	}
	r.OperationId = ""
	return state
}

// followPart notes the versions and the success of a part. It reports whether the revision depends on the part.
func followPart(r *pb.Revision, part *pb.Part) (counts bool) {
	for _, t := range part.Targets {
		a := appOf(r, t.Id)
		if a == nil || t.Goal != pb.Target_DEPLOYED || t.Same && !a.Changed {
			continue
		}
		if !t.Same && part.Version != "" {
			if a.Version = part.Version; !a.Changed {
				a.Changed, a.FormerVersion = true, t.Before.GetVersion()
			}
		}
		counts, a.Awaited = true, part.State != pb.Part_SUCCEEDED
	}
	return counts
}

func followApps(r *pb.Revision, c Cluster) pb.Revision_State {
	worst := Works
	for _, a := range r.Apps {
		switch {
		case !a.Changed:
		case !has(a.Id, a.Version, c):
			if a.Awaited || !hasMoved(a, c) { // It was replaced before it had worked, or rolled back.
				r.Failure = cmp.Or(r.Failure, a.Id+" was changed or rolled back before the revision had succeeded")
				return pb.Revision_FAILED
			}
		case !a.Awaited:
		case c.Definition(a.Id).GetInstances() == 0 && c.Version(a.Id, a.Version).GetInstances() > 0: // A stop doesn't show that it works.
			worst = Failing
		default:
			condition := c.Condition(a.Id)
			if worst = max(worst, condition); condition == Failing {
				r.Failure = cmp.Or(r.Failure, "the new version of "+a.Id+" doesn't work")
			}
		}
	}
	switch {
	case worst == Failing, worst == Deploying && r.State == pb.Revision_FAILING:
		return pb.Revision_FAILING
	case worst == Paused:
		return pb.Revision_PAUSED
	case worst == Deploying:
		return pb.Revision_DEPLOYING
	case slices.ContainsFunc(r.AwaitedRemovals, func(id string) bool { return c.Definition(id) != nil }):
		return pb.Revision_FAILING
	}
	for _, a := range r.Apps {
		a.Awaited = false
	}
	r.Failure = ""
	return pb.Revision_COMMITTED
}

// uncommitted returns the apps that still have changes of uncommitted revisions.
func (p Project) uncommitted(c Cluster) (ids []string) {
	for _, a := range p.Last().GetApps() {
		if !isCommitted(p.Last()) && hasMoved(a, c) {
			ids = append(ids, a.Id)
		}
	}
	return ids
}

// Modified returns the apps that differ from the current revision, sorted.
func (p Project) Modified(c Cluster) []string {
	ids := p.uncommitted(c)
	for _, a := range p.newest(isCommitted).GetApps() {
		latest, revised := c.Definition(a.Id), c.Version(a.Id, a.Version)
		if latest != revised && (!areAlike(latest, revised, c) || !latest.IsComputed() && latest.GetInstances() != revised.GetInstances()) {
			ids = append(ids, a.Id)
		}
	}
	return distinct(ids)
}

// Trouble returns nil unless the project stays partly applied. A failing app alone has its own problem.
func (p Project) Trouble(c Cluster) *trouble.Trouble {
	r := p.Last()
	if r.State != pb.Revision_FAILING && r.State != pb.Revision_FAILED {
		return nil
	}
	moved := p.uncommitted(c)
	var held []string
	for _, name := range r.ChangedJobs {
		held = append(held, "job "+name)
	}
	for _, name := range r.Secrets {
		held = append(held, "secret "+name)
	}
	if moved == nil || held == nil && !slices.ContainsFunc(moved, func(id string) bool { return c.Condition(id) == Works }) {
		return nil
	}
	description := fmt.Sprintf("project %s is partly applied: revision %d has changed %s, but hasn't succeeded", p.Group, r.Number, strings.Join(moved, ", "))
	if held != nil {
		description += "; held back: " + strings.Join(held, ", ")
	}
	next := reason.ListRevisions
	if description += ". Apply a corrected file"; p.newest(isCommitted) != nil {
		description, next = description+", or roll back", reason.RollBackGroup
	}
	return &trouble.Trouble{
		Kind: "revision_incomplete", Group: p.Group, Text: description, Affected: []string{"project " + p.Group}, AffectedCount: 1,
		Step: reason.Do(next, p.Group),
	}
}
