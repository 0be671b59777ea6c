package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/panics"
	"github.com/troupe-project/troupe/actors/internal/watches"
	"github.com/troupe-project/troupe/messages/local"
)

// PanicError reports a panic of an actor in a world that doesn't allow panics.
type PanicError struct {
	Actor  actors.PID
	Kind   actors.Kind
	Reason string
	Stack  []byte
}

func (e *PanicError) Error() string {
	return fmt.Sprintf("%s (%s) panicked: %s%s", e.Actor, e.Kind, e.Reason, origin(string(e.Stack)))
}

// origin returns the location of the panic as " at FILE:LINE"; empty if the stack doesn't contain it.
func origin(stack string) string {
	_, since, _ := strings.Cut(stack, "\npanic(") // The functions above handle the panic.
	lines := strings.Split(since, "\n")
	for i := 2; i+1 < len(lines); i += 2 { // Each function has two lines, and the first one is panic itself.
		if !strings.HasPrefix(lines[i], "runtime.") {
			at, _, _ := strings.Cut(strings.TrimSpace(lines[i+1]), " ")
			return " at " + at
		}
	}
	return ""
}

// AllowPanics leaves panics of these kinds to their policies, so that they don't end the simulation. It is meant for the
// actors of a framework. A panic with the policy EndProcess remains an error, because no supervisor handles it.
func (n *Node) AllowPanics(kinds ...actors.Kind) { n.mayPanic = append(n.mayPanic, kinds...) }

func (s *shell) mayPanic() bool {
	return s.world.options.AllowPanics || s.spec.OnPanic != actors.EndProcess && slices.Contains(s.node.mayPanic, s.kind)
}

// supervise must be deferred by Receive.
func (s *shell) supervise() {
	if cause := recover(); cause != nil {
		stack := debug.Stack()
		s.tape.TurnEnded(fmt.Sprint(cause))
		s.fail(cause, stack)
	}
}

// fail applies the policy of the actor's kind.
func (s *shell) fail(cause any, stack []byte) {
	reason := fmt.Sprint(cause)
	if reason != panics.Injected && !s.mayPanic() {
		s.world.Fail(&PanicError{Actor: s.pid, Kind: s.kind, Reason: reason, Stack: stack})
	}
	if delay, restart := s.panics.Decide(s.spec.OnPanic, s.world.Now()); restart {
		if s.delayed = delay > 0; s.delayed {
			s.world.After(delay, s.restart)
		} else {
			s.restart()
		}
		return
	}
	s.crashed, s.crash = true, reason
	if s.spec.OnPanic == actors.EndProcess {
		s.node.End(reason)
		return
	}
	s.end()
}

// restart keeps the address, the mailbox and the watchers.
func (s *shell) restart() {
	if !s.ended {
		s.discard()
		s.core, s.begun, s.delayed = nil, false, false
		s.wake()
	}
}

// inOrder returns the targets in a deterministic order.
func inOrder(w watches.Targets) []actors.PID {
	return slices.SortedFunc(maps.Keys(w), func(a, b actors.PID) int {
		return cmp.Or(cmp.Compare(a.Address, b.Address), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Incarnation, b.Incarnation))
	})
}

// watch notifies a local actor when another actor ends, on this or another node. The address must be complete.
func (n *Node) watch(s *shell, target actors.PID) {
	if !n.isHere(target) {
		n.transmit(target, item{kind: watchItem, from: s, to: target.Name, watched: target})
		return
	}
	watched := n.find(target)
	if watched == nil {
		s.post(letter{msg: &local.ActorTerminated{Pid: target.Text(), Reason: watches.NoSuchActor}})
		return
	}
	if !slices.Contains(watched.watchers, s) {
		s.dropNotices(target)
		watched.watchers = append(watched.watchers, s)
	}
}

func (n *Node) unwatch(s *shell, target actors.PID) {
	if !n.isHere(target) {
		n.transmit(target, item{kind: unwatchItem, from: s, to: target.Name, watched: target})
		return
	}
	if watched := n.find(target); watched != nil {
		watched.watchers = slices.DeleteFunc(watched.watchers, func(w *shell) bool { return w == s })
	}
}

// dropNotices removes waiting notifications about an earlier actor with the target's name.
func (s *shell) dropNotices(target actors.PID) {
	for i := range s.mailbox.count {
		l := &s.mailbox.ring[(s.mailbox.first+i)&(len(s.mailbox.ring)-1)]
		if notice, ok := l.msg.(*local.ActorTerminated); ok && l.from == nil && l.timer == 0 && notice.Pid == target.Text() {
			l.msg = nil
		}
	}
}

// tellWatchers notifies local and remote watchers that the actor has ended.
func (s *shell) tellWatchers() {
	notice := &local.ActorTerminated{Pid: s.pid.Text(), Crashed: s.crashed, Reason: s.crash}
	for _, watcher := range s.watchers {
		watcher.post(letter{msg: notice})
	}
	s.watchers = nil
	for _, l := range s.node.links {
		if e := l.endOf(s.node); e != nil && e.open {
			e.tellEnded(s)
		}
	}
}
