package e2e

import (
	"math"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/troupe-project/troupe/cluster/transport/transporttest"
	"github.com/troupe-project/troupe/messages/wire"
)

// forger is a node that can send arbitrary messages.
type forger struct {
	t *testing.T
	*transporttest.Peer
}

func forge(t *testing.T, d *daemon, hello *wire.Hello) *forger {
	t.Helper()
	f := &forger{t, transporttest.Connect(t, d.address)}
	f.Send(&wire.Frame{Hello: hello})
	return f
}

func helloOf(kind string) *wire.Hello {
	return &wire.Hello{Address: new("127.0.0.1:1"), Incarnation: new(rand.Uint64() | 1), Kind: &kind, Version: new(uint32(1))}
}

// letter sends a message to an actor.
func (f *forger) letter(to, kind string, message []byte) bool {
	f.t.Helper()
	item, err := proto.Marshal(&wire.Item{Item: &wire.Item_Letter{Letter: &wire.Letter{
		To: &to, From: new("forger"), Type: &kind, Message: message,
	}}})
	if err != nil {
		f.t.Fatal(err)
	}
	return f.Send(&wire.Frame{Items: append(protowire.AppendVarint(nil, uint64(len(item))), item...), Urgent: new(true)})
}

// Invalid frames close their stream, are counted, and have no other effect.
func TestForgedFrames(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	for name, attack := range map[string]func(f *forger){
		"no message":      func(f *forger) { f.letter("master", "troupe.wire.RegisterAgent", []byte("\xff\xff")) },
		"unknown type":    func(f *forger) { f.letter("master", "troupe.wire.Nope", nil) },
		"forbidden type":  func(f *forger) { f.letter("master", "troupe.wire.RunTask", nil) },
		"inside type":     func(f *forger) { f.letter("master", "troupe.local.MasterDetected", nil) },
		"forbidden actor": func(f *forger) { f.letter("registrar", "troupe.wire.RegisterAgent", nil) },
		"items of noise":  func(f *forger) { f.Send(&wire.Frame{Items: []byte{4, 0xff, 0xff, 0xff, 0xff}}) },
		"endless item":    func(f *forger) { f.Send(&wire.Frame{Items: protowire.AppendVarint(nil, math.MaxUint64)}) },
		"second hello":    func(f *forger) { f.Send(&wire.Frame{Hello: helloOf("agent")}) },
		"bad acknowledge": func(f *forger) { f.Send(&wire.Frame{Acknowledged: new(uint64(math.MaxUint64))}) },
		"large frame":     func(f *forger) { f.Send(&wire.Frame{Items: make([]byte, 1<<20)}) },
	} {
		t.Run(name, func(t *testing.T) {
			f := forge(t, master, helloOf("agent"))
			attack(f)
			f.AwaitEnd()
		})
	}
	for name, hello := range map[string]*wire.Hello{
		"no hello":      nil,
		"empty hello":   {},
		"no such kind":  helloOf("king"),
		"later version": {Address: new("a:1"), Incarnation: new(uint64(1)), Kind: new("agent"), Version: new(uint32(99))},
		"no address":    {Address: new("\x00"), Incarnation: new(uint64(1)), Kind: new("agent"), Version: new(uint32(1))},
		"no life":       {Address: new("a:1"), Incarnation: new(uint64(0)), Kind: new("agent"), Version: new(uint32(1))},
	} {
		t.Run(name, func(t *testing.T) {
			f := forge(t, master, hello)
			f.letter("master", "troupe.wire.Nope", nil)
			f.AwaitEnd()
		})
	}
	if violations := metric(t, master, "transport/violations"); violations < 10 {
		t.Errorf("%v violations counted", violations)
	}
	stillWorks(t, master, agents...)
}

// Valid messages with missing fields, extreme numbers and foreign IDs, a thousand of each type, sent as agent,
// framework and master. No daemon exits, and normal tasks continue.
func TestForgedMessages(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	var list struct {
		Agents []struct{ ID string } `json:"slaves"`
	}
	if err := master.get("/slaves", &list); err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(3, 4))
	fill := filler{random, []string{list.Agents[0].ID, "master", "agent(1)@" + agents[0].address, "*", "cpus", "dev", "t", "", "\x00", "../.."}}
	for _, attack := range []struct {
		d        *daemon
		as, to   string
		messages []string
	}{
		{master, "agent", "master", []string{
			"troupe.wire.RegisterAgent", "troupe.wire.ReregisterAgent", "troupe.wire.UnregisterAgent", "troupe.wire.PongAgent",
			"troupe.wire.UpdateAgent", "troupe.wire.ForwardStatusUpdate", "troupe.wire.ExecutorExited", "troupe.wire.ExecutorMessage",
			"troupe.wire.UpdateOperationStatus",
		}},
		{master, "framework", "master", []string{"mesos.v1.scheduler.Call"}},
		{agents[0], "master", "agent(1)", []string{
			"troupe.wire.AgentRegistered", "troupe.wire.AgentReregistered", "troupe.wire.PingAgent", "troupe.wire.DrainAgent",
			"troupe.wire.ShutdownAgent", "troupe.wire.RunTask", "troupe.wire.RunTaskGroup", "troupe.wire.KillTask",
			"troupe.wire.AcknowledgeStatusUpdate", "troupe.wire.ShutdownExecutor", "troupe.wire.ShutdownFramework",
			"troupe.wire.UpdateFramework", "troupe.wire.FrameworkMessage", "troupe.wire.ApplyOperation",
			"troupe.wire.AcknowledgeOperationStatus", "troupe.wire.ReconcileOperations",
		}},
	} {
		for _, name := range attack.messages {
			kind, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName(name))
			if err != nil {
				t.Fatal(err)
			}
			f := forge(t, attack.d, helloOf(attack.as))
			for range 1000 {
				message := kind.New()
				fill.message(message, 0)
				encoded, err := proto.MarshalOptions{AllowPartial: true}.Marshal(message.Interface())
				if err != nil {
					t.Fatal(err)
				}
				if !f.letter(attack.to, name, encoded) {
					f = forge(t, attack.d, helloOf(attack.as)) // a message without required fields closes the stream
				}
			}
			f.Close()
		}
	}
	if received := metric(t, master, "transport/messages_received"); received < 1000 {
		t.Errorf("the master received only %v messages", received)
	}
	stillWorks(t, master, agents...)
}

// filler fills messages with random values.
type filler struct {
	random *rand.Rand
	words  []string
}

func (f filler) message(m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		required := field.Cardinality() == protoreflect.Required
		if !required && (depth > 5 || f.random.IntN(4) == 0) || required && f.random.IntN(1000) == 0 {
			continue
		}
		switch {
		case field.IsMap():
		case field.IsList():
			list := m.Mutable(field).List()
			for range f.random.IntN(3) {
				if field.Message() != nil {
					f.message(list.AppendMutable().Message(), depth+1)
				} else {
					list.Append(f.value(field))
				}
			}
		case field.Message() != nil:
			f.message(m.Mutable(field).Message(), depth+1)
		default:
			m.Set(field, f.value(field))
		}
	}
}

func (f filler) value(field protoreflect.FieldDescriptor) protoreflect.Value {
	numbers := []float64{0, 1, -1, 0.001, 1e9, math.NaN(), math.Inf(1), math.MaxFloat64}
	number := numbers[f.random.IntN(len(numbers))]
	integers := []int64{0, 1, -1, 31000, math.MaxInt64, math.MinInt64}
	integer := integers[f.random.IntN(len(integers))]
	switch field.Kind() {
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(f.random.IntN(2) == 0)
	case protoreflect.EnumKind:
		values := field.Enum().Values()
		return protoreflect.ValueOfEnum(values.Get(f.random.IntN(values.Len())).Number())
	case protoreflect.DoubleKind:
		return protoreflect.ValueOfFloat64(number)
	case protoreflect.FloatKind:
		return protoreflect.ValueOfFloat32(float32(number))
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(f.words[f.random.IntN(len(f.words))])
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes(make([]byte, f.random.IntN(20)))
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return protoreflect.ValueOfInt32(int32(integer))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return protoreflect.ValueOfUint32(uint32(integer))
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return protoreflect.ValueOfUint64(uint64(integer))
	}
	return protoreflect.ValueOfInt64(integer)
}
