package benchmark

import (
	"math"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/offers"
	"github.com/troupe-project/troupe/messages/wire"
)

// Each offer counts once, with its first response in any form. Turns after the duration don't count.
func TestMeter(t *testing.T) {
	m, began := newMeter(2*time.Second), time.Unix(1e9, 0)
	turn := func(at time.Duration, received actors.Message, sent ...actors.Message) {
		m.Received(actors.PID{}, 0, began.Add(at*time.Millisecond), received)
		for _, msg := range sent {
			m.Sent(actors.PID{}, msg)
		}
	}
	batch := func(first uint64, n int) *offers.Batch {
		return &offers.Batch{IdPrefix: "M-O", First: first, Agents: make([]uint32, n)}
	}
	accept := &schedulerv1.Call{Accept: &schedulerv1.Call_Accept{OfferIds: []*mesos.OfferID{{Value: new("M-O0")}, {Value: new("invalid")}}}}
	turn(0, nil, &schedulerv1.Event{Type: schedulerv1.Event_SUBSCRIBED.Enum()}, batch(0, 4), batch(4, 6))
	turn(10, accept, &wire.RunTask{}, &wire.RunTaskGroup{TaskGroup: &mesos.TaskGroupInfo{Tasks: make([]*mesos.TaskInfo, 2)}})
	turn(20, &local.DeclineOffers{Firsts: []uint64{0, 1, 99}, Counts: []uint32{6, 0, 1}})
	turn(30, nil, &schedulerv1.Event{Rescind: &schedulerv1.Event_Rescind{OfferId: &mesos.OfferID{Value: new("M-O6")}}})
	turn(500, &local.HandleSchedulerCall{Decline: &local.DeclineOffers{Firsts: []uint64{5}, Counts: []uint32{3}}})
	turn(2001, &local.DeclineOffers{Firsts: []uint64{8}, Counts: []uint32{2}}, batch(10, 5), &wire.RunTask{})

	got := m.result(7, began.Add(time.Minute))
	if times := got.Response; math.Abs(times.Median-20) > 0.2 || math.Abs(times.Max-500) > 5 || m.responses.count() != 7 {
		t.Errorf("%d responses with the times %+v", m.responses.count(), times)
	}
	got.Response = nil
	if want := (result{Agents: 7, Seconds: 2, Offers: 10, OffersPerSecond: 5, Launches: 3, LaunchesPerSecond: 1.5, Unanswered: 2}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if early := m.result(7, began.Add(time.Second)); !early.EndedEarly || early.OffersPerSecond != 10 {
		t.Errorf("after an early exit: %+v", early)
	}
}
