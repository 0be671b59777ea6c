package builtin

import (
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/structpb"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Decode reads every field of the messages in Marathon's responses. This fails if one of them gets a field that Decode doesn't support.
func TestDecodeReadsAllFields(t *testing.T) {
	for _, want := range []proto.Message{
		&pb.AppStatus{}, &pb.Deployment{}, &pb.MovesFound{}, &pb.OperationsFound{}, &pb.RenewalsStarted{}, &pb.RevisionsFound{},
		&pb.RunsFound{}, &pb.UnlistedApp{}, &pb.VolumesFound{},
	} {
		fill(want.ProtoReflect(), 8)
		text, err := protojson.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		got := want.ProtoReflect().New().Interface()
		if err := Decode(text, got); err != nil || !proto.Equal(got, want) {
			t.Errorf("decoded %s\nas %v: %v", text, got, err)
		}
	}
}

func TestDecodeAcceptsOtherVersions(t *testing.T) {
	const text = `{"later": 1, "rollout": {"phase": "LATER", "ready": 2}, "app": {"cmd": null, "container": {"volumes": [{"persistent": {"size": 5}}]}}}`
	want := &pb.AppStatus{
		Rollout: &pb.Rollout{Ready: 2},
		App:     &pb.App{Container: &pb.Container{Volumes: []*pb.Volume{{Persistent: &pb.PersistentVolume{Size: new(int64(5))}}}}},
	}
	got := &pb.AppStatus{}
	if err := Decode([]byte(text), got); err != nil || !proto.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

// fill sets all fields of a message, down to a depth.
func fill(m protoreflect.Message, depth int) {
	if value, is := m.Interface().(*structpb.Value); is {
		value.Kind = structpb.NewStringValue("text").Kind
		return
	}
	for i := 0; i < m.Descriptor().Fields().Len() && depth > 0; i++ {
		switch field := m.Descriptor().Fields().Get(i); {
		case field.IsMap():
			entries, key := m.Mutable(field).Map(), sample(field.MapKey(), field.MapKey().Default(), depth)
			entries.Set(key.MapKey(), sample(field.MapValue(), entries.NewValue(), depth))
		case field.IsList():
			list := m.Mutable(field).List()
			list.Append(sample(field, list.NewElement(), depth))
		default:
			m.Set(field, sample(field, m.NewField(field), depth))
		}
	}
}

// sample returns a value of the same type as zero.
func sample(field protoreflect.FieldDescriptor, zero protoreflect.Value, depth int) protoreflect.Value {
	if field.Message() != nil {
		fill(zero.Message(), depth-1)
		return zero
	}
	if field.Enum() != nil {
		return protoreflect.ValueOfEnum(field.Enum().Values().Get(field.Enum().Values().Len() - 1).Number())
	}
	return protoreflect.ValueOf(map[protoreflect.Kind]any{
		protoreflect.BoolKind: true, protoreflect.StringKind: "text", protoreflect.BytesKind: []byte("text"), protoreflect.DoubleKind: 0.5,
		protoreflect.Int32Kind: int32(1), protoreflect.Int64Kind: int64(1),
		protoreflect.Uint32Kind: uint32(1), protoreflect.Uint64Kind: uint64(1),
	}[field.Kind()])
}
