package trace

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"unsafe"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/confidential"
	"github.com/troupe-project/troupe/messages/codec"
)

// plan describes the location and encoding of each field of a generated message type. The package documentation
// explains its purpose.
//
// Accessing a struct by offsets is only safe for types that compile accepts: structs with protoc-gen-go's open API, whose layout is documented. compile also compares the Go type of each field with its descriptor.
type plan struct {
	message reflect.Type // type of the struct
	name    string
	// general messages are encoded by proto.Marshal, since their struct doesn't use the open API or their fields aren't
	// supported.
	general bool
	// maps are unsupported fields. If one is set, proto.Marshal encodes the whole message.
	maps    []uintptr
	fields  []fieldPlan // in the order of proto.Marshal
	unknown uintptr
	// shared messages are remembered after writing. This isn't worthwhile for messages of a few bytes.
	shared  bool
	lasting bool // see fragments
}

// fieldPlan describes a field or a oneof.
type fieldPlan struct {
	offset uintptr
	shape  shape
	kind   protoreflect.Kind
	secret bool
	value  bool    // whether it is the value of an environment variable
	key    uint32  // field number and wire type
	order  int     // index among the fields of its message
	size   uintptr // size of a list element
	child  *plan   // for messages
	wire   protowire.Type
	// members of a oneof, by the type word of the interface that contains the value.
	members map[unsafe.Pointer]*fieldPlan
	// The encoded key, and the marks around a message in this field.
	tag, begin, end string

	last lastText
}

// oneofsLast exceeds every field number, since proto.Marshal writes oneofs after all other fields.
const oneofsLast = 1 << 30

type shape uint8

const (
	pointer  shape = iota // *T
	implicit              // T, unset if it is zero
	always                // T inside a oneof
	optional              // []byte, unset if it is nil
	list                  // []T
	packed                // []T, packed
	oneof                 // interface
)

// plans contains the plans of one encoder. They are not shared between goroutines.
type plans struct {
	byType map[reflect.Type]*plan
	byWord map[unsafe.Pointer]*plan // by the type word of actors.Message
}

func newPlans() plans {
	return plans{byType: map[reflect.Type]*plan{}, byWord: map[unsafe.Pointer]*plan{}}
}

// words returns the two words of an interface value: its type and a pointer to the data.
func words(msg *actors.Message) *[2]unsafe.Pointer { return (*[2]unsafe.Pointer)(unsafe.Pointer(msg)) }

// of returns the plan for a message and the address of its struct.
func (p plans) of(msg actors.Message) (*plan, unsafe.Pointer) {
	w := words(&msg)
	found := p.byWord[w[0]]
	if found == nil {
		found = p.compileMessage(msg)
		p.byWord[w[0]] = found
	}
	return found, w[1]
}

func (p plans) compileMessage(msg actors.Message) *plan {
	descriptor := msg.ProtoReflect().Descriptor()
	t := reflect.TypeOf(msg)
	if t.Kind() != reflect.Pointer || t.Elem().Kind() != reflect.Struct {
		return &plan{general: true, name: string(descriptor.FullName())}
	}
	return p.compile(descriptor, t.Elem())
}

// compile creates the plan for a message and its submessages, which can be recursive.
func (p plans) compile(message protoreflect.MessageDescriptor, structType reflect.Type) *plan {
	if known := p.byType[structType]; known != nil {
		return known
	}
	made := &plan{message: structType, name: string(message.FullName())}
	made.lasting = lasting[made.name]
	p.byType[structType] = made
	members, open := codec.OpenMembers(structType)
	unknown, ok := structType.FieldByName("unknownFields")
	if !open || !ok || unknown.Type.Kind() != reflect.Slice || message.ExtensionRanges().Len() > 0 {
		made.general = true
		return made
	}
	made.unknown = unknown.Offset
	fields := message.Fields()
	for i := range fields.Len() {
		if !p.compileField(made, fields.Get(i), members) {
			made.general = true
			return made
		}
	}
	slices.SortFunc(made.fields, func(a, b fieldPlan) int { return cmp.Compare(a.order, b.order) })
	for _, f := range made.fields {
		made.shared = made.shared || f.members != nil || f.child != nil || f.kind == protoreflect.StringKind || f.kind == protoreflect.BytesKind
	}
	if len(made.fields) == 1 && made.fields[0].kind == protoreflect.StringKind {
		made.shared = false // IDs have the same encoding regardless of which of several equal ones is used.
	}
	return made
}

// compileField adds a field to the plan. It returns false if the representation of the field in the struct is not
// supported.
func (p plans) compileField(made *plan, field protoreflect.FieldDescriptor, members map[string]reflect.StructField) bool {
	if group := field.ContainingOneof(); group != nil && !group.IsSynthetic() {
		if group.Fields().Get(0) != field {
			return true // already compiled with the first member
		}
		return p.compileOneof(made, group, members)
	}
	member, ok := members[strconv.Itoa(int(field.Number()))]
	if !ok {
		return false
	}
	if field.IsMap() {
		made.maps = append(made.maps, member.Offset)
		return member.Type.Kind() == reflect.Map
	}
	f := fieldPlan{offset: member.Offset, order: int(field.Number())}
	element := member.Type
	isBytes := field.Kind() == protoreflect.BytesKind
	switch {
	case field.IsList():
		if element.Kind() != reflect.Slice {
			return false
		}
		f.shape = list
		if field.IsPacked() {
			f.shape = packed
		}
		element = element.Elem()
		f.size = element.Size()
	case field.Kind() == protoreflect.MessageKind:
		f.shape = pointer
	case !field.HasPresence():
		f.shape = implicit
	case isBytes:
		f.shape = optional
	default:
		if element.Kind() != reflect.Pointer {
			return false
		}
		f.shape = pointer
		element = element.Elem()
	}
	ok = p.completeField(&f, field, element)
	made.fields = append(made.fields, f)
	return ok
}

// completeField sets the properties that depend on the type of the field's values.
func (p plans) completeField(f *fieldPlan, field protoreflect.FieldDescriptor, element reflect.Type) bool {
	f.kind, f.wire = field.Kind(), codec.WireTypes[field.Kind()]
	f.key = uint32(protowire.EncodeTag(field.Number(), f.wire))
	if f.shape == packed {
		f.key = uint32(protowire.EncodeTag(field.Number(), protowire.BytesType))
	}
	f.tag = string(protowire.AppendVarint(nil, uint64(f.key)))
	f.begin = string(protowire.AppendTag(nil, field.Number(), protowire.StartGroupType))
	f.end = string(protowire.AppendTag(nil, field.Number(), protowire.EndGroupType))
	owner := field.ContainingMessage().FullName()
	f.secret = confidential.Field(field)
	f.value = owner == environmentVariable && field.Name() == "value"
	if f.kind == protoreflect.MessageKind {
		if element.Kind() != reflect.Pointer || element.Elem().Kind() != reflect.Struct || !element.Implements(messageInterface) {
			return false
		}
		f.child = p.compile(field.Message(), element.Elem())
		return true
	}
	return slices.Contains(goKinds[f.kind], element.Kind())
}

// compileOneof determines the type word of each member by setting it.
func (p plans) compileOneof(made *plan, group protoreflect.OneofDescriptor, members map[string]reflect.StructField) bool {
	member, ok := members[string(group.Name())]
	if !ok || member.Type.Kind() != reflect.Interface {
		return false
	}
	whole := fieldPlan{offset: member.Offset, order: oneofsLast + group.Index(), shape: oneof, members: map[unsafe.Pointer]*fieldPlan{}}
	fields := group.Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		sample := reflect.New(made.message)
		msg := sample.Interface().(proto.Message).ProtoReflect()
		msg.Set(field, msg.NewField(field))
		wrapper := sample.Elem().FieldByIndex(member.Index).Elem()
		if wrapper.Kind() != reflect.Pointer || wrapper.Elem().Kind() != reflect.Struct || wrapper.Elem().NumField() != 1 {
			return false
		}
		f := &fieldPlan{shape: always}
		if !p.completeField(f, field, wrapper.Elem().Type().Field(0).Type) {
			return false
		}
		word := *(*unsafe.Pointer)(unsafe.Add(sample.UnsafePointer(), member.Offset))
		whole.members[word] = f
	}
	made.fields = append(made.fields, whole)
	return true
}

var messageInterface = reflect.TypeFor[proto.Message]()

// goKinds contains the Go types for each kind of value. Other kinds are not supported.
var goKinds = map[protoreflect.Kind][]reflect.Kind{
	protoreflect.BoolKind: {reflect.Bool}, protoreflect.EnumKind: {reflect.Int32},
	protoreflect.Int32Kind: {reflect.Int32}, protoreflect.Sint32Kind: {reflect.Int32}, protoreflect.Sfixed32Kind: {reflect.Int32},
	protoreflect.Int64Kind: {reflect.Int64}, protoreflect.Sint64Kind: {reflect.Int64}, protoreflect.Sfixed64Kind: {reflect.Int64},
	protoreflect.Uint32Kind: {reflect.Uint32}, protoreflect.Fixed32Kind: {reflect.Uint32},
	protoreflect.Uint64Kind: {reflect.Uint64}, protoreflect.Fixed64Kind: {reflect.Uint64},
	protoreflect.FloatKind: {reflect.Float32}, protoreflect.DoubleKind: {reflect.Float64},
	protoreflect.StringKind: {reflect.String}, protoreflect.BytesKind: {reflect.Slice},
}
