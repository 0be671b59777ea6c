package named

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/actors/executor/custom"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/actors/sdk/named/internal/ledger"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/shards"
	"github.com/troupe-project/troupe/messages/typed"
)

// notes appends each text to its state, and replies with the state. Some texts are commands.
func notes(c *Context, state *wrapperspb.StringValue, msg actors.Message) {
	switch msg := msg.(type) {
	case *shards.Failure:
		state.Value += fmt.Sprint(c.Sender(), " failed: ", msg.Reason)
	case *wrapperspb.StringValue:
		state.Value += msg.Value
		switch command, argument, _ := strings.Cut(msg.Value, ":"); command {
		case "panic":
			c.Send(Address{"notes", "bob"}, msg)
			panic("on request")
		case "reset":
			state.Reset()
		case "ask":
			c.Ask(Address{argument, "bob"}, wrapperspb.String("hello"))
		}
	}
	c.Reply(state)
}

var (
	testApp = App{Name: "test", Shards: 4, Idle: time.Minute, Kinds: map[string]Kind{
		"notes": Durable(notes), "scratch": InMemory(notes), "echo": InMemory(func(*Context, *emptypb.Empty, actors.Message) {}),
	}}
	workerPID = actors.PID{Name: "executor", Address: "10.0.0.1:7000", Incarnation: 1}
	storePID  = actors.PID{Name: "framework", Address: "10.0.0.2:7000", Incarnation: 1}
	clientPID = actors.PID{Name: "client", Address: "127.0.0.1:0", Incarnation: 1}
)

// rig is a worker with a store. Transactions wait in syncs while stalled is set.
type rig struct {
	*testing.T
	runtime   *actortest.Runtime
	ledger    ledger.Ledger
	stalled   bool
	syncs     []*shards.Sync
	responses map[uint64]*shards.Response
	lastID    uint64
}

func newRig(t *testing.T, throughImages bool) *rig {
	config := &local.CustomExecutorConfig{FrameworkId: &mesos.FrameworkID{Value: new("f")}, ExecutorId: &mesos.ExecutorID{Value: new("e")}}
	create := func() actors.Actor { return custom.New(config, &worker{app: testApp}) }
	r := &rig{T: t, runtime: actortest.New(workerPID, create()), responses: map[uint64]*shards.Response{}}
	if throughImages {
		r.runtime.ThroughImages(create)
	}
	data, _ := typed.Pack(&shards.Settings{Shards: uint32(testApp.Shards)})
	task := &mesos.TaskInfo{Name: new("t"), TaskId: &mesos.TaskID{Value: new("t")}, AgentId: &mesos.AgentID{Value: new("a")}, Data: data}
	r.runtime.Start()
	r.deliver(actors.PID{}, &executorv1.Event{Type: executorv1.Event_SUBSCRIBED.Enum()})
	r.deliver(actors.PID{}, &executorv1.Event{Type: executorv1.Event_LAUNCH.Enum(), Launch: &executorv1.Event_Launch{Task: task}})
	r.deliver(storePID, &shards.StoreAvailable{})
	return r
}

func (r *rig) deliver(from actors.PID, msg actors.Message) { r.pass(r.runtime.Receive(from, msg)) }

func (r *rig) pass(effects actortest.Effects) {
	for _, msg := range effects.SentTo(clientPID) {
		r.responses[msg.(*shards.Response).Id] = msg.(*shards.Response)
	}
	for _, msg := range effects.SentTo(workerPID) {
		r.deliver(workerPID, msg)
	}
	for _, request := range actortest.SentOf[*shards.Sync](effects) {
		if r.syncs = append(r.syncs, request); !r.stalled {
			r.answer(request)
		}
	}
}

func (r *rig) answer(request *shards.Sync) {
	result, _ := r.ledger.Sync(request)
	r.deliver(storePID, result)
}

func (r *rig) lastSync() *shards.Sync { return r.syncs[len(r.syncs)-1] }

func (r *rig) wait(d time.Duration) {
	for range d / TickInterval {
		r.pass(r.runtime.Advance(TickInterval))
	}
}

func (r *rig) send(kind, name, text string) (id uint64) {
	r.lastID++
	body, _ := typed.Pack(wrapperspb.String(text))
	r.deliver(clientPID, &shards.Request{Id: r.lastID, Kind: kind, Name: name, Body: body})
	return r.lastID
}

// expect compares the reply to a request, the beginning of "OUTCOME: reason", or "none".
func (r *rig) expect(id uint64, want string) {
	r.Helper()
	got := "none"
	if response := r.responses[id]; response != nil && response.Outcome == shards.Response_HANDLED {
		reply, _ := typed.Unpack[*wrapperspb.StringValue](response.Body)
		got = reply.GetValue()
	} else if response != nil {
		if got = fmt.Sprint(response.Outcome, ": ", response.Reason); strings.HasPrefix(got, want) && want != "" {
			return
		}
	}
	if got != want {
		r.Errorf("request %d: got %.200q, expected %q", id, got, want)
	}
}

// expire lets another worker remove the lease.
func (r *rig) expire() {
	for range 2 * LeaseTime / time.Second {
		r.ledger.Sync(&shards.Sync{Lease: &shards.Lease{Owner: "other", Version: 1, Leaving: true, Worker: "executor@10.0.0.3:7000"}})
		r.ledger.Tick()
	}
}

func TestWritesAreCombinedAndRepliesWait(t *testing.T) {
	r := newRig(t, true)
	r.expect(r.send("notes", "ann", "a"), "a")
	r.expect(r.send("notes", "bob", "b"), "b")
	r.stalled = true
	read := r.send("notes", "ann", "")
	first, second, third := r.send("notes", "ann", "1"), r.send("notes", "bob", "2"), r.send("notes", "ann", "3")
	r.expect(read, "none")
	r.answer(r.lastSync())
	r.expect(read, "a")
	r.expect(first, "none")
	if writes := r.lastSync().Writes; len(writes) != 2 {
		t.Errorf("expected one write for each actor: %v", writes)
	}
	r.answer(r.lastSync())
	r.expect(first, "a1")
	r.expect(second, "b2")
	r.expect(third, "a13")
}

func TestBusyWorkerGathersRequests(t *testing.T) {
	r := newRig(t, true)
	r.send("notes", "ann", "a")
	r.stalled = true
	sendSome := func(count int) {
		for range count {
			r.send("notes", "ann", "b")
		}
	}
	// expectBegun confirms the current transaction, and checks whether the next one begins during an action.
	expectBegun := func(want bool, action func()) {
		t.Helper()
		r.pass(r.runtime.Advance(10 * time.Millisecond))
		last := r.lastSync()
		r.answer(last)
		if action(); (r.lastSync() != last) != want {
			t.Fatalf("after transaction %d: expected a further one: %v", last.Id, want)
		}
	}
	sendSome(1 + minGathered)
	expectBegun(true, func() {}) // The confirmed one wasn't busy.
	sendSome(1)
	expectBegun(true, func() { sendSome(minGathered) })
	expectBegun(true, func() { sendSome(1); r.pass(r.runtime.Advance(maxGathering)) })
	sendSome(minGathered)
	expectBegun(true, func() {})
	sendSome(1)
	expectBegun(false, func() { sendSome(minGathered - 1) })
}

func TestUncertainWriteIsRepeated(t *testing.T) {
	r := newRig(t, true)
	r.send("notes", "ann", "a")
	r.stalled = true
	write := r.send("notes", "ann", "b")
	r.ledger.Sync(r.lastSync())
	r.deliver(storePID, &shards.Synced{Id: r.lastSync().Id, Error: "connection reset"})
	r.expect(write, "none")
	r.wait(time.Second)
	r.answer(r.lastSync())
	r.expect(write, "ab")
}

func TestLostLease(t *testing.T) {
	r := newRig(t, true)
	r.send("notes", "ann", "a")
	r.stalled = true
	write, later := r.send("notes", "ann", "b"), r.send("notes", "ann", "c")
	r.ledger.Sync(r.lastSync())
	r.wait(LeaseTime - 2*time.Second)
	r.expect(r.send("notes", "ann", "d"), "RETRY: the worker can't renew its lease")
	r.expect(r.send("scratch", "ann", "d"), "d")
	r.expire()
	r.stalled = false
	r.answer(r.lastSync())
	r.expect(write, "UNCERTAIN")
	r.expect(later, "RETRY")
	r.expect(r.send("notes", "ann", ""), "ab")
}

func TestPausedWorkerConfirmsNoRead(t *testing.T) {
	r := newRig(t, true)
	r.send("notes", "ann", "a")
	r.expire()
	r.expect(r.send("notes", "ann", ""), "RETRY: the worker has lost its lease")
}

func TestFailedTurnHasNoEffect(t *testing.T) {
	r := newRig(t, true)
	r.send("notes", "ann", "a")
	r.send("scratch", "ann", "a")
	r.expect(r.send("notes", "ann", "panic"), `NOT_HANDLED: actor panicked: "on request"`)
	r.expect(r.send("scratch", "ann", "panic"), "NOT_HANDLED: actor panicked")
	r.expect(r.send("notes", "ann", strings.Repeat("x", maxState)), "NOT_HANDLED: the state would have 1048581 bytes")
	r.expect(r.send("cart", "ann", ""), `NOT_HANDLED: the app test has no kind "cart"`)
	r.expect(r.send("notes", "a\x00", "a"), "NOT_HANDLED: invalid name")
	r.wait(time.Second)
	r.expect(r.send("notes", "ann", ""), "a")
	r.expect(r.send("notes", "bob", ""), "")
	r.expect(r.send("scratch", "ann", ""), "")
}

func TestActorsAskEachOther(t *testing.T) {
	r := newRig(t, true)
	r.send("notes", "ann", "ask:notes")
	r.send("notes", "eve", "ask:cart")
	r.wait(time.Second)
	r.expect(r.send("notes", "ann", ""), "ask:noteshello")
	r.expect(r.send("notes", "eve", ""), `ask:cartcart/bob failed: the app test has no kind "cart"`)
}

func TestIdleActorStops(t *testing.T) {
	r := newRig(t, false)
	r.send("notes", "ann", "a")
	r.send("scratch", "ann", "a")
	for _, want := range []int64{2, 0} {
		r.wait(testApp.Idle - 2*time.Second)
		if got := r.runtime.Counter("named/activations"); got != want {
			t.Errorf("%d activations, expected %d", got, want)
		}
	}
	r.expect(r.send("notes", "ann", ""), "a")
	r.expect(r.send("scratch", "ann", ""), "")
}

func TestFullStoreRefusesOnlyGrowth(t *testing.T) {
	r := newRig(t, false)
	for i := range ledger.Limit/maxState + 1 {
		r.send("notes", fmt.Sprint(i), strings.Repeat("x", maxState-10))
	}
	r.expect(r.send("notes", "ann", "a"), "NOT_HANDLED: the scheduler's store has reached its limit of 32 MB")
	r.expect(r.send("notes", "ann", ""), "")
	r.expect(r.send("notes", "0", "reset"), "")
	r.expect(r.send("notes", "1", "reset"), "")
	r.expect(r.send("notes", "ann", "a"), "a")
}

func TestSlowStoreLimitsTheBatch(t *testing.T) {
	r := newRig(t, false)
	r.stalled = true
	for i := range maxBatch/maxState + 1 {
		r.expect(r.send("notes", fmt.Sprint(i), strings.Repeat("x", maxState)), "none")
	}
	r.expect(r.send("notes", "ann", "a"), "RETRY: too many requests")
}

func TestMillionActivations(t *testing.T) {
	hosttest.Long(t)
	const count = 1_000_000
	heap := func() uint64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return stats.HeapAlloc
	}
	r, before := newRig(t, false), heap()
	body, _ := typed.Pack(&emptypb.Empty{})
	for i := range count {
		r.runtime.Receive(clientPID, &shards.Request{Kind: strings.Clone("echo"), Name: fmt.Sprint("user-", i), Body: body})
	}
	each := (heap() - before) / count
	r.wait(2 * time.Second)
	if t.Logf("%d bytes each", each); each > 1024 || r.runtime.Counter("named/activations") != count {
		t.Errorf("%d activations, expected %d of at most 1 KB", r.runtime.Counter("named/activations"), count)
	}
}

// Workers and clients of different builds must agree on these.
func TestShardsAreStable(t *testing.T) {
	got := []uint32{Address{"cart", "ann"}.shard(256), Address{"cart", "bob"}.shard(256), Address{"user", "ann"}.shard(256)}
	if fmt.Sprint(got) != "[95 253 234]" {
		t.Error(got)
	}
}

func TestStateCanBeAnImage(t *testing.T) {
	executor := custom.New(&local.CustomExecutorConfig{}, &worker{})
	for _, state := range []actors.Actor{executor, framework.New(&local.FrameworkConfig{}, &scheduler{})} {
		if err := image.Check(state); err != nil {
			t.Error(err)
		}
	}
}
