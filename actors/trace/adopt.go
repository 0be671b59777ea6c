package trace

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/confidential"
)

// AdoptMasks returns a copy of a replayed message whose unmasked secrets have the replacements at the same places in the
// recorded message. An actor can create secrets from data that isn't masked, as Marathon does from the definition of an
// app. A replay can compare only their lengths, because the key of the recording's mask is unknown.
func AdoptMasks(replayed, recorded actors.Message) actors.Message {
	masks := map[string]protoreflect.Value{}
	eachValue(recorded, func(at protopath.Values, _ func(protoreflect.Value)) {
		masks[at.Path[1:].String()] = at.Index(-1).Value
	})
	adopted := proto.Clone(replayed)
	eachValue(adopted, func(at protopath.Values, set func(protoreflect.Value)) {
		mask, found := masks[at.Path[1:].String()]
		text := textOf(at.Index(-1).Value)
		if !found || text == "" || isMasked(text) {
			return
		}
		if len(textOf(mask)) == len(text) {
			set(mask)
		}
	})
	return adopted
}

// eachValue visits the values of confidential fields.
func eachValue(msg actors.Message, visit func(at protopath.Values, set func(protoreflect.Value))) {
	protorange.Range(msg.ProtoReflect(), func(at protopath.Values) error {
		switch step := at.Index(-1).Step; step.Kind() {
		case protopath.ListIndexStep:
			if list := at.Index(-2); confidential.Field(list.Step.FieldDescriptor()) {
				visit(at, func(mask protoreflect.Value) { list.Value.List().Set(step.ListIndex(), mask) })
			}
		case protopath.FieldAccessStep:
			parent, field := at.Index(-2).Value.Message(), step.FieldDescriptor()
			if !field.IsList() && confidential.FieldOf(parent, field) {
				visit(at, func(mask protoreflect.Value) { parent.Set(field, mask) })
			}
		}
		return nil
	})
}

func textOf(value protoreflect.Value) string {
	if data, isBytes := value.Interface().([]byte); isBytes {
		return string(data)
	}
	return value.String()
}
