package framework

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// packer launches tasks in order. Each task is named after the number of CPUs that it needs.
type packer struct {
	HeldOffers
	waiting  []string
	together bool
}

func (p *packer) Offers(s *Session, offers []*mesos.Offer) {
	p.Add(offers...)
	if p.together {
		p.placeAll()
		p.Settle(s)
		return
	}
	var left []string
	for i, cpus := range p.waiting {
		task := Command(fmt.Sprintf("%s/%d", cpus, i), "true", "cpus:"+cpus)
		if p.Place(task, nil) == nil {
			left = append(left, cpus)
		}
	}
	p.waiting = left
	p.Settle(s)
}

// placeAll launches waiting tasks only together, each on its own agent.
func (p *packer) placeAll() {
	var tasks []*mesos.TaskInfo
	for i, cpus := range p.waiting {
		tasks = append(tasks, Command(fmt.Sprintf("%s/%d", cpus, i), "true", "cpus:"+cpus))
	}
	if p.PlaceAll(tasks, func(offer *mesos.Offer, before []*mesos.Offer) bool {
		return !slices.ContainsFunc(before, func(o *mesos.Offer) bool { return o.GetAgentId().GetValue() == offer.GetAgentId().GetValue() })
	}) != nil {
		p.waiting = nil
	}
}

func (*packer) Update(*Session, *mesos.TaskStatus)       {}
func (p *packer) Receive(s *Session, msg actors.Message) { p.Due(s, msg) }

// shop is a master that sends offers to a packer.
type shop struct {
	*testing.T
	rt     *actortest.Runtime
	packer *packer
	offers int
}

var master = actors.PID{Name: "master", Address: "10.0.0.1:5050"}

func newShop(t *testing.T, waiting ...string) *shop {
	s := &shop{T: t, packer: &packer{waiting: waiting}}
	config := &local.FrameworkConfig{Info: &mesos.FrameworkInfo{Name: new("packer")}, MasterPid: master.Text()}
	s.rt = actortest.New(actors.PID{Name: "framework", Address: "10.0.0.9:0"}, New(config, s.packer))
	s.rt.Start()
	s.rt.Receive(master, &schedulerv1.Event{
		Type:       schedulerv1.Event_SUBSCRIBED.Enum(),
		Subscribed: &schedulerv1.Event_Subscribed{FrameworkId: &mesos.FrameworkID{Value: new("F")}, HeartbeatIntervalSeconds: new(1e6)},
	})
	return s
}

// offer sends numbered offers with the given CPUs, such as "S1:2 S2:4", and compares the actions of the packer with
// want.
func (s *shop) offer(places, want string) {
	s.Helper()
	event := &schedulerv1.Event{Type: schedulerv1.Event_OFFERS.Enum(), Offers: &schedulerv1.Event_Offers{}}
	for place := range strings.FieldsSeq(places) {
		agent, cpus, _ := strings.Cut(place, ":")
		s.offers++
		event.Offers.Offers = append(event.Offers.Offers, &mesos.Offer{
			Id: &mesos.OfferID{Value: new(fmt.Sprint(s.offers))}, AgentId: &mesos.AgentID{Value: &agent}, Resources: MustParse("cpus:" + cpus).Protos(),
		})
	}
	s.expect(s.rt.Receive(master, event), want)
}

func (s *shop) expect(effects actortest.Effects, want string) {
	s.Helper()
	var did []string
	for _, call := range actortest.SentOf[*schedulerv1.Call](effects) {
		var ids, tasks []string
		for _, id := range append(call.GetAccept().GetOfferIds(), call.GetDecline().GetOfferIds()...) {
			ids = append(ids, id.GetValue())
		}
		for _, operation := range call.GetAccept().GetOperations() {
			for _, task := range operation.GetLaunch().GetTaskInfos() {
				cpus, _, _ := strings.Cut(task.GetTaskId().GetValue(), "/")
				tasks = append(tasks, cpus)
			}
		}
		line := fmt.Sprint(call.GetType(), " ", strings.Join(ids, "+"))
		if len(tasks) > 0 {
			line += " for " + strings.Join(tasks, ",")
		}
		if refuse := call.GetDecline().GetFilters().GetRefuseSeconds(); refuse != 5 {
			line += fmt.Sprintf(" for %vs", refuse)
		}
		did = append(did, strings.TrimSuffix(line, " for 0s"))
	}
	if got := strings.Join(did, "; "); got != want {
		s.Errorf("did %q, want %q", got, want)
	}
}

// Two offers from an agent together have enough resources for a task that fits into neither of them.
func TestOffersOfSameAgentAreCombined(t *testing.T) {
	s := newShop(t, "3", "1", "1")
	s.offer("S1:2 S2:1 S1:2 S3:1", "ACCEPT 1+3 for 3,1; ACCEPT 2 for 1; DECLINE 4")
}

// The agent that is closest to having enough resources is held for the large task. Small tasks run elsewhere.
func TestOffersAreHeldForLargeTask(t *testing.T) {
	s := newShop(t, "4", "1", "2")
	s.offer("S1:1 S2:3 S3:2", "ACCEPT 1 for 1; ACCEPT 3 for 2")
	s.offer("S3:3", "DECLINE 4")
	s.offer("S2:1", "ACCEPT 2+5 for 4")
	s.expect(s.rt.Advance(time.Hour), "") // Nothing is held any more.
}

// Members of a gang are launched only when there are enough resources for all of them.
func TestPlaceTasksTogether(t *testing.T) {
	s := newShop(t, "2", "2", "1")
	s.packer.together = true
	s.offer("S1:8 S2:2 S4:0.5 S5:0.1", "DECLINE 4; REQUEST ") // S4 may soon have enough for the last task.
	s.offer("S3:1", "ACCEPT 1 for 2; ACCEPT 2 for 2; ACCEPT 5 for 1; DECLINE 3")
	s.expect(s.rt.Advance(time.Hour), "")
}

// Offers are released as soon as the master says that the tasks can never fit, and aren't held again for them until the timeout.
func TestNoOffersAreHeldForImpossibleGang(t *testing.T) {
	s := newShop(t, "2", "2", "2")
	s.packer.together = true
	s.offer("S1:2 S2:2", "REQUEST ")
	refusal := &wire.SchedulerCallRefused{Type: schedulerv1.Call_REQUEST.Enum(), Status: new(uint32(statusConflict))}
	s.expect(s.rt.Receive(master, refusal), "DECLINE 1; DECLINE 2")
	s.offer("S1:2 S2:2", "DECLINE 3+4")
	s.expect(s.rt.Advance(time.Minute), "")
	s.offer("S1:2 S2:2", "REQUEST ")
}

// A task that is too large for every agent blocks one agent half of the time.
func TestHeldOffersAreDeclinedAfterTimeout(t *testing.T) {
	s := newShop(t, "64")
	s.offer("S1:1 S2:3", "DECLINE 1")
	s.expect(s.rt.Advance(59*time.Second), "")
	s.expect(s.rt.Advance(time.Second), "DECLINE 2 for 60s")
	s.packer.waiting = append(s.packer.waiting, "1")
	s.offer("S1:1 S2:3", "ACCEPT 3 for 1; DECLINE 4")
	s.expect(s.rt.Advance(time.Minute), "")
	s.offer("S1:1 S2:3", "DECLINE 5")
}

// Offers that are no longer valid are not used.
func TestRescindedHeldOffers(t *testing.T) {
	s := newShop(t, "4")
	s.offer("S1:3", "")
	s.rt.Receive(master, &schedulerv1.Event{
		Type: schedulerv1.Event_RESCIND.Enum(), Rescind: &schedulerv1.Event_Rescind{OfferId: &mesos.OfferID{Value: new("1")}},
	})
	s.offer("S1:3", "")
	s.offer("S1:1", "ACCEPT 2+3 for 4")
	s.packer.waiting = []string{"4"}
	s.offer("S1:3", "")
	s.rt.Receive(actors.PID{}, &local.NodeDisconnected{Pid: master.Text()})
	s.expect(s.rt.Advance(time.Second).Where(func(e actortest.Effect) bool {
		call, ok := e.Msg.(*schedulerv1.Call)
		return ok && call.GetType() != schedulerv1.Call_SUBSCRIBE
	}), "")
	if s.packer.agents.Len() != 0 {
		t.Error("offers of a disconnected master are still held")
	}
}

func TestHelperTypesCanBeImages(t *testing.T) {
	if err := image.Check(New(&local.FrameworkConfig{}, &packer{})); err != nil {
		t.Error(err)
	}
}
