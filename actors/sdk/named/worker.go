package named

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/custom"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/shards"
	"github.com/troupe-project/troupe/messages/typed"
)

// lingerTicks is how long a worker without shards still refuses requests before it exits. By then, all routers have a newer table.
const lingerTicks = 3 * second

// worker is the executor. It keeps its activations as plain data, so that an idle one costs no goroutine, mailbox or timer.
type worker struct {
	app      App `image:"-"`
	task     string
	settings *shards.Settings
	server   actors.PID
	ticks    int

	tenure
	// owned contains the activations of each shard that the worker serves.
	owned map[uint32]map[Address]*activation
	// counted contains the values of the node's counters.
	counted struct{ shards, activations int }

	// router sends the messages of actors. asks contains the IDs of those whose senders want a reply.
	router   Router
	asks     map[uint64]bool
	hasAsked bool

	// A leaving worker releases all its remaining shards at the tick abandonAt, and exits at exitAt at the latest.
	leaving           bool
	abandonAt, exitAt int
}

// incoming is a request with its router.
type incoming struct {
	from    actors.PID
	request *shards.Request
}

// output contains the effects of a turn.
type output struct {
	to       actors.PID
	response *shards.Response
	sends    []outgoing
}

func (w *worker) Launch(s *custom.Session, task *mesos.TaskInfo) {
	settings, err := typed.Unpack[*shards.Settings](task.Data)
	if err != nil {
		s.Update(task.TaskId.GetValue(), mesos.TaskState_TASK_FAILED, "invalid settings: "+err.Error())
		return
	}
	w.task, w.settings = task.TaskId.GetValue(), settings
	w.router, w.asks = Router{Contact: s.Self(), LastID: actors.NewDice(s.NewID()).Uint64()}, map[uint64]bool{}
	w.server = spawnServer(s)
	if settings.ExternalStore {
		w.store = s.Spawn(string(storeKind), storeKind, &emptypb.Empty{})
	}
	s.Update(w.task, mesos.TaskState_TASK_STARTING, "waiting for the store")
	w.tick(s)
}

// Kill begins to hand the shards over.
func (w *worker) Kill(s *custom.Session, _ string, grace time.Duration) {
	if !w.leaving {
		ticks := int(grace / TickInterval)
		w.leaving, w.abandonAt, w.exitAt = true, w.ticks+ticks/2, w.ticks+ticks
		s.Send(w.server, &shards.StopServing{})
		w.sync(s)
	}
}

func (w *worker) Receive(s *custom.Session, msg actors.Message) {
	switch msg := msg.(type) {
	case *shards.Request:
		w.request(s, incoming{s.Sender(), msg})
	case *shards.GetTable:
		if w.isLeased() {
			s.Reply(w.table)
		} else {
			s.Reply(&shards.Table{}) // The last one may be outdated.
		}
	case *shards.Synced:
		w.synced(s, msg)
	case *shards.SyncDue:
		w.scheduled = false
		w.sync(s)
	case *shards.ShardReleased:
		w.renewalDue = true
		w.sync(s)
	case *shards.StoreAvailable:
		w.storeAvailable(s)
	case *shards.LapseDue:
		w.lapsed = msg.Sync
	case *shards.TickDue:
		w.tick(s)
	default:
		w.forward(s, w.router.Receive(s, s.Sender(), msg))
	}
}

func (w *worker) request(s *custom.Session, in incoming) {
	address := receiverOf(in.request)
	kind, known := w.app.Kinds[address.Kind]
	activations := w.owned[address.shard(max(1, int(w.table.GetShards())))]
	switch invalid := address.validate(); {
	case activations == nil:
		in.refuse(s, shards.Response_RETRY, movingReason)
	case invalid != nil:
		in.refuse(s, shards.Response_NOT_HANDLED, invalid.Error())
	case !known:
		in.refuse(s, shards.Response_NOT_HANDLED, fmt.Sprintf("the app %s has no kind %q", w.app.Name, address.Kind))
	case kind.durable && !w.isLeased():
		in.refuse(s, shards.Response_RETRY, "the worker can't renew its lease: "+w.storeProblem())
	case kind.durable && w.next.bytes > maxBatch:
		in.refuse(s, shards.Response_RETRY, "too many requests wait for the store")
	default:
		a, active := activations[address]
		if !active {
			a = &activation{address: address}
			activations[address] = a
		}
		if a.used = w.ticks; a.waiting != nil || kind.durable && !active {
			w.awaitLoad(s, a, in)
		} else if err := w.handle(s, kind, a, in); err != nil {
			a.state = nil
			in.refuse(s, shards.Response_NOT_HANDLED, err.Error())
		}
	}
}

const movingReason = "the shard is moving to another worker"

func (in incoming) refuse(s *custom.Session, outcome shards.Response_Outcome, reason string) {
	s.Send(in.from, &shards.Response{Id: in.request.Id, Outcome: outcome, Reason: reason})
}

func (w *worker) awaitLoad(s *custom.Session, a *activation, in incoming) {
	if a.waiting == nil {
		w.next.loads = append(w.next.loads, a)
	}
	a.waiting = append(a.waiting, in)
	w.addToBatch(s, len(in.request.Name)+len(in.request.Body))
}

// handle runs one turn. It has no effect if it fails.
func (w *worker) handle(s *custom.Session, kind Kind, a *activation, in incoming) error {
	c := &Context{request: in.request, log: s.Log()}
	data, err := kind.turn(c, a)
	if err != nil {
		return err
	}
	out := output{in.from, &shards.Response{Id: in.request.Id, Body: c.reply}, c.sends}
	if !kind.durable {
		w.release(s, out)
		return nil
	}
	if w.full != "" && len(data) > len(a.data) {
		return errors.New(w.full)
	}
	size := len(c.reply)
	if !bytes.Equal(data, a.data) {
		size += len(data) - len(a.data)
		if !a.changed {
			a.changed, w.next.writes = true, append(w.next.writes, a)
			size += len(a.address.Name) + len(a.data)
		}
		a.data = data
	}
	w.next.outputs = append(w.next.outputs, out)
	w.addToBatch(s, size)
	return nil
}

func (w *worker) release(s *custom.Session, out output) {
	s.Send(out.to, out.response)
	for _, send := range out.sends {
		w.route(s, send)
	}
}

func (w *worker) route(s *custom.Session, send outgoing) {
	w.hasAsked, send.request.Time = true, s.Now().UnixNano()
	if w.router.Ask(s, send.request); send.wantsReply {
		w.asks[send.request.Id] = true
	}
}

// forward passes the results of requests to the actors that have asked.
func (w *worker) forward(s *custom.Session, results []Result) {
	for _, result := range results {
		request, response := result.Request, result.Response
		handled := response.Outcome == shards.Response_HANDLED
		if !w.asks[request.Id] {
			if !handled {
				s.Log().Warn().Stringer("to", receiverOf(request)).Str("reason", response.Reason).Msg("a message of a named actor may be lost")
			}
			continue
		}
		delete(w.asks, request.Id)
		body := response.Body
		if !handled { // These messages are always valid.
			body, _ = typed.Pack(&shards.Failure{MaybeHandled: response.Outcome == shards.Response_UNCERTAIN, Reason: response.Reason})
		} else if len(body) == 0 {
			body, _ = typed.Pack(&emptypb.Empty{})
		}
		w.route(s, outgoing{request: &shards.Request{
			Kind: request.SenderKind, Name: request.SenderName, SenderKind: request.Kind, SenderName: request.Name, Body: body,
		}})
	}
}

func (w *worker) tick(s *custom.Session) {
	if w.leaving && w.ticks >= w.exitAt {
		s.Update(w.task, mesos.TaskState_TASK_KILLED, "")
		return
	}
	isBusy := len(w.owned)+len(w.lease.GetShards())+w.router.calls.Len() > 0
	if w.leaving && !isBusy {
		w.exitAt = min(w.exitAt, w.ticks+lingerTicks)
	}
	if w.hasAsked {
		w.forward(s, w.router.Tick(s))
	}
	if w.ticks%second == 0 {
		w.renew(s)
		w.count(s)
	}
	w.repeatIfDue(s)
	w.stopIdle()
	w.ticks++
	s.After(TickInterval, &shards.TickDue{})
}

// stopIdle examines one shard in each tick, so that many activations cause no long pause.
func (w *worker) stopIdle() {
	limit := w.ticks - int(cmp.Or(w.app.Idle, defaultIdle)/TickInterval)
	maps.DeleteFunc(w.owned[uint32(w.ticks)%max(1, w.table.GetShards())], func(_ Address, a *activation) bool {
		return a.used < limit && !a.changed && a.waiting == nil
	})
}

// count keeps the node's counters at the current numbers, for `troupe actors`.
func (w *worker) count(s *custom.Session) {
	activations := 0
	for _, shard := range w.owned { // any order: this is a sum
		activations += len(shard)
	}
	if w.counted.shards != len(w.owned) || w.counted.activations != activations {
		s.Count("named/shards", int64(len(w.owned)-w.counted.shards))
		s.Count("named/activations", int64(activations-w.counted.activations))
		w.counted.shards, w.counted.activations = len(w.owned), activations
	}
}
