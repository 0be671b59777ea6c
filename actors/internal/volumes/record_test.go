package volumes_test

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/messages/wire"
)

// Copy and Equal must know every field of a record, also those that are added later.
func TestCopyAndEqualCoverAllFields(t *testing.T) {
	values := map[protoreflect.Kind]any{
		protoreflect.StringKind: "x", protoreflect.BoolKind: true, protoreflect.EnumKind: protoreflect.EnumNumber(1),
		protoreflect.Int32Kind: int32(1), protoreflect.Int64Kind: int64(1), protoreflect.Uint64Kind: uint64(1),
	}
	r := &wire.DiskRecord{}
	var fill func(protoreflect.Message)
	fill = func(m protoreflect.Message) {
		for i := range m.Descriptor().Fields().Len() {
			field, before := m.Descriptor().Fields().Get(i), proto.CloneOf(r)
			var element protoreflect.Message
			if field.IsList() {
				element = m.Mutable(field).List().AppendMutable().Message()
			} else {
				m.Set(field, protoreflect.ValueOf(values[field.Kind()]))
			}
			if volumes.Equal(r, before) || !volumes.Equal(r, proto.CloneOf(r)) {
				t.Errorf("Equal doesn't compare %s", field.FullName())
			}
			if !proto.Equal(volumes.Copy(r), r) {
				t.Errorf("Copy omits %s", field.FullName())
			}
			if element != nil {
				fill(element)
			}
		}
	}
	fill(r.ProtoReflect())
}
