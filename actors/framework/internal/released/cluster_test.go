package released

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/messages/local"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// cluster is the environment of the recorded frameworks. Its masters and its store answer at random, so that a short
// recording contains the situations that real ones produce only rarely.
type cluster struct {
	world   *simulation.World
	dice    *actors.Dice
	nodes   []*simulation.Node // the first one runs the framework
	entries map[string][]byte
	serial  int
}

// isCalm reports whether nothing fails at this time, so that long timers become due.
func isCalm(now time.Time) bool { return now.Sub(simulation.DefaultStart)%time.Hour > 42*time.Minute }

func (c *cluster) rarely(oneIn int) bool { return !isCalm(c.world.Now()) && c.dice.Intn(oneIn) == 0 }

type master struct {
	*cluster
	framework actors.PID
	update    string // the last one sent
}

func (m *master) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *schedulerv1.Call:
		switch {
		case msg.GetType() == schedulerv1.Call_SUBSCRIBE:
			m.subscribe(ctx, msg.GetFrameworkId().GetValue())
		case m.rarely(40):
			ctx.Reply(&wire.SchedulerCallRefused{Type: msg.Type, Status: new(pick[uint32](m.dice, 400, 403)), Message: new("refused")})
		}
	case *emptypb.Empty:
		ctx.After(time.Duration(m.dice.Intn(8000))*time.Millisecond, msg)
		m.act(ctx)
	}
}

func (m *master) subscribe(ctx actors.Context, id string) {
	if m.framework.IsZero() {
		ctx.After(0, &emptypb.Empty{})
	}
	m.framework = ctx.Sender()
	switch {
	case m.rarely(6):
	case m.rarely(6):
		ctx.Reply(&wire.SchedulerCallRefused{Type: schedulerv1.Call_SUBSCRIBE.Enum(), Status: new(uint32(503)), Message: new("recovering")})
	case id != "" && m.rarely(10):
		m.send(ctx, `type: ERROR error {message: %q}`, pick(m.dice, "Framework has been removed", "Framework has been removed", "Framework failed over"))
	default:
		if id == "" {
			m.serial++
			id = fmt.Sprint("framework-", m.serial)
		}
		for again := true; again; again = m.rarely(4) {
			m.send(ctx, `type: SUBSCRIBED subscribed {framework_id {value: %q} heartbeat_interval_seconds: %d}`, id, pick(m.dice, 0, 3, 5))
			m.act(ctx)
		}
		if m.rarely(5) {
			ctx.Reply(&wire.SchedulerCallRefused{Type: schedulerv1.Call_REVIVE.Enum(), Status: new(uint32(403)), Message: new("not subscribed")})
		}
	}
}

func (m *master) send(ctx actors.Context, format string, args ...any) {
	ctx.Send(m.framework, parse("mesos.v1.scheduler.Event", fmt.Sprintf(format, args...)))
}

// act sends a random event.
func (m *master) act(ctx actors.Context) {
	agent := fmt.Sprintf(`agent_id {value: "agent-%d"}`, m.dice.Intn(3))
	switch m.dice.Intn(16) {
	case 0, 1, 2, 3:
		m.offer(ctx, agent)
	case 4:
		m.send(ctx, `type: RESCIND rescind {offer_id {value: "offer-%d"}}`, m.serial)
	case 5:
		m.send(ctx, `type: FAILURE failure {%s %s}`, agent, pick(m.dice, "", "", `executor_id {value: "executor"}`))
	case 6:
		m.send(ctx, "%s", pick(m.dice, `type: HEARTBEAT`, `type: MESSAGE message {`+agent+` executor_id {value: "executor"} data: "hello"}`))
	case 7:
		if request := parse("troupe.local.HandleRequest", fmt.Sprintf(`method: "POST" path: "/jobs" body: %q`, pick(m.dice, "", "7", "8", "7 8", "{"))); request != nil {
			m.world.Send(m.nodes[0].PID("observer"), request)
		}
	default:
		if m.update == "" || m.dice.Intn(6) > 0 {
			m.serial++
			uuid := fmt.Sprintf(`uuid: "%016d"`, m.serial)
			m.update = fmt.Sprintf(`task_id {value: %q} %s state: %s`, taskID(m.dice), agent, pick(m.dice,
				"TASK_RUNNING "+uuid, "TASK_RUNNING "+uuid, "TASK_RUNNING", "TASK_STARTING "+uuid, "TASK_FINISHED "+uuid, "TASK_FAILED "+uuid,
				"TASK_UNREACHABLE", "TASK_UNREACHABLE", "TASK_LOST reason: REASON_AGENT_REMOVED", "TASK_LOST reason: REASON_INVALID_OFFERS",
				"TASK_LOST unreachable_time {nanoseconds: 1}", "TASK_UNKNOWN"))
		}
		m.send(ctx, `type: UPDATE update {status {%s}}`, m.update)
	}
}

func (m *master) offer(ctx actors.Context, agent string) {
	m.serial++
	resources := fmt.Sprintf(`allocation_info {role: "a"} resources {name: "cpus" type: SCALAR scalar {value: %d} allocation_info {role: "a"}}
		resources {name: "mem" type: SCALAR scalar {value: 512} allocation_info {role: "a"}}`, 1+m.dice.Intn(3))
	host := agent + ` hostname: "host" url {scheme: "http" address {ip: "10.1.0.1" port: 5051}}`
	if ctx.Self().Address != m.framework.Address {
		m.send(ctx, `type: OFFERS offers {offers {id {value: "offer-%d"} framework_id {value: "framework"} %s %s}}`, m.serial, host, resources)
		return
	}
	batch := &local.OfferLot{} //lint:ignore SA1019 The first releases have only this name.
	if err := prototext.Unmarshal(fmt.Appendf(nil, `id_prefix: "offer-" first: %d framework_id {value: "framework"} agents: 0 parcel_of: 0
		parcels {%s} sheets {agents {%s}}`, m.serial, resources, host), batch); err != nil {
		panic(err)
	}
	ctx.Send(m.framework, batch)
}

// store answers in order, after a delay.
type store struct {
	*cluster
	client actors.PID
	busy   time.Time // until the last answer is due
}

func (s *store) Receive(ctx actors.Context, msg actors.Message) {
	failure := ""
	if s.rarely(15) {
		failure = "disk failure"
	}
	switch msg := msg.(type) {
	case *local.FetchEntries:
		fetched := &local.EntriesFetched{Error: failure}
		if s.rarely(2) {
			clear(s.entries)
		}
		for _, key := range slices.Sorted(maps.Keys(s.entries)) {
			fetched.Entries = append(fetched.Entries, &local.Entry{Key: key, Value: s.entries[key]})
		}
		if s.rarely(6) {
			fetched.Entries = append(fetched.Entries, &local.Entry{Key: "job", Value: []byte("\n\x01{")})
		}
		s.answer(ctx, fetched)
	case *local.StoreEntries:
		for _, entry := range msg.GetPut() {
			s.entries[entry.GetKey()] = entry.GetValue()
		}
		if msg.GetCorrelation() > 0 && !s.rarely(3) {
			failure = ""
		}
		s.answer(ctx, &local.EntriesStored{Correlation: msg.GetCorrelation(), Error: failure})
	case *local.EntriesFetched, *local.EntriesStored:
		ctx.Send(s.client, msg)
	}
}

func (s *store) answer(ctx actors.Context, answer actors.Message) {
	wait := max(s.busy.Sub(ctx.Now()), 0) + pick(s.dice, time.Millisecond, time.Second, 8*time.Second)
	s.client, s.busy = ctx.Sender(), ctx.Now().Add(wait)
	ctx.After(wait, answer)
}

// observer receives the notes of the schedulers, sends them requests, and ends the node of a finished framework.
type observer struct{ *cluster }

func (o observer) Receive(ctx actors.Context, msg actors.Message) {
	switch msg.ProtoReflect().Descriptor().Name() {
	case "HandleRequest":
		ctx.Send(o.nodes[0].PID("framework"), msg)
	case "FrameworkFinished":
		o.nodes[0].End("finished")
	}
}
