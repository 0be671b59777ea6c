package live

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// failure is the value with which a shell panics after deciding how to proceed. protoactor passes it to the parent,
// which executes the decision.
type failure struct {
	shell   *shell
	restart bool
	delay   time.Duration
}

// supervision executes the decision of the failed child. protoactor's own strategies depend on the system clock and the
// global random source, and may stop an actor without notification.
var supervision actor.SupervisorStrategy = strategy{}

type strategy struct{}

// HandleFailure runs in the parent while the child's mailbox is suspended.
func (strategy) HandleFailure(_ *actor.ActorSystem, parent actor.Supervisor, child *actor.PID,
	_ *actor.RestartStatistics, reason, _ any) {
	switch decided, ok := reason.(*failure); {
	case !ok || !decided.restart:
		parent.StopChildren(child)
	case decided.delay == 0:
		parent.RestartChildren(child)
	default: // After the delay, the PID may belong to another actor.
		time.AfterFunc(decided.delay, func() { decided.shell.mailbox.PostSystemMessage(&actor.Restart{}) })
	}
}

// decide applies the actor's policy after a panic. It runs during the actor's turn.
func (s *shell) decide(cause any) *failure {
	reason := fmt.Sprint(cause)
	decided := &failure{shell: s}
	if decided.delay, decided.restart = s.panics.Decide(s.spec.OnPanic, time.Now()); decided.restart {
		s.node.noteRestart(s)
		s.failQuestions()
		return decided
	}
	if s.spec.OnPanic == actors.EndProcess {
		s.node.endProcess(s.self.pid, reason)
	}
	s.crash, s.crashed = reason, true
	s.dismissed.Store(true)
	return decided
}

// failQuestions ends each Ask that this life has received, because the next life won't answer it.
func (s *shell) failQuestions() {
	for _, watcher := range s.watchers {
		process, _ := s.node.system.ProcessRegistry.GetLocal(watcher.Id)
		if q, ok := process.(*question); ok && watcher.Address == s.node.text && q.received.Load() {
			s.watchers.remove(watcher)
			s.node.notify(watcher, &local.ActorTerminated{Pid: s.self.pid.Text(), Crashed: true, Reason: "it has restarted"}, s)
		}
	}
}

// Restart is a panic after which an actor was restarted.
type Restart struct {
	Name string
	Time time.Time
}

func (n *Node) noteRestart(s *shell) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.restarts[s.kind] = Restart{Name: s.self.pid.Name, Time: time.Now()}
}

// LastRestarts returns the last restart of each kind of actor, ordered by name. The actors may have stopped since.
func (n *Node) LastRestarts() []Restart {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.SortedFunc(maps.Values(n.restarts), func(a, b Restart) int { return cmp.Compare(a.Name, b.Name) })
}
