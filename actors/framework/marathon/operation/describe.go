package operation

import (
	"cmp"
	"fmt"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/text"
)

// Describe returns a clause for a failure that a version has caused; empty for other failures, and for nil.
func Describe(failure *pb.Failure) string {
	switch {
	case failure == nil:
		return ""
	case failure.Kind == pb.Failure_CRASHED:
		message := cmp.Or(text.FirstLine(failure.Task.GetMessage()), failure.Task.GetState())
		return fmt.Sprintf("new instances of %s kept failing: %.200s", failure.AppId, message)
	case failure.Kind == pb.Failure_STALLED && failure.Cause != "":
		return fmt.Sprintf("the new version of %s wasn't ready in time: %s", failure.AppId, failure.Cause)
	case failure.Kind == pb.Failure_STALLED:
		return "the new instances of " + failure.AppId + " weren't ready in time"
	case failure.Kind == pb.Failure_ABORTED:
		return fmt.Sprintf("its deployment was aborted: %.200s", text.FirstLine(failure.Abort.GetReason()))
	case failure.Kind == pb.Failure_NEVER_HEALTHY:
		return failure.AppId + " has exited, and was never healthy"
	}
	return ""
}

// noteOutcome copies to a revision why its operation has failed, and whether that was undone. The revision outlasts the operation.
func noteOutcome(r *pb.Revision, op *pb.Operation) {
	for _, part := range op.GetParts() {
		switch {
		case part.Undoes != nil:
			isKept := op.Parts[part.GetUndoes()].Kept != "" || !op.Request.Rollback && !op.Request.RollbackIfHarmless
			r.RolledBack = r.RolledBack || !isKept && part.Version != ""
		case part.Refusal != nil:
			r.Failure = cmp.Or(r.Failure, fmt.Sprintf("a deployment was refused: %.200s", text.FirstLine(part.Refusal.GetMessage())))
		default:
			r.Failure = cmp.Or(r.Failure, Describe(part.Failure))
		}
	}
}
