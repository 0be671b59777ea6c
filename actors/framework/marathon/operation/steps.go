package operation

import (
	"cmp"
	"slices"
	"strings"
	"time"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/references"
)

// This file decides when the steps of an operation are due: the changes of jobs, tags and groups that accompany those of its apps.
// Marathon publishes the due steps, other servers take them, and the master reports their results.

// stepLifetime is the time after which a due step fails. Chronos keeps prepared jobs for as long.
const stepLifetime = 24 * time.Hour

// IsOpenStep reports whether a step hasn't ended.
func IsOpenStep(s *pb.OperationStep) bool { return s.State < pb.OperationStep_SUCCEEDED }

// IsDue reports whether a step waits for another server.
func IsDue(s *pb.OperationStep) bool { return s.State == pb.OperationStep_DUE }

// Finish ends a due step.
func Finish(s *pb.OperationStep, result *references.StepResult) {
	switch s.Step.Result = result; {
	case result.NoServer:
		s.State = pb.OperationStep_SKIPPED
	case result.Refusal != "":
		s.State = pb.OperationStep_FAILED
	default:
		s.State = pb.OperationStep_SUCCEEDED
	}
}

func skipStep(s *pb.OperationStep, why *pb.Failure) {
	s.State, s.Failure = pb.OperationStep_SKIPPED, why
}

// mayBegin reports whether the steps that precede all parts have ended. It skips the parts if one of these steps has failed.
func (o *operation) mayBegin() bool {
	for _, s := range o.Steps {
		switch {
		case s.When != pb.OperationStep_FIRST || s.State == pb.OperationStep_SUCCEEDED:
		case IsOpenStep(s):
			return false
		default:
			Cancel(o.Operation)
		}
	}
	return true
}

// advanceSteps reports whether it has changed a step.
func (o *operation) advanceSteps(send Sender) (changed bool) {
	for n, s := range o.Steps {
		before := s.State
		if s.State == pb.OperationStep_WAITING {
			if isDue, failure := o.verdictOn(s, o.Steps[:n]); failure != nil {
				skipStep(s, failure)
			} else if isDue {
				s.State, s.Since = pb.OperationStep_DUE, o.now()
			}
		}
		switch {
		case !IsDue(s):
		case s.Step.Kind == references.Step_SET_DEPENDENCIES:
			_, refused := send(Step{Group: &pb.GroupChange{Id: s.Step.Group, Dependencies: s.Dependencies, Fields: []string{"dependencies"}}})
			Finish(s, &references.StepResult{Refusal: reasonOf(refused)})
		case o.hasPassed(s.Since, stepLifetime):
			Finish(s, &references.StepResult{Refusal: "no server has made the change within a day"})
		}
		changed = changed || s.State != before
	}
	return changed
}

// reasonOf returns the text of a refusal, which can be nil.
func reasonOf(refused *pb.Refused) string {
	var reasons []string
	for _, problem := range refused.GetDetails() {
		reasons = append(reasons, problem.Errors...)
	}
	return cmp.Or(strings.Join(reasons, "; "), refused.GetMessage())
}

// verdictOn reports whether a waiting step is due now, or why it never will be.
func (o *operation) verdictOn(s *pb.OperationStep, earlier []*pb.OperationStep) (isDue bool, failure *pb.Failure) {
	isForOtherServer := func(other *pb.OperationStep) bool { return IsDue(other) && other.Step.Kind != s.Step.Kind }
	switch {
	case s.When != pb.OperationStep_FAILURE && OnlyRefusal(o.Operation) != nil:
		return false, &pb.Failure{Kind: pb.Failure_HELD_BACK}
	case s.When == pb.OperationStep_FIRST, s.When == pb.OperationStep_START:
		return true, nil
	case slices.ContainsFunc(o.Parts, o.progresses), slices.ContainsFunc(earlier, isForOtherServer):
		return false, nil
	}
	isDue, failure = o.outcomeOfApps(func(id string) bool { return s.When == pb.OperationStep_LAST || slices.Contains(s.Apps, id) })
	switch {
	case s.When == pb.OperationStep_FAILURE && isDue:
		return false, &pb.Failure{Kind: pb.Failure_CANCELED}
	case s.When == pb.OperationStep_FAILURE:
		return failure != nil, nil
	case s.When == pb.OperationStep_SUCCESS || !isDue:
		return isDue, failure
	}
	for _, other := range earlier {
		switch {
		case other.When == pb.OperationStep_LAST, other.When == pb.OperationStep_FAILURE:
		case IsOpenStep(other):
			return false, nil
		case other.State == pb.OperationStep_FAILED, other.Failure != nil:
			return false, &pb.Failure{Kind: pb.Failure_HELD_BACK}
		}
	}
	return true, nil
}

// progresses reports whether a part is open, and neither stalled nor behind another part.
func (o *operation) progresses(part *pb.Part) bool {
	switch part.State {
	case pb.Part_WAITING:
		return !slices.ContainsFunc(part.After, func(n int32) bool { return IsOpen(o.Parts[n]) })
	case pb.Part_DEPLOYING:
		return part.Failure == nil && part.Hold == nil
	}
	return part.State == pb.Part_FAILING && part.Hold == nil
}

// outcomeOfApps reports whether the changes of the selected apps have succeeded, or one that won't.
func (o *operation) outcomeOfApps(selects func(id string) bool) (done bool, failure *pb.Failure) {
	done = true
	for _, part := range o.Parts {
		for _, t := range part.Targets {
			awaitsPromotion := part.State == pb.Part_PAUSED && t.Goal == pb.Target_DEPLOYED && !t.Same
			switch {
			case part.Undoes != nil || !selects(t.Id):
			case IsOpen(part):
				done = false
			case !hasSucceeded(part), awaitsPromotion && !has(t.Id, t.Version, o.cluster):
				return false, &pb.Failure{Kind: pb.Failure_HELD_BACK, AppId: t.Id}
			case awaitsPromotion && o.cluster.Condition(t.Id) != Works:
				done = false
			}
		}
	}
	return done, nil
}

// supersedeSteps skips the waiting steps that would undo those of a later operation.
func supersedeSteps(earlier, later *pb.Operation) (changed bool) {
	for _, s := range earlier.Steps {
		if s.State == pb.OperationStep_WAITING && slices.ContainsFunc(later.Steps, func(other *pb.OperationStep) bool {
			return overrides(other.Step, s.Step)
		}) {
			skipStep(s, &pb.Failure{Kind: pb.Failure_REPLACED})
			changed = true
		}
	}
	return changed
}

func overrides(later, earlier *references.Step) bool {
	isInside := later.Group == "/" || isWithin(earlier.Group, later.Group)
	switch later.Kind {
	case references.Step_DELETE_JOBS:
		return isInside
	case references.Step_PAUSE_JOBS:
		return isInside && earlier.Kind == references.Step_RESUME_JOBS
	case references.Step_MOVE_TAG:
		tag, _, _ := strings.Cut(later.Subject, "@")
		return earlier.Kind == later.Kind && strings.HasPrefix(earlier.Subject, tag+"@")
	}
	return later.Kind == references.Step_CHANGE_JOB && earlier.Kind == later.Kind && earlier.Subject == later.Subject
}
