package live_test

import (
	"bytes"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/messages/local"
)

// fragile notifies the inbox when it starts, and panics on request.
func fragile(in *inbox) acting {
	return func(ctx actors.Context, msg actors.Message) {
		if word(msg) == "panic" {
			panic("requested panic")
		}
		ctx.Send(in.messenger.Self(), msg)
	}
}

func spawnFragile(t *testing.T, n *live.Node, in *inbox, policy actors.Policy) actors.PID {
	t.Helper()
	n.Register("fragile", actors.Spec{
		New:     func(actors.Message) actors.Actor { return fragile(in) },
		OnPanic: policy,
	})
	pid, err := n.Spawn("fragile", "fragile", nil)
	if err != nil {
		t.Fatal(err)
	}
	in.expect(&local.Started{})
	return pid
}

func TestPanicIsLoggedWithStack(t *testing.T) {
	var log bytes.Buffer
	n := newNode(t, func(c *live.Config) { c.Log = zerolog.New(zerolog.SyncWriter(&log)) })
	in := openInbox(t, n, "inbox")
	pid := spawnFragile(t, n, in, actors.StopActor)
	in.messenger.Watch(pid)
	in.messenger.Send(pid, text("panic"))
	in.expectCrash(pid, "requested panic")
	for _, want := range []string{`"actor":"fragile"`, `"panic":"requested panic"`, "supervision_test.go"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("%s is not in the log: %s", want, log.String())
		}
	}
}

func TestRuntimeErrorIsLoggedWithReason(t *testing.T) {
	var log bytes.Buffer
	n := newNode(t, func(c *live.Config) { c.Log = zerolog.New(zerolog.SyncWriter(&log)) })
	in := openInbox(t, n, "inbox")
	pid, err := n.SpawnAs("faulty", "faulty", actors.Spec{OnPanic: actors.StopActor, New: func(actors.Message) actors.Actor {
		return acting(func(ctx actors.Context, msg actors.Message) {
			if _, started := msg.(*local.Started); !started {
				ctx.Count("letters", int64(word(msg)[3]))
			}
		})
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	const reason = "runtime error: index out of range [3] with length 1"
	in.messenger.Watch(pid)
	in.messenger.Send(pid, text("x"))
	in.expectCrash(pid, reason)
	if !strings.Contains(log.String(), `"panic":"`+reason) {
		t.Errorf("the reason is not in the log: %s", &log)
	}
}

func TestEndProcess(t *testing.T) {
	reasons := make(chan string, 1)
	n := newNode(t, func(c *live.Config) { c.OnEndProcess = func(reason string) { reasons <- reason } })
	in := openInbox(t, n, "inbox")
	pid := spawnFragile(t, n, in, actors.EndProcess)
	in.messenger.Watch(pid)
	in.messenger.Send(pid, text("panic"))
	in.expectCrash(pid, "requested panic")
	if reason := <-reasons; reason != "requested panic" {
		t.Errorf("the process ended with %q", reason)
	}
}

// A restart fails the requests that the actor has received, but not those in its mailbox.
func TestRestartEndsReceivedQuestions(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n, proceed := newNode(t), make(chan struct{})
		pid := start(t, n, "fragile", func(ctx actors.Context, msg actors.Message) {
			switch word(msg) {
			case "panic":
				<-proceed
				panic("requested panic")
			case "queued":
				ctx.Reply(msg)
			}
		})
		var asking sync.WaitGroup
		for _, request := range []string{"postponed", "panic", "queued"} {
			asking.Go(func() {
				if _, err := n.Messenger().Ask(t.Context(), pid, text(request)); errors.Is(err, actors.ErrNoSuchActor) == (request == "queued") {
					t.Errorf("%s: %v", request, err)
				}
			})
			synctest.Wait()
		}
		close(proceed)
		asking.Wait()
	})
}
