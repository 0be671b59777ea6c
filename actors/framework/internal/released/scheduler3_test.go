package released

import (
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/journal"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/trouble"
)

func init() { schedulers["e4025927"] = func() framework.Scheduler { return &third{} } }

// third adds requests, a journal, held offers, deadlines and reports of problems.
type third struct {
	second
	journal   journal.Journal
	offers    framework.HeldOffers
	deadlines framework.Deadlines
	lostCalls framework.LostCalls
	troubles  framework.TroubleWatch
}

func (f *third) Offers(s *framework.Session, offers []*mesos.Offer) {
	f.offers.Timeout = 10 * time.Second
	switch f.roll(s).Intn(6) {
	case 0:
		f.journal.Keep("launch", offers[0].GetId())
		f.journal.Forget("old")
		f.journal.Accept(offers[0], []*mesos.Offer_Operation{{
			Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{f.task(s)}}}})
		f.journal.Write(s)
		return
	case 1, 2:
		f.offers.Add(offers...)
		f.offers.PlaceAll([]*mesos.TaskInfo{f.task(s), f.task(s)}, nil)
	default:
		f.offers.Add(offers...)
		task := f.task(s)
		f.offers.Place(task, nil)
		f.offers.Place(f.task(s), nil)
		f.deadlines.Set(s, task.GetName(), time.Minute)
	}
	f.offers.Settle(s)
}

func (f *third) Update(s *framework.Session, status *mesos.TaskStatus) {
	f.second.Update(s, status)
	f.deadlines.Drop(s, status.GetTaskId().GetValue())
	f.troubles.Begin(s)
	f.troubles.Await(s, status.GetState().IsTerminal(), wrapperspb.Bool(true))
}

func (f *third) Receive(s *framework.Session, msg actors.Message) {
	if id, due := f.deadlines.Due(msg); due {
		s.Kill(id)
	}
	f.offers.Due(s, msg)
	switch msg.(type) {
	case *wrapperspb.BoolValue:
		f.troubles.Report(s, []*trouble.Trouble{{Text: taskID(f.roll(s))}})
	case *wrapperspb.Int32Value:
		f.lostCalls.Due()
		s.Reconcile()
	}
	f.second.Receive(s, msg)
}

func (f *third) Request(s *framework.Session, request *local.HandleRequest) {
	var job int
	switch err := framework.ReadJSON(request, &job); {
	case err != nil:
		s.Reply(framework.Refusal(400, err.Error()))
	case job == 8:
		s.Reply(framework.Answer(func() {}))
	default:
		f.journal.KeepJSON("job", job)
		f.journal.Answer(s, framework.Answer(job))
		f.journal.Write(s)
	}
}

func (f *third) Restored(s *framework.Session, entries []*local.Entry) error {
	for _, entry := range entries {
		if entry.GetKey() == "job" {
			note(s, "job", journal.ReadJSON(entry, new(int)))
		}
	}
	return f.second.Restored(s, entries)
}

func (f *third) Stored(s *framework.Session, change uint64) { f.journal.Stored(s, change) }

func (f *third) Rescinded(s *framework.Session, id *mesos.OfferID) { f.offers.Rescinded(s, id) }

func (f *third) Disconnected(s *framework.Session, reason string) {
	f.offers.Disconnected(s, reason)
	f.journal.KeepJSON("disconnected", reason)
	f.journal.Write(s)
}

func (f *third) Refused(s *framework.Session, call schedulerv1.Call_Type, _ string) {
	f.lostCalls.Refused(s, call, wrapperspb.Int32(1))
}
