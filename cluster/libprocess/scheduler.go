package libprocess

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v0"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/offers"
	"github.com/troupe-project/troupe/messages/wire"
)

// kindFramework is the transport's name for schedulers.
const kindFramework = "framework"

// recoveryPause is the delay before a subscription that came too early is repeated.
const recoveryPause = 50 * time.Millisecond

// scheduler is a subscribed libmesos scheduler. The master treats it as an actor of another node.
type scheduler struct {
	process

	mu           sync.Mutex
	subscription *subscription // the last one
	framework    *mesos.FrameworkID
	// offers are the offers without a response.
	offers map[string]struct{}
}

// hear handles a message of a scheduler.
func (s *master) hear(by origin, from UPID, message proto.Message) error {
	asked, err := subscriptionOf(message)
	if err != nil {
		return s.refuse(by, from, err)
	}
	if asked != nil {
		return s.subscribe(by, from, asked)
	}
	call, err := callOf(message)
	if err != nil {
		return err
	}
	one, err := s.subscribed(by, from)
	if err != nil {
		return err
	}
	transport.Linked(by.ctx)
	if _, aborted := message.(*v0.DeactivateFrameworkMessage); aborted {
		s.forgetScheduler(from)
		one.returnOffers()
	}
	return one.call(call)
}

// subscribe registers a scheduler, and forwards its subscription to the master.
func (s *master) subscribe(by origin, from UPID, asked *subscription) error {
	p, err := s.reach(by, from.Address)
	if err != nil {
		return err
	}
	principal, admitted := s.principalOf(p, by, from.ID, kindFramework)
	if !admitted {
		return s.refuse(by, from, calls.Invalidf("Framework at %s is not authenticated", from))
	}
	one, err := s.schedulerOf(p, from.ID, principal)
	if err != nil {
		return err
	}
	transport.Linked(by.ctx)
	s.missing.Lock()
	delete(s.lost, from)
	s.missing.Unlock()
	one.mu.Lock()
	one.subscription = asked
	one.mu.Unlock()
	err = one.subscribe(asked)
	if err == nil || errors.Is(err, access.ErrTooManyCalls) || errors.Is(err, transport.ErrLinkOver) {
		return err // the scheduler retries
	}
	return s.refuse(by, from, err)
}

// refuse sends an error, after which a scheduler permanently stops. Use it only for permanent errors.
func (s *master) refuse(by origin, from UPID, cause error) error {
	p, err := s.reach(by, from.Address)
	if err != nil {
		return err
	}
	p.send(masterName, from.ID, &v0.FrameworkErrorMessage{Message: new(cause.Error())})
	return cause
}

func (s *scheduler) subscribe(asked *subscription) error {
	if asked.returns {
		return s.link.Deliver(masterName, s.id, &wire.Resubscribe{Call: asked.call})
	}
	return s.link.Deliver(masterName, s.id, asked.call)
}

// subscribeLater repeats a subscription that arrived before the master had read its registry. The driver itself would
// retry only after seconds.
func (s *scheduler) subscribeLater() {
	s.mu.Lock()
	asked := s.subscription
	s.mu.Unlock()
	time.AfterFunc(recoveryPause, func() {
		s.mu.Lock()
		isLatest := s.subscription == asked
		s.mu.Unlock()
		if isLatest {
			_ = s.subscribe(asked) // fails only if the link has ended; otherwise it was allowed before
		}
	})
}

// schedulerOf returns or creates the scheduler with this ID. If its principal has changed, it is a new one.
func (s *master) schedulerOf(p *peer, id, principal string) (*scheduler, error) {
	one, _ := p.find(id).(*scheduler)
	if one != nil {
		if one.link.Peer().Principal == principal {
			return one, nil
		}
		one.link.Close(errAnew)
	}
	one = &scheduler{process: process{master: s, peer: p, id: id}, offers: map[string]struct{}{}}
	return one, one.join(kindFramework, principal, one)
}

// call forwards a call to the master.
func (s *scheduler) call(call *schedulerv1.Call) error {
	s.mu.Lock()
	for _, ids := range [][]*mesos.OfferID{call.GetAccept().GetOfferIds(), call.GetDecline().GetOfferIds()} {
		for _, id := range ids {
			delete(s.offers, id.GetValue())
		}
	}
	s.mu.Unlock()
	err := s.link.Deliver(masterName, s.id, call)
	if errors.Is(err, access.ErrTooManyCalls) {
		// As in Mesos, the scheduler is stopped, because it would otherwise assume that the call succeeded.
		s.tell(&v0.FrameworkErrorMessage{Message: new(fmt.Sprintf("%s dropped: %v", call.GetType(), err))})
	}
	return err
}

// returnOffers declines the open offers of an aborted driver.
func (s *scheduler) returnOffers() {
	s.mu.Lock()
	framework := s.framework
	left := slices.Sorted(maps.Keys(s.offers))
	s.mu.Unlock()
	if len(left) == 0 {
		return
	}
	decline := &schedulerv1.Call_Decline{}
	for _, id := range left {
		decline.OfferIds = append(decline.OfferIds, &mesos.OfferID{Value: &id})
	}
	_ = s.call(&schedulerv1.Call{Type: schedulerv1.Call_DECLINE.Enum(), FrameworkId: framework, Decline: decline})
}

func (s *scheduler) tell(message proto.Message) { s.peer.send(masterName, s.id, message) }

// Carry implements transport.Carrier. It runs in the master's turn, so it must not panic.
func (s *scheduler) Carry(_ string, message proto.Message) {
	defer func() {
		if cause := recover(); cause != nil {
			s.master.config.Log.Error().Str("panic", fmt.Sprint(cause)).Bytes("stack", debug.Stack()).Msg("failed to notify a libmesos scheduler")
			go s.peer.end(errPanicked)
		}
	}()
	switch message := message.(type) {
	case *offers.Batch:
		s.offer(message)
	case *schedulerv1.Event:
		s.event(message)
	case *wire.SchedulerCallRefused:
		s.refused(message)
	}
}

func (s *scheduler) event(event *schedulerv1.Event) {
	s.mu.Lock()
	defer s.mu.Unlock() // also keeps the order of messages
	switch event.GetType() {
	case schedulerv1.Event_SUBSCRIBED:
		registered := s.registered(event.GetSubscribed())
		s.master.remember(UPID{s.id, s.peer.address}, s.lostScheduler())
		s.tell(registered)
		return
	case schedulerv1.Event_ERROR:
		s.master.forgetScheduler(UPID{s.id, s.peer.address}) // the driver aborts, although the program may continue
	case schedulerv1.Event_RESCIND:
		delete(s.offers, event.GetRescind().GetOfferId().GetValue())
	}
	if message := messageOf(event, s.framework, masterName+"@"+s.peer.server.address); message != nil {
		s.tell(message)
	}
}

// offer sends offers with a pid for each, to which the driver sends messages for executors.
func (s *scheduler) offer(batch *offers.Batch) {
	agents := offers.Agents(batch)
	message := &v0.ResourceOffersMessage{Offers: offers.Of(batch, agents), Pids: make([]string, len(batch.Agents))}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, offer := range message.Offers {
		s.offers[offer.GetId().GetValue()] = struct{}{}
		message.Pids[i] = s.pidOf(agents.At(batch.Agents[i]))
	}
	s.tell(message)
}

// pidOf returns the address to which the driver sends messages for executors of an agent. Drivers keep it after a
// master failover, so it is the agent's own address. For agents that would drop the messages, it is this master, which
// forwards them.
func (s *scheduler) pidOf(to *local.OfferedAgent) string {
	url := to.GetUrl()
	host, err := netip.ParseAddr(url.GetAddress().GetIp())
	agent := UPID{strings.TrimPrefix(url.GetPath(), "/"), netip.AddrPortFrom(host, uint16(url.GetAddress().GetPort()))}
	_, isSlave := s.master.peerAt(agent.Address).find(agent.ID).(*slave)
	if err == nil && (to.HearsSchedulers && s.usesListenAddress(host) || isSlave) {
		return agent.String()
	}
	return masterName + "@" + s.master.address
}

// usesListenAddress reports whether connections of the scheduler to a host come from its listen address, as Troupe
// agents require.
func (s *scheduler) usesListenAddress(to netip.Addr) bool {
	own := s.peer.address.Addr()
	return s.peer.host == own && (!own.IsLoopback() || to.IsLoopback())
}

// registered returns the response to a subscription: re-registered if the scheduler was registered before, with this
// master and over this connection, otherwise registered. The caller must hold the lock.
func (s *scheduler) registered(event *schedulerv1.Event_Subscribed) proto.Message {
	again := s.framework != nil && s.subscription.returns
	s.framework = event.GetFrameworkId()
	clear(s.offers)
	if again {
		return &v0.FrameworkReregisteredMessage{FrameworkId: event.FrameworkId, MasterInfo: event.MasterInfo}
	}
	return &v0.FrameworkRegisteredMessage{FrameworkId: event.FrameworkId, MasterInfo: event.MasterInfo}
}

// refused handles the master's rejection of a call. Libmesos only supports errors that stop the scheduler. They are
// sent for permanently rejected subscriptions, which it would otherwise retry forever, and for rejected framework
// updates, which it would otherwise consider successful.
func (s *scheduler) refused(refusal *wire.SchedulerCallRefused) {
	subscribing, early := refusal.GetType() == schedulerv1.Call_SUBSCRIBE, refusal.GetStatus() == http.StatusServiceUnavailable
	switch {
	case subscribing && early:
		s.subscribeLater()
		return
	case subscribing, refusal.GetType() == schedulerv1.Call_UPDATE_FRAMEWORK && !early:
		s.tell(&v0.FrameworkErrorMessage{Message: new(refusal.GetMessage())})
		return
	}
	s.peer.server.config.Log.Info().Str("process", s.id).Stringer("address", s.peer.address).
		Stringer("call", refusal.GetType()).Str("reason", refusal.GetMessage()).Msg("master rejected a call of a libmesos scheduler")
}

// lost implements member. Disconnecting a framework without failover_timeout removes it. Therefore this node first
// checks whether the scheduler is still running.
func (s *scheduler) lost(cause error) {
	disconnect := sync.OnceFunc(func() { s.link.Close(cause) })
	s.mu.Lock()
	wait := s.framework != nil && s.subscription.call.GetSubscribe().GetFrameworkInfo().GetFailoverTimeout() == 0
	s.mu.Unlock()
	if !wait {
		disconnect()
	}
	s.master.miss(UPID{s.id, s.peer.address}, s, disconnect)
}
