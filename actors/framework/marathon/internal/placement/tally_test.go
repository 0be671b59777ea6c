package placement

import "testing"

// A constraint that selects one of three hosts isn't the reason if that host lacks the port.
func TestSatisfiedConstraintIsNotBlamed(t *testing.T) {
	tally := &Tally{}
	for _, why := range []Reason{UnfulfilledConstraint, UnfulfilledConstraint, InsufficientPorts} {
		tally.declined[why]++
		if tally.last = append(tally.last, unusedOffer{why: why}); tally.Worst() != why {
			t.Errorf("got %q, want %q", tally.Worst().Text(), why.Text())
		}
	}
}
