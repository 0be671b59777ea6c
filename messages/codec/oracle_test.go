package codec

import (
	"math"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"pgregory.net/rapid"

	"github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"

	_ "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	_ "github.com/troupe-project/troupe/messages/mesos/v1/resourceprovider"
)

// Plans access memory by offsets. To verify them, random messages with all kinds of fields are encoded and decoded with
// plans, with protoreflect, and with protojson where the formats agree.

var drawnMessages = []proto.Message{
	&mesos.TaskInfo{}, &mesos.FrameworkInfo{}, &mesos.Resource{}, &mesos.Volume{}, &mesos.ContainerID{}, &mesos.Offer{},
	&schedulerv1.Call{}, &schedulerv1.Event{}, &schedulerv1.OfferConstraints{}, &masterv1.Response{}, &agentv1.Call{},
	&wire.RunTask{},
}

// drawMessage fills m randomly up to a certain depth, and always sets required fields.
func drawMessage(t *rapid.T, m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		required := field.Cardinality() == protoreflect.Required
		if !required && (depth <= 0 || rapid.IntRange(0, 3).Draw(t, "set") > 0) {
			continue
		}
		switch {
		case field.IsMap():
			entries := m.Mutable(field).Map()
			for range rapid.IntRange(0, 3).Draw(t, "entries") {
				value := entries.NewValue()
				if field.MapValue().Message() != nil {
					drawMessage(t, value.Message(), depth-1)
				} else {
					value = drawValue(t, field.MapValue())
				}
				entries.Set(drawValue(t, field.MapKey()).MapKey(), value)
			}
		case field.IsList():
			list := m.Mutable(field).List()
			for range rapid.IntRange(0, 3).Draw(t, "elements") {
				if field.Message() != nil {
					drawMessage(t, list.AppendMutable().Message(), depth-1)
				} else {
					list.Append(drawValue(t, field))
				}
			}
		case field.Message() != nil:
			drawMessage(t, m.Mutable(field).Message(), depth-1)
		default:
			m.Set(field, drawValue(t, field))
		}
	}
}

func drawValue(t *rapid.T, field protoreflect.FieldDescriptor) protoreflect.Value {
	switch field.Kind() {
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(rapid.Bool().Draw(t, "bool"))
	case protoreflect.EnumKind:
		values := field.Enum().Values()
		return protoreflect.ValueOfEnum(values.Get(rapid.IntRange(0, values.Len()-1).Draw(t, "enum")).Number())
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return protoreflect.ValueOfInt32(rapid.Int32().Draw(t, "int32"))
	case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind:
		return protoreflect.ValueOfInt64(rapid.Int64().Draw(t, "int64"))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return protoreflect.ValueOfUint32(rapid.Uint32().Draw(t, "uint32"))
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return protoreflect.ValueOfUint64(rapid.Uint64().Draw(t, "uint64"))
	case protoreflect.FloatKind:
		return protoreflect.ValueOfFloat32(rapid.Float32().Draw(t, "float"))
	case protoreflect.DoubleKind:
		numbers := rapid.OneOf(rapid.Float64(), rapid.SampledFrom([]float64{0, 0.1, 15, 1e21, 1e-7, math.Inf(1), math.Inf(-1)}))
		return protoreflect.ValueOfFloat64(numbers.Draw(t, "double"))
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(rapid.String().Draw(t, "string"))
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes(rapid.SliceOf(rapid.Byte()).Draw(t, "bytes"))
	default:
		t.Fatalf("no values for kind %v", field.Kind())
		return protoreflect.Value{}
	}
}

// setDefaults sets the fields whose defaults are printed, as they will be set after decoding.
func setDefaults(m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		if field := fields.Get(i); !m.Has(field) && printsDefault(field) {
			m.Set(field, field.Default())
		}
	}
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case field.IsMap() && field.MapValue().Message() != nil:
			value.Map().Range(func(_ protoreflect.MapKey, value protoreflect.Value) bool {
				setDefaults(value.Message())
				return true
			})
		case field.IsList() && field.Message() != nil:
			for i := range value.List().Len() {
				setDefaults(value.List().Get(i).Message())
			}
		case field.Message() != nil && !field.IsMap() && !field.IsList():
			setDefaults(value.Message())
		}
		return true
	})
}

// generalDecode is UnmarshalJSON without plans.
func generalDecode(data []byte, m proto.Message) error {
	d := decoder{scanner: scanner{data: data}}
	return d.document(m, func() error { return d.generalMessage(m.ProtoReflect()) })
}

func TestRandomMessages(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		empty := rapid.SampledFrom(drawnMessages).Draw(t, "type")
		fresh := func() proto.Message { return empty.ProtoReflect().New().Interface() }
		m := fresh()
		drawMessage(t, m.ProtoReflect(), 4)

		text := AppendJSON(nil, m)
		if slow := appendGeneral(nil, m.ProtoReflect()); string(slow) != string(text) {
			t.Fatalf("plan and protoreflect print differently:\n%s\n%s", text, slow)
		}
		sentAgrees(t, m)
		setDefaults(m.ProtoReflect())
		for name, decode := range map[string]func([]byte, proto.Message) error{
			"plan": UnmarshalJSON, "protoreflect": generalDecode, "protojson": protojson.Unmarshal,
		} {
			got := fresh()
			if err := decode(text, got); err != nil {
				t.Fatalf("%s: %v in %s", name, err, text)
			}
			if !proto.Equal(got, m) {
				t.Fatalf("%s reads %s\nas %v\nnot %v", name, text, got, m)
			}
		}
		theirs, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		got := fresh()
		if err := UnmarshalJSON(theirs, got); err != nil {
			t.Fatalf("%v in protojson's %s", err, theirs)
		}
		if !proto.Equal(got, m) {
			t.Fatalf("protojson's %s read as %v", theirs, got)
		}
	})
}

// All messages sent as JSON must have a plan, since the alternative is slow.
func TestEveryMessageHasAPlan(t *testing.T) {
	count := 0
	protoregistry.GlobalTypes.RangeMessages(func(message protoreflect.MessageType) bool {
		name := string(message.Descriptor().FullName())
		if !strings.HasPrefix(name, "mesos.") && !strings.HasPrefix(name, "troupe.wire.") {
			return true
		}
		onlyBinary := []string{"wire/images.proto", "wire/network.proto", "wire/ports.proto", "wire/sets.proto", "wire/volumes.proto"}
		if slices.Contains(onlyBinary, message.Descriptor().ParentFile().Path()) {
			return true
		}
		count++
		if p, _ := planOf(message.New().Interface()); p.general {
			t.Errorf("%s goes through protoreflect", name)
		}
		return true
	})
	if count < 300 {
		t.Errorf("only %d messages are linked into this test", count)
	}
}

// Plans refer to each other before they are complete, and other goroutines must not see incomplete ones. The race
// detector verifies this.
func TestPlansAreMadeUnderConcurrentUse(t *testing.T) {
	plans.Clear()
	var group sync.WaitGroup
	for range 8 {
		for _, m := range []proto.Message{exampleState(1, 1), exampleOffers(1), exampleTask(1), &wire.RunTask{}} {
			group.Go(func() {
				got, want := AppendJSON(nil, m), appendGeneral(nil, m.ProtoReflect())
				if string(got) != string(want) {
					t.Errorf("\n got %s\nwant %s", got, want)
				}
			})
		}
	}
	group.Wait()
}

// Messages without generated structs have the same encoding.
func TestDynamicMessages(t *testing.T) {
	for _, m := range []proto.Message{exampleState(2, 2), exampleOffers(2), &schedulerv1.Event{}} {
		text := AppendJSON(nil, m)
		dynamic := dynamicpb.NewMessage(m.ProtoReflect().Descriptor())
		if err := UnmarshalJSON(text, dynamic); err != nil {
			t.Fatal(err)
		}
		if got := AppendJSON(nil, dynamic); string(got) != string(text) {
			t.Errorf("\n got %s\nwant %s", got, text)
		}
	}
}

// Kinds of fields and map keys that no message uses yet are supported as well.
func TestEveryKind(t *testing.T) {
	message := everyKind(t)
	rapid.Check(t, func(t *rapid.T) {
		m, got := dynamicpb.NewMessage(message), dynamicpb.NewMessage(message)
		drawMessage(t, m, 1)
		text := AppendJSON(nil, m)
		for name, decode := range map[string]func([]byte, proto.Message) error{"codec": UnmarshalJSON, "protojson": protojson.Unmarshal} {
			if err := decode(text, got); err != nil {
				t.Fatalf("%s: %v in %s", name, err, text)
			}
			if !proto.Equal(got, m) {
				t.Fatalf("%s reads %s as %v, not %v", name, text, got, m)
			}
		}
	})
}

// everyKind declares a message with a field and a list of each scalar kind, and a map with each kind of key.
func everyKind(t *testing.T) protoreflect.MessageDescriptor {
	message := &descriptorpb.DescriptorProto{Name: proto.String("EveryKind")}
	add := func(to *descriptorpb.DescriptorProto, name string, label descriptorpb.FieldDescriptorProto_Label, kind protoreflect.Kind, typeName string) {
		field := &descriptorpb.FieldDescriptorProto{
			Name:   proto.String(name),
			Number: proto.Int32(int32(len(to.Field) + 1)),
			Label:  label.Enum(),
			Type:   descriptorpb.FieldDescriptorProto_Type(kind).Enum(),
		}
		if typeName != "" {
			field.TypeName = proto.String(typeName)
		}
		to.Field = append(to.Field, field)
	}
	const optional, repeated = descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL, descriptorpb.FieldDescriptorProto_LABEL_REPEATED
	for kind := protoreflect.Kind(1); kind.IsValid(); kind++ {
		if kind == protoreflect.EnumKind || kind == protoreflect.MessageKind || kind == protoreflect.GroupKind {
			continue
		}
		add(message, "single_"+kind.String(), optional, kind, "")
		add(message, "list_"+kind.String(), repeated, kind, "")
		switch kind {
		case protoreflect.DoubleKind, protoreflect.FloatKind, protoreflect.BytesKind:
			continue
		}
		name := strings.ToUpper(kind.String()[:1]) + kind.String()[1:]
		entry := &descriptorpb.DescriptorProto{
			Name:    proto.String("Map" + name + "Entry"),
			Options: &descriptorpb.MessageOptions{MapEntry: proto.Bool(true)},
		}
		add(entry, "key", optional, kind, "")
		add(entry, "value", optional, kind, "")
		message.NestedType = append(message.NestedType, entry)
		add(message, "map_"+kind.String(), repeated, protoreflect.MessageKind, ".EveryKind.Map"+name+"Entry")
	}
	file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{
		Name:        proto.String("every_kind.proto"),
		Syntax:      proto.String("proto2"),
		MessageType: []*descriptorpb.DescriptorProto{message},
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return file.Messages().Get(0)
}
