package view

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/rights"
)

// Event is a change for subscribers. It is immutable and shared by all of them.
type Event struct {
	Type masterv1.Event_Type
	// Fact is the change from which the event was created.
	Fact *local.MasterFact
	// Agent is set if an agent was added, and Framework, without its tasks, if a framework was added or updated.
	Agent     *Agent
	Framework *Framework
	// of is the framework that the event or its task belongs to; nil: none.
	of *mesos.FrameworkInfo

	encoded [forms]struct {
		sync.Once
		bytes []byte
	}
	size int // of Fact in bytes
}

// Encoded returns the event in a format. It is encoded once.
func (e *Event) Encoded(form Form, encode func(*Event) []byte) []byte {
	encoded := &e.encoded[form]
	encoded.Do(func() { encoded.bytes = encode(e) })
	return encoded.bytes
}

// To returns the event as a reader may view it; nil: it is hidden. In most cases this is the event itself, whose
// encoding is shared.
func (e *Event) To(who rights.Set) *Event {
	if len(who) == 0 {
		return e
	}
	if e.of != nil && !who.SeesFramework(e.of) {
		return nil
	}
	switch e.Type {
	case masterv1.Event_TASK_ADDED, masterv1.Event_TASK_UPDATED:
		if e.of == nil || !who.SeesTask(e.Fact.GetTask().Task, e.of) {
			return nil
		}
		if seen := withVisibleValues(who, e.of, e.Fact); seen != e.Fact {
			return &Event{Type: e.Type, Fact: seen}
		}
	case masterv1.Event_FRAMEWORK_ADDED, masterv1.Event_FRAMEWORK_UPDATED:
		if who.SeesOnlyGroups() {
			return &Event{Type: e.Type, Framework: e.Framework.to(who)}
		}
	case masterv1.Event_FRAMEWORK_REMOVED:
		if who.SeesOnlyGroups() {
			seen := proto.CloneOf(e.Fact)
			seen.GetFramework().Framework = who.VisibleInfo(e.of)
			return &Event{Type: e.Type, Fact: seen}
		}
	case masterv1.Event_AGENT_ADDED:
		if seen := e.Agent.to(who); seen != e.Agent {
			return &Event{Type: e.Type, Fact: e.Fact, Agent: seen}
		}
	}
	return e
}

// eventsLimit is the maximum total size of changes that are kept for slow subscribers, which corresponds to some
// seconds on the busiest cluster. All subscribers share this memory.
const eventsLimit = 64 << 20

// ErrMissed means that events were discarded before the subscriber had read them.
var ErrMissed = errors.New("subscriber reads too slowly: it must subscribe again")

// lingering is how long events are kept for a disconnected subscriber, which may resume.
const lingering = time.Minute

// events contains the latest events, numbered from 0. They are kept while there are subscribers, and for some time
// afterwards.
type events struct {
	subscribers atomic.Int64
	// wanted is the number of current subscribers and of those that may resume.
	wanted atomic.Int64
	// of distinguishes these events from those of other masters and terms.
	of string

	mu        sync.Mutex
	first     uint64 // number of kept[0]
	kept      []*Event
	size      int           // of all kept events
	published chan struct{} // closed with the next event; nil if nobody waits
}

// Subscription reads events in order. It supports only one reader.
type Subscription struct {
	events *events
	next   uint64
}

// Subscribe returns a subscription. The view keeps events until it is closed. Follow sets its start.
func (v *OfMaster) Subscribe() *Subscription {
	v.events.subscribers.Add(1)
	v.events.wanted.Add(1)
	return &Subscription{events: &v.events}
}

// Subscribers returns the number of subscriptions.
func (v *OfMaster) Subscribers() int { return int(v.events.subscribers.Load()) }

// Close ends a subscription. Some time after the last one, events are no longer kept.
func (s *Subscription) Close() {
	s.events.subscribers.Add(-1)
	time.AfterFunc(lingering, s.events.release)
}

// release ends the time during which a subscription can be resumed.
func (e *events) release() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.wanted.Add(-1) > 0 {
		return
	}
	e.drop(len(e.kept))
	e.first++ // Events are no longer numbered from here on, so a subscriber that has read all events until now must not be able to resume.
}

// Position returns the position of the next event for Resume. The part after the last colon is its number.
func (s *Subscription) Position() string { return s.events.of + ":" + strconv.FormatUint(s.next, 10) }

// Resume continues at a position of an earlier subscription. If events since then are missing, it returns false and
// does nothing.
func (s *Subscription) Resume(place string) bool {
	of, text, _ := strings.Cut(place, ":")
	next, err := strconv.ParseUint(text, 10, 64)
	if err != nil || of != s.events.of {
		return false
	}
	s.events.mu.Lock()
	defer s.events.mu.Unlock()
	if next < s.events.first || next > s.events.first+uint64(len(s.events.kept)) {
		return false
	}
	s.next = next
	return true
}

// Follow continues with the first event after the state.
func (s *Subscription) Follow(state *EncodedState) { s.next = state.Events }

// Next waits for the next event. It returns ErrMissed if the event was discarded.
func (s *Subscription) Next(ctx context.Context) (*Event, error) {
	event, err := s.await(ctx)
	if event != nil {
		s.next++
	}
	return event, err
}

// Await waits until there is a next event without reading it.
func (s *Subscription) Await(ctx context.Context) error {
	_, err := s.await(ctx)
	return err
}

func (s *Subscription) await(ctx context.Context) (*Event, error) {
	for ctx.Err() == nil {
		event, published, err := s.events.at(s.next)
		if event != nil || err != nil {
			return event, err
		}
		select {
		case <-published:
		case <-ctx.Done():
		}
	}
	return nil, context.Cause(ctx)
}

// Number returns the number of the next event.
func (s *Subscription) Number() uint64 { return s.next }

// End returns the number of the first event that doesn't exist yet.
func (s *Subscription) End() uint64 { return s.events.end() }

// Skip continues with a later event.
func (s *Subscription) Skip(to uint64) { s.next = to }

// Until returns the events from the next one up to a number, without reading them.
func (s *Subscription) Until(end uint64) ([]*Event, error) {
	s.events.mu.Lock()
	defer s.events.mu.Unlock()
	if s.next < s.events.first {
		return nil, ErrMissed
	}
	var list []*Event
	for number := s.next; number < min(end, s.events.first+uint64(len(s.events.kept))); number++ {
		list = append(list, s.events.kept[number-s.events.first])
	}
	return list, nil
}

// at returns the event with this number, or a channel that is closed when it exists.
func (e *events) at(number uint64) (*Event, <-chan struct{}, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if number < e.first {
		return nil, nil, ErrMissed
	}
	if at := number - e.first; at < uint64(len(e.kept)) {
		return e.kept[at], nil, nil
	}
	if e.published == nil {
		e.published = make(chan struct{})
	}
	return nil, e.published, nil
}

// end returns the number of the next event.
func (e *events) end() uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.first + uint64(len(e.kept))
}

func (e *events) add(event *Event) {
	event.size = proto.Size(event.Fact)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.kept = append(e.kept, event)
	e.size += event.size
	surplus := 0
	for left := e.size; left > eventsLimit && surplus < len(e.kept)-1; surplus++ {
		left -= e.kept[surplus].size
	}
	e.drop(surplus)
	if e.published != nil {
		close(e.published)
		e.published = nil
	}
}

// drop removes the n oldest events.
func (e *events) drop(n int) {
	for i := range e.kept[:n] {
		e.size -= e.kept[i].size
		e.kept[i] = nil // the array may still be in use
	}
	e.first += uint64(n)
	if e.kept = e.kept[n:]; len(e.kept) == 0 {
		e.kept = nil
	}
}

// applyAndTell applies a change and adds the event for subscribers.
func (v *OfMaster) applyAndTell(fact *local.MasterFact) {
	if v.events.wanted.Load() == 0 {
		v.apply(fact)
		return
	}
	kind := v.eventType(fact) // depends on the previous state
	v.apply(fact)
	if kind == masterv1.Event_UNKNOWN {
		return
	}
	event := &Event{Type: kind, Fact: fact}
	switch kind {
	case masterv1.Event_TASK_ADDED, masterv1.Event_TASK_UPDATED:
		event.of = v.frameworkNode(fact.GetTask().Task.GetFrameworkId().GetValue()).fact.GetFramework()
	case masterv1.Event_FRAMEWORK_REMOVED:
		event.of = fact.GetFramework().Framework
	case masterv1.Event_AGENT_ADDED:
		node := v.agentNode(fact.GetAgent().Agent.GetId().GetValue())
		event.Agent = &Agent{Agent: state.Agent{Fact: node.fact, Total: node.total.Value(), Used: node.used.Value()}}
	case masterv1.Event_FRAMEWORK_ADDED, masterv1.Event_FRAMEWORK_UPDATED:
		node := v.frameworkNode(fact.GetFramework().Framework.GetId().GetValue())
		event.of = node.fact.Framework
		event.Framework = &Framework{Framework: node.summary(), Offers: node.offers.values(v.numbered)}
	}
	v.events.add(event)
}

// eventType returns the type of event for a change, or UNKNOWN if there is none.
func (v *OfMaster) eventType(fact *local.MasterFact) masterv1.Event_Type {
	switch fact := fact.Fact.(type) {
	case *local.MasterFact_Agent:
		if node := v.agents.Get(fact.Agent.Agent.GetId().GetValue()); node == nil || node.fact == nil {
			return masterv1.Event_AGENT_ADDED
		}
	case *local.MasterFact_AgentForgotten:
		// For other reasons, subscribers receive events for the tasks.
		if fact.AgentForgotten.Reason == local.AgentForgotten_REMOVED {
			return masterv1.Event_AGENT_REMOVED
		}
	case *local.MasterFact_Framework:
		return v.frameworkEventType(fact.Framework)
	case *local.MasterFact_Task:
		return v.taskEventType(fact.Task)
	}
	return masterv1.Event_UNKNOWN
}

func (v *OfMaster) frameworkEventType(now *local.FrameworkChanged) masterv1.Event_Type {
	var before *local.FrameworkChanged
	if node := v.findFramework(now.Framework.GetId().GetValue()); node != nil {
		before = node.fact
	}
	switch {
	case now.Completed && before != nil && !before.Completed:
		return masterv1.Event_FRAMEWORK_REMOVED
	case now.Completed:
		return masterv1.Event_UNKNOWN
	case before == nil || before.Completed:
		return masterv1.Event_FRAMEWORK_ADDED
	case before.Active != now.Active || before.Connected != now.Connected || before.Recovered != now.Recovered ||
		before.ReregisteredTime != now.ReregisteredTime || !proto.Equal(before.Framework, now.Framework) ||
		!proto.Equal(before.OfferConstraints, now.OfferConstraints):
		return masterv1.Event_FRAMEWORK_UPDATED
	}
	return masterv1.Event_UNKNOWN // it suppressed or revived offers, for which there is no event
}

func (v *OfMaster) taskEventType(now *local.TaskChanged) masterv1.Event_Type {
	var before *Task
	if node := v.findFramework(now.Task.GetFrameworkId().GetValue()); node != nil {
		before, _ = node.tasks.former(keyOf(now.Task), now.Shelf)
	}
	switch {
	case before == nil:
		return masterv1.Event_TASK_ADDED
	case before.GetState() != now.Task.GetState(), isCheck(now.Status), explainsEnd(now.Status, before):
		return masterv1.Event_TASK_UPDATED
	}
	return masterv1.Event_UNKNOWN
}

// explainsEnd reports whether a status is the first one with the reason for a terminal state. The state can be known
// earlier, because every status from an agent contains the latest state.
func explainsEnd(status *mesos.TaskStatus, before *Task) bool {
	return status.GetState().IsTerminal() && !slices.ContainsFunc(before.GetStatuses(), func(earlier *mesos.TaskStatus) bool {
		return earlier.GetState().IsTerminal()
	})
}

// isCheck reports whether a status contains the result of a check, which causes an event even if the state is the same.
func isCheck(status *mesos.TaskStatus) bool {
	switch status.GetReason() {
	case mesos.TaskStatus_REASON_TASK_CHECK_STATUS_UPDATED, mesos.TaskStatus_REASON_TASK_HEALTH_CHECK_STATUS_UPDATED:
		return true
	}
	return false
}
