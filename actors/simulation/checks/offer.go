package checks

import (
	"slices"
	"sort"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/offers"
	"github.com/troupe-project/troupe/messages/wire"
)

// Offers checks the life cycle of each offer. It begins with an OFFERS event with a new ID. It ends once: with a
// response from its framework, with a RESCIND, or when the framework's connection ends, after which no response is
// possible. A task may only start on valid offers of its own framework.
type Offers struct {
	verdict
	// masters are the IDs of all masters. They are part of other generated IDs, so two lives must not share one.
	masters map[string]bool
}

// NewOffers creates the checker.
func NewOffers() *Offers {
	return &Offers{verdict: verdict{name: "offers"}, masters: map[string]bool{}}
}

func (o *Offers) newListener(life actors.Life, at *turn) listener {
	if _, ok := life.Config.(*local.MasterConfig); !ok {
		return nil
	}
	return &offersTape{Offers: o, baseListener: baseListener{turn: at}, number: 1, refused: nothingAccepted}
}

// offerEnd contains the turns in which an offer was accepted, declined or rescinded.
type offerEnd struct{ answered, rescinded uint64 }

// nothingAccepted is the reason why tasks may not start in most turns.
const nothingAccepted = "it accepts no offers"

type offersTape struct {
	*Offers
	baseListener
	number uint64 // of the turn
	open   openOffers[offerEnd]
	// prefix of the master's offer IDs, and the number of the next one.
	prefix string
	next   uint64
	// sent are the batches sent to frameworks in this turn, and facts the changes sent to the view. They are compared
	// at the end of the turn, since their order doesn't matter.
	sent  []*offers.Batch
	facts []*local.MasterFact
	// refused is the reason why tasks may not start in this turn; "" if they may.
	refused string
	// cut: the turn handles the connection of a framework.
	cut bool
}

func (t *offersTape) Received(msg actors.Message) {
	switch msg := msg.(type) {
	case *schedulerv1.Call:
		t.call(msg)
	case *local.HandleSchedulerCall:
		t.call(msg.GetCall())
		t.declined(msg.GetDecline())
	case *local.DeclineOffers:
		t.declined(msg)
	case *local.NodeDisconnected, *local.ActorTerminated, *local.FrameworkFailoverDue:
		t.cut = true
	}
}

func (t *offersTape) call(call *schedulerv1.Call) {
	framework := call.GetFrameworkId().GetValue()
	switch call.GetType() {
	case schedulerv1.Call_SUBSCRIBE, schedulerv1.Call_TEARDOWN:
		t.cut = true
	case schedulerv1.Call_DECLINE:
		for _, id := range call.GetDecline().GetOfferIds() {
			t.answer(framework, t.find(id.GetValue()))
		}
	case schedulerv1.Call_ACCEPT:
		t.refused = "it contains no offer ID"
		var first *offer[offerEnd]
		for _, id := range call.GetAccept().GetOfferIds() {
			o := t.find(id.GetValue())
			switch {
			case !t.answer(framework, o):
				t.refused = "offer " + id.GetValue() + " is not open for framework " + framework
			case first == nil:
				t.refused, first = "", o
			case first.agent() != o.agent():
				t.refused = "its offers are for several agents"
			}
		}
	}
}

func (t *offersTape) declined(decline *local.DeclineOffers) {
	if decline.GetIdPrefix() != t.prefix {
		return
	}
	for i, first := range decline.GetFirsts() {
		for n := range uint64(decline.Counts[i]) {
			t.answer(decline.FrameworkId.GetValue(), t.open.find(first+n))
		}
	}
}

// find returns the offer with that ID if it is valid.
func (t *offersTape) find(id string) *offer[offerEnd] {
	prefix, number, ok := offers.SplitID(id)
	if !ok || prefix != t.prefix {
		return nil
	}
	return t.open.find(number)
}

// answer returns false if the framework has no such offer.
func (t *offersTape) answer(framework string, o *offer[offerEnd]) bool {
	if o == nil || o.FrameworkId.GetValue() != framework {
		return false
	}
	o.note().answered = t.number
	return true
}

func (t *offersTape) Sent(msg actors.Message) {
	switch msg := msg.(type) {
	case *offers.Batch:
		t.sent = append(t.sent, msg)
	case *schedulerv1.Event:
		if o := t.find(msg.GetRescind().GetOfferId().GetValue()); o != nil {
			o.note().rescinded = t.number
		}
	case *wire.RunTask:
		t.launched(msg.GetFramework().GetId().GetValue(), msg.GetTask().GetTaskId().GetValue())
	case *wire.RunTaskGroup:
		for _, task := range msg.GetTaskGroup().GetTasks() {
			t.launched(msg.GetFramework().GetId().GetValue(), task.GetTaskId().GetValue())
		}
	case *local.MasterViewChanged:
		t.facts = append(t.facts, msg.GetFacts()...)
	}
}

func (t *offersTape) launched(framework, task string) {
	if t.refused != "" {
		t.fail(t.now, t.self, "task %s of framework %s starts because of an invalid call: %s", task, framework, t.refused)
	}
}

func (t *offersTape) learn(fact *local.MasterFact) {
	switch fact := fact.GetFact().(type) {
	case *local.MasterFact_Master:
		t.nameMaster(fact.Master.GetMaster().GetId())
	case *local.MasterFact_OffersMade:
		t.made(fact.OffersMade)
	case *local.MasterFact_LotDivided:
		t.open.divided(fact.LotDivided)
	case *local.MasterFact_OffersEnded:
		t.ended(fact.OffersEnded)
	}
}

func (t *offersTape) nameMaster(id string) {
	prefix := id + "-O"
	if t.prefix == prefix {
		return
	}
	if t.masters[id] {
		t.fail(t.now, t.self, "uses the ID %s of an earlier master, so their offers have the same IDs", id)
	}
	t.masters[id] = true
	t.prefix = prefix
}

// made records a batch, which must be the next one of those sent: events and changes have the same order.
func (t *offersTape) made(batch *offers.Batch) {
	if len(t.sent) == 0 {
		t.fail(t.now, t.self, "offer %s is created but not sent", offers.ID(batch, 0))
		return
	}
	sent := t.sent[0]
	t.sent = t.sent[1:]
	switch {
	case sent.First != batch.First || len(sent.Agents) != len(batch.Agents):
		t.fail(t.now, t.self, "offer %s and %d more are sent, but offer %s and %d more were created",
			offers.ID(sent, 0), len(sent.Agents)-1, offers.ID(batch, 0), len(batch.Agents)-1)
		return
	case batch.IdPrefix != t.prefix || batch.First < t.next:
		t.fail(t.now, t.self, "offer ID %s is not new: the next one is %s%d", offers.ID(batch, 0), t.prefix, t.next)
		return
	}
	t.next = batch.First + uint64(len(batch.Agents))
	t.open.made(batch, t.now)
}

// ended removes offers, which must have a reason to end.
func (t *offersTape) ended(fact *local.OffersEnded) {
	batch, places := t.open.ended(fact)
	if len(places) < max(1, len(fact.Places)) {
		t.fail(t.now, t.self, "offers end that are not open: %v of the batch that starts with %s%d", fact.Places, t.prefix, fact.First)
	}
	for _, place := range places {
		if last := batch.notes[place]; last.answered != t.number && last.rescinded != t.number && !t.cut {
			t.fail(t.now, t.self, "offer %s ends without an answer, but framework %s receives no RESCIND",
				offers.ID(batch.Batch, place), batch.FrameworkId.GetValue())
		}
	}
}

// TurnEnded checks that the view was notified of all offers.
func (t *offersTape) TurnEnded() {
	for _, fact := range t.facts {
		t.learn(fact)
	}
	t.facts = t.facts[:0]
	if len(t.sent) > 0 {
		t.fail(t.now, t.self, "offer %s is sent, but the master doesn't count it as open", offers.ID(t.sent[0], 0))
	}
	t.sent = t.sent[:0]
	t.number++
	t.refused, t.cut = nothingAccepted, false
}

// openOffers contains a master's batches with outstanding offers, ordered by number, and a checker's notes about each
// offer. The notes of a batch are stored in a slice, since a map would need a memory access for each of ten thousand
// offers.
type openOffers[T any] []*openBatch[T]

type openBatch[T any] struct {
	offers.Outstanding
	since time.Time
	notes []T // by position
}

// offer is an offer in a batch.
type offer[T any] struct {
	*openBatch[T]
	place int
}

func (o *offer[T]) note() *T      { return &o.notes[o.place] }
func (o *offer[T]) agent() uint32 { return o.Agents[o.place] }

// after returns the index of the first batch that begins after the number.
func (o openOffers[T]) after(number uint64) int {
	return sort.Search(len(o), func(i int) bool { return o[i].First > number })
}

// find returns the offer with that number, or nil if it is not outstanding.
func (o openOffers[T]) find(number uint64) *offer[T] {
	if i := o.after(number) - 1; i >= 0 && number-o[i].First < uint64(len(o[i].Agents)) && o[i].Has(int(number-o[i].First)) {
		return &offer[T]{o[i], int(number - o[i].First)}
	}
	return nil
}

func (o *openOffers[T]) made(batch *offers.Batch, now time.Time) *openBatch[T] {
	open := &openBatch[T]{Outstanding: offers.New(batch), since: now, notes: make([]T, len(batch.Agents))}
	*o = slices.Insert(*o, o.after(batch.First), open)
	return open
}

// ended returns the batch and the positions of the offers that have ended, as far as they were outstanding.
func (o *openOffers[T]) ended(fact *local.OffersEnded) (batch *openBatch[T], places []int) {
	i := o.after(fact.First) - 1
	if i < 0 || (*o)[i].First != fact.First {
		return nil, nil
	}
	batch = (*o)[i]
	places = slices.AppendSeq(make([]int, 0, max(len(fact.Places), batch.Left())), batch.Among(fact.Places))
	if batch.End(fact.Places); batch.Left() == 0 {
		*o = slices.Delete(*o, i, i+1)
	}
	return batch, places
}

func (o *openOffers[T]) divided(fact *local.OfferBatchSplit) {
	i := o.after(fact.First) - 1
	if i < 0 || (*o)[i].First != fact.First {
		return
	}
	whole := (*o)[i]
	*o = slices.Delete(*o, i, i+1)
	for _, one := range whole.Divided() {
		o.made(one, whole.since).notes[0] = whole.notes[one.First-whole.First]
	}
}
