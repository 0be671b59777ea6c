package trace

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors"
)

// AdoptMasks returns a copy of a replayed message whose unmasked secrets have the replacements at the same places in the
// recorded message. An actor can create secrets from data that isn't masked, as Marathon does from the definition of an
// app. A replay can't compare them, because the key of the recording's mask is unknown.
func AdoptMasks(replayed, recorded actors.Message) actors.Message {
	masks := map[string]protoreflect.Value{}
	eachSecret(recorded, func(place string, _ protoreflect.Message, _ protoreflect.FieldDescriptor, value protoreflect.Value) {
		masks[place] = value
	})
	adopted := proto.Clone(replayed)
	eachSecret(adopted, func(place string, parent protoreflect.Message, field protoreflect.FieldDescriptor, value protoreflect.Value) {
		if mask, found := masks[place]; found && isMasked(textOf(mask)) && textOf(value) != "" && !isMasked(textOf(value)) {
			parent.Set(field, mask)
		}
	})
	return adopted
}

// eachSecret visits the fields in secretFields that have a single value.
func eachSecret(msg actors.Message, visit func(place string, parent protoreflect.Message, field protoreflect.FieldDescriptor, value protoreflect.Value)) {
	protorange.Range(msg.ProtoReflect(), func(at protopath.Values) error {
		last := at.Index(-1)
		if field := last.Step.FieldDescriptor(); field != nil && !field.IsList() && secretFields[secretField{field.ContainingMessage().FullName(), field.Name()}] {
			visit(at.Path[1:].String(), at.Index(-2).Value.Message(), field, last.Value)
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
