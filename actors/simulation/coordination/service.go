package coordination

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/simulation"
)

// Name and Kind of the service's actor. It needs no config.
const (
	Name             = "coordination"
	Kind actors.Kind = "coordination"
)

// sweep is the interval between checks for expired sessions.
const sweep = time.Second

// DefaultSessionTimeout is the default of --zk_session_timeout.
const DefaultSessionTimeout = 10 * time.Second

// Faults are the faults of the service. The zero value means none.
type Faults struct {
	// Stalls is added to the duration of registry requests.
	Stalls time.Duration
	// StoresFail is the share of rejected writes, from 0 to 1.
	StoresFail float64
}

// Service is the replicated state of the service, which survives crashes.
type Service struct {
	// Faults apply to all requests from now on.
	Faults Faults

	timeout  time.Duration
	epoch    uint64
	leader   *session
	sessions []*session // in the order in which they were opened
	registry registry
}

// session is a master that may lead.
type session struct {
	master    actors.PID // the sender, in a certain life of its node
	candidate string
	// unheard is the number of sweeps since the last message. Sweeps use timers, which don't depend on the node's
	// clock.
	unheard int
}

// New creates a service without sessions and with an empty registry. A session timeout of 0 means the default.
func New(sessionTimeout time.Duration) *Service {
	return &Service{timeout: cmp.Or(sessionTimeout, DefaultSessionTimeout), registry: registry{entries: Entries{}}}
}

// Leader returns the PID and the epoch of the leading master. The PID is empty if there is none.
func (s *Service) Leader() (pid string, epoch uint64) {
	if s.leader == nil {
		return "", s.epoch
	}
	return s.leader.candidate, s.epoch
}

// Kinds returns the service's actor, for registration on its node.
func (s *Service) Kinds() map[actors.Kind]actors.Spec {
	return map[actors.Kind]actors.Spec{Kind: {OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor {
		return &server{service: s}
	}}}
}

// server is one life of the service.
type server struct {
	service  *Service
	dice     *actors.Dice
	watchers ordered.Map[actors.PID, struct{}] // in the order of their requests

	// answers contains the pending answers about the registry, which are sent one after the other.
	answers []answer
}

// Receive implements actors.Actor.
func (s *server) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		s.started(ctx)
	case *simulation.StandForLeader:
		s.stand(ctx, msg)
	case *simulation.LeaveElection:
		s.service.sessions = slices.DeleteFunc(s.service.sessions, func(known *session) bool { return known.master == ctx.Sender() })
		s.elect(ctx)
	case *simulation.WatchLeader:
		s.watchers.Set(ctx.Sender(), struct{}{})
		ctx.Watch(ctx.Sender())
		s.tell(ctx, ctx.Sender())
	case *simulation.SessionExpiryDue:
		s.expire(ctx)
	case *simulation.FetchRegistry:
		s.fetch(ctx, msg)
	case *simulation.StoreRegistry:
		s.store(ctx, msg)
	case *simulation.RegistryAnswerDue:
		s.answerDue(ctx)
	case *local.NodeDisconnected, *local.ActorTerminated:
		forget(&s.watchers, msg)
	}
}

// started resets all session timeouts, since sessions could not be renewed while the service was down.
func (s *server) started(ctx actors.Context) {
	s.dice = actors.NewDice(ctx.NewID())
	for _, session := range s.service.sessions {
		session.unheard = 0
	}
	ctx.After(sweep, &simulation.SessionExpiryDue{})
}

func (s *server) stand(ctx actors.Context, msg *simulation.StandForLeader) {
	service := s.service
	i := slices.IndexFunc(service.sessions, func(known *session) bool { return known.master == ctx.Sender() })
	if i < 0 {
		// Remove the session of an earlier life with the same address, which has ended.
		service.sessions = slices.DeleteFunc(service.sessions, func(known *session) bool { return known.candidate == msg.GetCandidate() })
		service.sessions = append(service.sessions, &session{master: ctx.Sender(), candidate: msg.GetCandidate()})
		i = len(service.sessions) - 1
	}
	service.sessions[i].unheard = 0
	if !s.elect(ctx) {
		s.tell(ctx, ctx.Sender())
	}
}

// expire ends the sessions that were not renewed.
func (s *server) expire(ctx actors.Context) {
	s.service.sessions = slices.DeleteFunc(s.service.sessions, func(known *session) bool {
		known.unheard++
		return time.Duration(known.unheard)*sweep > s.service.timeout
	})
	s.elect(ctx)
	ctx.After(sweep, &simulation.SessionExpiryDue{})
}

// elect makes the first session the leader, and notifies all watchers if this is a change.
func (s *server) elect(ctx actors.Context) (changed bool) {
	service := s.service
	var first *session
	if len(service.sessions) > 0 {
		first = service.sessions[0]
	}
	if first == service.leader {
		return false
	}
	service.leader = first
	if first != nil {
		service.epoch++
	}
	for _, master := range service.sessions {
		s.tell(ctx, master.master)
	}
	for watcher := range s.watchers.All() {
		s.tell(ctx, watcher)
	}
	return true
}

func (s *server) tell(ctx actors.Context, to actors.PID) {
	pid, epoch := s.service.Leader()
	leading := s.service.leader != nil && s.service.leader.master == to
	ctx.Send(to, &simulation.LeaderKnown{Pid: pid, Epoch: epoch, Leading: leading})
}

// forget removes the subject of a notification from the watchers. It will register again if it still exists.
func forget(watchers *ordered.Map[actors.PID, struct{}], notice actors.Message) {
	if pid, err := actors.ParsePID(notice.(interface{ GetPid() string }).GetPid()); err == nil {
		watchers.Delete(pid)
	}
}

// MasterKinds returns the kinds of this package for a master's node.
func MasterKinds() map[actors.Kind]actors.Spec {
	return map[actors.Kind]actors.Spec{
		ContenderKind: actors.SpecOf(actors.EndProcess, newContender),
		StoreKind:     actors.SpecOf(actors.EndProcess, newStore),
	}
}

// ObeyingKinds is like DetectorKinds, but calls a function with the epoch of each new leader before other actors are
// notified.
func ObeyingKinds(obey func(epoch uint64)) map[actors.Kind]actors.Spec {
	return map[actors.Kind]actors.Spec{
		DetectorKind: actors.SpecOf(actors.EndProcess, func(config *simulation.DetectorConfig) *detector {
			return newDetector(config, obey)
		}),
	}
}

// Requests contains the requests to a simulated disk or service. They are processed one at a time. Each takes effect in
// the middle of its duration, so the process may crash before the effect, or before the answer.
type Requests struct {
	waiting []request // oldest first
	// answer is the result of the first request, which is not sent yet; nil before it takes effect.
	answer actors.Message
}

type request struct {
	from actors.PID
	msg  actors.Message
}

// Add adds a request. half returns half of its duration.
func (r *Requests) Add(ctx actors.Context, msg actors.Message, half func() time.Duration) {
	r.waiting = append(r.waiting, request{ctx.Sender(), msg})
	if len(r.waiting) == 1 {
		ctx.After(half(), &simulation.RegistryAnswerDue{})
	}
}

// Due must be called for each RegistryAnswerDue. do executes a request and returns the answer.
func (r *Requests) Due(ctx actors.Context, half func() time.Duration, do func(actors.Message) actors.Message) {
	if r.answer == nil {
		r.answer = do(r.waiting[0].msg)
	} else {
		ctx.Send(r.waiting[0].from, r.answer)
		r.waiting, r.answer = r.waiting[1:], nil
	}
	if len(r.waiting) > 0 {
		ctx.After(half(), &simulation.RegistryAnswerDue{})
	}
}
