package certificates

import (
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// failure is the stored outcome of a failed order; see OrderFailure.
type failure struct {
	Time      time.Time `json:"time"`
	Reason    string    `json:"reason"`
	Unchecked bool      `json:"unchecked,omitempty"`
	// Unanswered contains the addresses of the domain that didn't answer the check before the order.
	Unanswered  []string  `json:"unanswered,omitempty"`
	Repetitions uint32    `json:"repetitions,omitempty"`
	Temporary   bool      `json:"temporary,omitempty"`
	RetryAfter  time.Time `json:"retryAfter,omitzero"`
	// Corrections counts the failed orders in a row that didn't wait, because the domain seemed to be corrected.
	Corrections int `json:"corrections,omitempty"`
}

// maxCorrections limits the orders for a domain whose addresses change all the time. Let's Encrypt allows five failures
// per hour.
const maxCorrections = 3

// next returns the failure of the order after this one, which is nil after a success. corrected means that the order
// didn't wait for the end of the pause, which it then doesn't extend.
func (f *failure) next(cause error, order *pendingOrder, corrected bool) *failure {
	next := &failure{Time: time.Now(), Reason: oneLine(cause), Unchecked: order.Unchecked, Unanswered: order.Unanswered}
	if temporary, is := errors.AsType[*temporaryError](cause); is {
		next.Temporary, next.RetryAfter = true, temporary.retryAfter
	} else if !order.Unchecked && len(order.Unanswered) > 0 {
		next.Reason += "; the domain also points to " + strings.Join(order.Unanswered, " and ") + ", which didn't answer"
	}
	switch {
	case f == nil || f.Temporary != next.Temporary:
	case corrected:
		next.Repetitions, next.Corrections = f.Repetitions, f.Corrections+1
	default:
		next.Repetitions = f.Repetitions + 1
	}
	return next
}

// isCorrectable reports whether an address of the domain may have caused the failure.
func (f *failure) isCorrectable() bool {
	return f != nil && !f.Temporary && (f.Unchecked || len(f.Unanswered) > 0 && f.Corrections < maxCorrections)
}

// isCorrected reports whether the domain passes the check, and an address that didn't answer now does or was removed.
func (f *failure) isCorrected(checked checkResult) bool {
	isGone := func(address string) bool { return !slices.Contains(checked.unanswered, address) }
	return f.isCorrectable() && checked.failure == nil && (f.Unchecked || slices.ContainsFunc(f.Unanswered, isGone))
}

func (f *failure) describe() *pb.OrderFailure {
	if f == nil {
		return nil
	}
	described := &pb.OrderFailure{
		Time: timestamppb.New(f.Time), Reason: f.Reason, Unchecked: f.Unchecked,
		Repetitions: f.Repetitions, Temporary: f.Temporary, Correctable: f.isCorrectable(),
	}
	if !f.RetryAfter.IsZero() {
		described.RetryAfter = timestamppb.New(f.RetryAfter)
	}
	return described
}
