package simulation_test

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/messages/local"
)

func TestMessageForOtherIncarnationIsDeadLetter(t *testing.T) {
	s := newStage(t)
	pid := s.start(s.here, "echo", echo)
	former := pid
	former.Incarnation++
	s.watch(former)
	s.send(former, "for the dead")
	s.send(pid, "for the living")
	s.expect(&local.ActorTerminated{Pid: former.Text(), Reason: "the node has been restarted"}, text("for the living"))
	if got := s.here.Counters()["dead_letters"]; got != 1 {
		t.Errorf("%d dead letters, want 1", got)
	}
}

func TestChildrenStopBeforeTheirParents(t *testing.T) {
	s := newStage(t)
	s.here.AddKind("child", spec(func(actors.Context, actors.Message) {}))
	parent := s.start(s.here, "parent", func(ctx actors.Context, msg actors.Message) {
		if _, ok := msg.(*local.Started); ok {
			ctx.Spawn("child-1", "child", nil)
			ctx.Spawn("child-2", "child", nil)
		}
		if word(msg) == "stop" {
			ctx.Stop(ctx.Self())
		}
	})
	s.pass(0)
	first, second := s.here.PID("child-1"), s.here.PID("child-2")
	s.watch(parent, first, second)
	s.send(parent, "stop")
	s.expect(ended(second), ended(first), ended(parent))
	if s.here.Actor("child-1") != nil || s.here.Actor("parent") != nil {
		t.Error("stopped actors still exist")
	}
}

// Stop only waits for the current message. Messages in the mailbox are lost.
func TestStopAfterCurrentMessage(t *testing.T) {
	s := newStage(t)
	pid := s.start(s.here, "a", func(ctx actors.Context, msg actors.Message) {
		if word(msg) == "stop" {
			ctx.Stop(ctx.Self())
			ctx.Reply(text("last words"))
		} else if word(msg) != "" {
			ctx.Reply(msg)
		}
	})
	s.watch(pid)
	s.send(pid, "stop", "too late", "too late")
	s.expect(text("last words"), ended(pid))
	if got := s.here.Counters()["dead_letters"]; got != 2 {
		t.Errorf("%d dead letters, want 2", got)
	}
}

func TestEndProcessStopsNode(t *testing.T) {
	s := newStage(t)
	n, pid := s.there()
	n.AddKind("fragile", actors.Spec{New: spec(echo).New, OnPanic: actors.EndProcess})
	fragile := n.Spawn("fragile", "fragile", nil)
	var reasons []string
	n.OnEnd(func(reason string) { reasons = append(reasons, reason) })
	s.watch(pid)
	s.send(actors.PID{Name: fragile.Name, Address: fragile.Address}, "panic")
	s.pass(time.Second)
	s.expectDisconnected(pid, "closed by the peer")
	if n.Running() || !slices.Equal(reasons, []string{"requested panic"}) {
		t.Errorf("runs: %v, ended with %q", n.Running(), reasons)
	}
}

func TestUnexpectedPanicFailsRun(t *testing.T) {
	s := newStage(t, func(o *simulation.Options) { o.AllowPanics = false })
	pid := s.start(s.here, "echo", echo)
	s.w.Send(pid, text("panic"))
	err := s.w.RunFor(time.Second)
	if err == nil || !regexp.MustCompile(`^echo@10\.0\.0\.1:5050 \(echo\) panicked: requested panic at .*/inbox_test\.go:\d+$`).MatchString(err.Error()) {
		t.Errorf("got %v", err)
	}
}

func TestSupervisedPanicOfAllowedKind(t *testing.T) {
	for _, policy := range []actors.Policy{actors.Restart, actors.StopActor, actors.EndProcess} {
		for _, allowed := range []actors.Kind{"fragile", "other"} {
			s := newStage(t, func(o *simulation.Options) { o.AllowPanics = false })
			s.here.AddKind("fragile", actors.Spec{New: spec(echo).New, OnPanic: policy})
			s.here.AllowPanics(allowed)
			s.w.Send(s.here.Spawn("fragile", "fragile", nil), text("panic"))
			if err := s.w.RunFor(time.Second); (err == nil) != (allowed == "fragile" && policy != actors.EndProcess) {
				t.Errorf("policy %v, panics of %s allowed: got %v", policy, allowed, err)
			}
		}
	}
}
