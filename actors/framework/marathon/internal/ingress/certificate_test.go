package ingress

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// These tests cover the times that are too long for Marathon's scripts.

const day = 24 * time.Hour

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func TestPauseAfterFailures(t *testing.T) {
	for _, c := range []struct {
		repetitions uint32
		temporary   bool
		want        time.Duration
	}{
		{0, false, time.Hour}, {4, false, 16 * time.Hour}, {5, false, day}, {1000, false, day},
		{0, true, 10 * time.Second}, {9, true, time.Hour}, {1000, true, time.Hour},
	} {
		failure := &pb.OrderFailure{Time: timestamppb.New(start), Repetitions: c.repetitions, Temporary: c.temporary}
		if got := (&certificate{stored: &pb.CertificateTended{Failure: failure}}).nextOrder().Sub(start); got != c.want {
			t.Errorf("got %v after %v, want %v", got, failure, c.want)
		}
	}
}

func TestRenewalTime(t *testing.T) {
	stored := &pb.CertificateTended{NotBefore: timestamppb.New(start), NotAfter: timestamppb.New(start.Add(120 * day))}
	for want, c := range map[time.Duration]certificate{
		80 * day:  {},
		5 * day:   {suggested: start.Add(5 * day)},
		90 * day:  {suggested: start.Add(200 * day)},
		time.Hour: {suggested: start.Add(-day), renewed: start},
	} {
		if c.stored = stored; c.renewal().Sub(start) != want {
			t.Errorf("got %v for the suggestion %v, want %v", c.renewal().Sub(start), c.suggested, want)
		}
	}
}
