package marathon

import "testing"

// A constraint that selects one of three hosts isn't the reason if that host lacks the port.
func TestSatisfiedConstraintIsNotBlamed(t *testing.T) {
	tally := &offerTally{}
	for _, why := range []reason{unfulfilledConstraint, unfulfilledConstraint, insufficientPorts} {
		tally.declined[why]++
		if tally.last = append(tally.last, unusedOffer{why: why}); tally.worst() != why {
			t.Errorf("got %q, want %q", descriptions[tally.worst()].text, descriptions[why].text)
		}
	}
}
