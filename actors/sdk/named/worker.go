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

// lingerTicks is how long a host without shards still refuses requests before it exits. By then, all routers have a newer table.
const lingerTicks = 3 * second

// host is the executor. It keeps its activations as plain data, so that an idle one costs no goroutine, mailbox or timer.
type host struct {
	app      App `image:"-"`
	task     string
	settings *shards.Settings
	server   actors.PID
	ticks    int

	tenure
	// owned contains the activations of each shard that the host serves.
	owned map[uint32]map[Address]*activation
	// counted contains the values of the node's counters.
	counted struct{ shards, activations int }

	// router sends the messages of actors. asks contains the IDs of those whose senders want a reply.
	router   Router
	asks     map[uint64]bool
	hasAsked bool

	// A leaving host releases all its remaining shards at the tick abandonAt, and exits at exitAt at the latest.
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

func (h *host) Launch(s *custom.Session, task *mesos.TaskInfo) {
	settings, err := typed.Unpack[*shards.Settings](task.Data)
	if err != nil {
		s.Update(task.TaskId.GetValue(), mesos.TaskState_TASK_FAILED, "invalid settings: "+err.Error())
		return
	}
	h.task, h.settings = task.TaskId.GetValue(), settings
	h.router, h.asks = Router{Contact: s.Self(), LastID: actors.NewDice(s.NewID()).Uint64()}, map[uint64]bool{}
	h.server = spawnServer(s)
	if settings.ExternalStore {
		h.store = s.Spawn(string(storeKind), storeKind, &emptypb.Empty{})
	}
	s.Update(h.task, mesos.TaskState_TASK_STARTING, "waiting for the store")
	h.tick(s)
}

// Kill begins to hand the shards over.
func (h *host) Kill(s *custom.Session, _ string, grace time.Duration) {
	if !h.leaving {
		ticks := int(grace / TickInterval)
		h.leaving, h.abandonAt, h.exitAt = true, h.ticks+ticks/2, h.ticks+ticks
		s.Send(h.server, &shards.StopServing{})
		h.sync(s)
	}
}

func (h *host) Receive(s *custom.Session, msg actors.Message) {
	switch msg := msg.(type) {
	case *shards.Request:
		h.request(s, incoming{s.Sender(), msg})
	case *shards.GetTable:
		if h.isLeased() {
			s.Reply(h.table)
		} else {
			s.Reply(&shards.Table{}) // The last one may be outdated.
		}
	case *shards.Synced:
		h.synced(s, msg)
	case *shards.SyncDue:
		h.scheduled = false
		h.sync(s)
	case *shards.ShardReleased:
		h.renewalDue = true
		h.sync(s)
	case *shards.StoreAvailable:
		h.storeAvailable(s)
	case *shards.LapseDue:
		h.lapsed = msg.Sync
	case *shards.TickDue:
		h.tick(s)
	default:
		h.forward(s, h.router.Receive(s, s.Sender(), msg))
	}
}

func (h *host) request(s *custom.Session, in incoming) {
	address := receiverOf(in.request)
	kind, known := h.app.Kinds[address.Kind]
	activations := h.owned[address.shard(max(1, int(h.table.GetShards())))]
	switch invalid := address.validate(); {
	case activations == nil:
		in.refuse(s, shards.Response_RETRY, movingReason)
	case invalid != nil:
		in.refuse(s, shards.Response_NOT_HANDLED, invalid.Error())
	case !known:
		in.refuse(s, shards.Response_NOT_HANDLED, fmt.Sprintf("the app %s has no kind %q", h.app.Name, address.Kind))
	case kind.durable && !h.isLeased():
		in.refuse(s, shards.Response_RETRY, "the host can't renew its lease: "+h.storeProblem())
	case kind.durable && h.next.bytes > maxBatch:
		in.refuse(s, shards.Response_RETRY, "too many requests wait for the store")
	default:
		a, active := activations[address]
		if !active {
			a = &activation{address: address}
			activations[address] = a
		}
		if a.used = h.ticks; a.waiting != nil || kind.durable && !active {
			h.awaitLoad(s, a, in)
		} else if err := h.handle(s, kind, a, in); err != nil {
			a.state = nil
			in.refuse(s, shards.Response_NOT_HANDLED, err.Error())
		}
	}
}

const movingReason = "the shard is moving to another host"

func (in incoming) refuse(s *custom.Session, outcome shards.Response_Outcome, reason string) {
	s.Send(in.from, &shards.Response{Id: in.request.Id, Outcome: outcome, Reason: reason})
}

func (h *host) awaitLoad(s *custom.Session, a *activation, in incoming) {
	if a.waiting == nil {
		h.next.loads = append(h.next.loads, a)
	}
	a.waiting = append(a.waiting, in)
	h.addToBatch(s, len(in.request.Name)+len(in.request.Body))
}

// handle runs one turn. It has no effect if it fails.
func (h *host) handle(s *custom.Session, kind Kind, a *activation, in incoming) error {
	c := &Context{request: in.request, log: s.Log()}
	data, err := kind.turn(c, a)
	if err != nil {
		return err
	}
	out := output{in.from, &shards.Response{Id: in.request.Id, Body: c.reply}, c.sends}
	if !kind.durable {
		h.release(s, out)
		return nil
	}
	if h.full != "" && len(data) > len(a.data) {
		return errors.New(h.full)
	}
	size := len(c.reply)
	if !bytes.Equal(data, a.data) {
		size += len(data) - len(a.data)
		if !a.changed {
			a.changed, h.next.writes = true, append(h.next.writes, a)
			size += len(a.address.Name) + len(a.data)
		}
		a.data = data
	}
	h.next.outputs = append(h.next.outputs, out)
	h.addToBatch(s, size)
	return nil
}

func (h *host) release(s *custom.Session, out output) {
	s.Send(out.to, out.response)
	for _, send := range out.sends {
		h.route(s, send)
	}
}

func (h *host) route(s *custom.Session, send outgoing) {
	h.hasAsked, send.request.Time = true, s.Now().UnixNano()
	if h.router.Ask(s, send.request); send.wantsReply {
		h.asks[send.request.Id] = true
	}
}

// forward passes the results of requests to the actors that have asked.
func (h *host) forward(s *custom.Session, results []Result) {
	for _, result := range results {
		request, response := result.Request, result.Response
		handled := response.Outcome == shards.Response_HANDLED
		if !h.asks[request.Id] {
			if !handled {
				s.Log().Warn().Stringer("to", receiverOf(request)).Str("reason", response.Reason).Msg("a message of a named actor may be lost")
			}
			continue
		}
		delete(h.asks, request.Id)
		body := response.Body
		if !handled { // These messages are always valid.
			body, _ = typed.Pack(&shards.Failure{MaybeHandled: response.Outcome == shards.Response_UNCERTAIN, Reason: response.Reason})
		} else if len(body) == 0 {
			body, _ = typed.Pack(&emptypb.Empty{})
		}
		h.route(s, outgoing{request: &shards.Request{
			Kind: request.SenderKind, Name: request.SenderName, SenderKind: request.Kind, SenderName: request.Name, Body: body,
		}})
	}
}

func (h *host) tick(s *custom.Session) {
	if h.leaving && h.ticks >= h.exitAt {
		s.Update(h.task, mesos.TaskState_TASK_KILLED, "")
		return
	}
	isBusy := len(h.owned)+len(h.lease.GetShards())+h.router.calls.Len() > 0
	if h.leaving && !isBusy {
		h.exitAt = min(h.exitAt, h.ticks+lingerTicks)
	}
	if h.hasAsked {
		h.forward(s, h.router.Tick(s))
	}
	if h.ticks%second == 0 {
		h.renew(s)
		h.count(s)
	}
	h.repeatIfDue(s)
	h.stopIdle()
	h.ticks++
	s.After(TickInterval, &shards.TickDue{})
}

// stopIdle examines one shard in each tick, so that many activations cause no long pause.
func (h *host) stopIdle() {
	limit := h.ticks - int(cmp.Or(h.app.Idle, defaultIdle)/TickInterval)
	maps.DeleteFunc(h.owned[uint32(h.ticks)%max(1, h.table.GetShards())], func(_ Address, a *activation) bool {
		return a.used < limit && !a.changed && a.waiting == nil
	})
}

// count keeps the node's counters at the current numbers, for `troupe actors`.
func (h *host) count(s *custom.Session) {
	activations := 0
	for _, shard := range h.owned { // any order: this is a sum
		activations += len(shard)
	}
	if h.counted.shards != len(h.owned) || h.counted.activations != activations {
		s.Count("named/shards", int64(len(h.owned)-h.counted.shards))
		s.Count("named/activations", int64(activations-h.counted.activations))
		h.counted.shards, h.counted.activations = len(h.owned), activations
	}
}
