package codec

import (
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/typed"
)

// Limits that keep lines readable and logs small for any message.
const (
	describedLine = 4096 // maximum bytes of a description, which current values can slightly exceed
	describedText = 128  // maximum bytes of a string
	describedList = 16   // maximum elements of a list or map

	describedData = 64 << 10 // maximum bytes of a typed message that is decoded
)

// Describe returns one line of text for a message, which is the same in logs, tests and traces. It contains the name
// and the set fields in the order of their declaration.
//
//	scheduler.Call{framework_id:f-0001 type:ACCEPT accept:{offer_ids:[o-1] filters:{refuse_seconds:5}}}
//
// Messages that only contain a value, such as IDs, are shown as that value, a nested container ID as parent.child, resources as cpus:1;mem:32, a UUID in hexadecimal with dashes, data of package typed as its message, other bytes by their number, and secrets as ***. Ambiguous text is quoted. Long text and long lists are truncated with "…". The output is for people and must not be parsed.
func Describe(m proto.Message) string {
	return string(AppendDescription(make([]byte, 0, 256), m))
}

// AppendDescription appends the result of Describe to dst.
func AppendDescription(dst []byte, m proto.Message) []byte {
	if m == nil {
		return append(dst, "nil"...)
	}
	d := describer{line: dst, end: len(dst) + describedLine}
	d.name(m.ProtoReflect().Descriptor().FullName())
	d.fields(m.ProtoReflect())
	return d.line
}

// describer writes a line up to the position end.
type describer struct {
	line []byte
	end  int
}

// full reports whether the line has reached its maximum length, and marks it as truncated.
func (d *describer) full() bool {
	if len(d.line) < d.end {
		return false
	}
	if !strings.HasSuffix(string(d.line[len(d.line)-len("…"):]), "…") {
		d.line = append(d.line, "…"...)
	}
	return true
}

// name shortens mesos.v1.scheduler.Call to scheduler.Call, and troupe.wire.RunTask to wire.RunTask.
func (d *describer) name(full protoreflect.FullName) {
	short := strings.TrimPrefix(strings.TrimPrefix(string(full), "mesos.v1."), "troupe.")
	d.line = append(d.line, short...)
}

// fields writes the set fields of m in braces.
func (d *describer) fields(m protoreflect.Message) {
	d.line = append(d.line, '{')
	fields := m.Descriptor().Fields()
	secret := secretField(m)
	first := true
	for i := range fields.Len() {
		field := fields.Get(i)
		if !m.Has(field) {
			continue
		}
		if d.full() {
			break
		}
		if !first {
			d.line = append(d.line, ' ')
		}
		first = false
		d.line = append(d.line, field.Name()...)
		d.line = append(d.line, ':')
		if field.Name() == secret {
			d.line = append(d.line, "***"...)
		} else {
			d.field(field, m.Get(field))
		}
	}
	d.line = append(d.line, '}')
}

// secretField returns the field of m that must not be logged.
func secretField(m protoreflect.Message) protoreflect.Name {
	switch m.Descriptor().FullName() {
	case "mesos.v1.Credential":
		return "secret"
	case "mesos.v1.Secret.Value":
		return "data"
	case "mesos.v1.Environment.Variable":
		if m.Get(m.Descriptor().Fields().ByName("type")).Enum() == mesos.Environment_Variable_SECRET.Number() {
			return "value"
		}
	}
	return ""
}

func (d *describer) field(field protoreflect.FieldDescriptor, value protoreflect.Value) {
	switch {
	case field.IsMap():
		d.mapping(field, value.Map())
	case field.IsList() && field.Message() != nil && field.Message().FullName() == resourceName:
		d.resources(value.List())
	case field.IsList():
		d.list(field, value.List())
	default:
		d.value(field, value)
	}
}

func (d *describer) list(field protoreflect.FieldDescriptor, list protoreflect.List) {
	d.line = append(d.line, '[')
	for i := range list.Len() {
		if d.cut(i, list.Len()) {
			break
		}
		d.separate(i, ' ')
		d.value(field, list.Get(i))
	}
	d.line = append(d.line, ']')
}

func (d *describer) mapping(field protoreflect.FieldDescriptor, entries protoreflect.Map) {
	d.line = append(d.line, '{')
	for i, key := range sortedKeys(entries) {
		if d.cut(i, entries.Len()) {
			break
		}
		d.separate(i, ' ')
		d.text(key.String())
		d.line = append(d.line, ':')
		d.value(field.MapValue(), entries.Get(key))
	}
	d.line = append(d.line, '}')
}

// cut reports whether a list of count elements must be truncated, and writes the number of omitted ones.
func (d *describer) cut(shown, count int) bool {
	if d.full() {
		return true
	}
	if shown < describedList {
		return false
	}
	d.line = append(d.line, " …+"...)
	d.line = strconv.AppendInt(d.line, int64(count-shown), 10)
	return true
}

func (d *describer) separate(index int, by byte) {
	if index > 0 {
		d.line = append(d.line, by)
	}
}

func (d *describer) value(field protoreflect.FieldDescriptor, value protoreflect.Value) {
	switch field.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		d.message(value.Message())
	case protoreflect.StringKind:
		d.text(value.String())
	case protoreflect.BytesKind:
		d.bytes(field, value.Bytes())
	case protoreflect.EnumKind:
		d.enum(field.Enum(), value.Enum())
	case protoreflect.BoolKind:
		d.line = strconv.AppendBool(d.line, value.Bool())
	case protoreflect.DoubleKind:
		d.number(value.Float())
	case protoreflect.FloatKind:
		d.line = strconv.AppendFloat(d.line, value.Float(), 'g', -1, 32)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind, protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		d.line = strconv.AppendUint(d.line, value.Uint(), 10)
	default:
		d.line = strconv.AppendInt(d.line, value.Int(), 10)
	}
}

// message writes a nested message in the shortest form, without its name.
func (d *describer) message(m protoreflect.Message) {
	switch m := m.Interface().(type) {
	case *mesos.Resource:
		d.resource(m)
		return
	case *mesos.ContainerID:
		d.container(m)
		return
	}
	fields := m.Descriptor().Fields()
	if fields.Len() == 1 {
		field := fields.Get(0)
		if field.Name() == "value" && field.Message() == nil && !field.IsList() && m.Has(field) {
			d.value(field, m.Get(field))
			return
		}
	}
	d.fields(m)
}

// container writes the ID of a nested container after its parents, as in paths and logs of Mesos.
func (d *describer) container(id *mesos.ContainerID) {
	var family [describedList]*mesos.ContainerID
	depth := 0
	for ; id != nil && depth < len(family); id = id.GetParent() {
		family[depth] = id
		depth++
	}
	if id != nil {
		d.line = append(d.line, "…."...)
	}
	for depth--; depth >= 0; depth-- {
		d.text(family[depth].GetValue())
		if depth > 0 {
			d.line = append(d.line, '.')
		}
	}
}

func (d *describer) enum(enum protoreflect.EnumDescriptor, number protoreflect.EnumNumber) {
	if value := enum.Values().ByNumber(number); value != nil {
		d.line = append(d.line, value.Name()...)
		return
	}
	d.line = strconv.AppendInt(d.line, int64(number), 10)
}

// bytes writes a UUID, or the number of other bytes.
func (d *describer) bytes(field protoreflect.FieldDescriptor, value []byte) {
	if d.typedData(value) {
		return
	}
	const hex = "0123456789abcdef"
	named := strings.Contains(string(field.Name()), "uuid") || field.Parent().Name() == "UUID"
	if !named || len(value) != 16 {
		d.line = strconv.AppendInt(append(d.line, '('), int64(len(value)), 10)
		d.line = append(d.line, " bytes)"...)
		return
	}
	for i, b := range value {
		if i == 4 || i == 6 || i == 8 || i == 10 {
			d.line = append(d.line, '-')
		}
		d.line = append(d.line, hex[b>>4], hex[b&15])
	}
}

// typedData writes the type of a packed message, and reports whether it could also write the fields.
func (d *describer) typedData(data []byte) bool {
	name := typed.Name(data)
	if name == "" {
		return false
	}
	if d.text(string(name)); len(data) > describedData {
		return false
	}
	msg, err := typed.Unpack[proto.Message](data)
	if err == nil {
		d.fields(msg.ProtoReflect())
	}
	return err == nil
}

// number writes 15 instead of 15.0, and uses exponents for very large numbers.
func (d *describer) number(value float64) {
	format := byte('f')
	if math.Abs(value) >= 1e21 || math.Abs(value) < 1e-6 && value != 0 {
		format = 'g'
	}
	d.line = strconv.AppendFloat(d.line, value, format, -1, 64)
}

// text writes a word unchanged and quotes everything else.
func (d *describer) text(text string) {
	short := text
	if len(text) > describedText {
		end := describedText
		for end > 0 && !utf8.RuneStart(text[end]) {
			end--
		}
		short = text[:end]
	}
	if isWord(short) {
		d.line = append(d.line, short...)
	} else {
		d.line = strconv.AppendQuote(d.line, short)
	}
	if len(short) < len(text) {
		d.line = append(d.line, "…"...)
	}
}

// isWord reports whether text needs no quotes in a description.
func isWord(text string) bool {
	for i := range len(text) {
		switch c := text[i]; {
		case c <= ' ', c >= 0x7f:
			return false
		case c == '"', c == '\\', c == '[', c == ']', c == '{', c == '}':
			return false
		}
	}
	return text != ""
}

var resourceName = (*mesos.Resource)(nil).ProtoReflect().Descriptor().FullName()

// resources writes a list of resources in the operators' format: cpus:1;mem:32;ports:[31000-32000].
func (d *describer) resources(list protoreflect.List) {
	for i := range list.Len() {
		if d.cut(i, list.Len()) {
			break
		}
		d.separate(i, ';')
		d.message(list.Get(i).Message())
	}
}

// resource writes a resource with its distinctive properties: allocation, reservations, disk, and whether it is
// revocable or shared.
func (d *describer) resource(r *mesos.Resource) {
	d.text(r.GetName())
	d.mark("allocated:", r.GetAllocationInfo().GetRole())
	if r.Role != nil && r.GetRole() != "*" {
		d.mark("reserved:", r.GetRole())
	}
	for i, reservation := range r.GetReservations() {
		if d.cut(i, len(r.GetReservations())) {
			break
		}
		d.mark("reserved:", reservation.GetRole())
	}
	d.mark("volume:", r.GetDisk().GetPersistence().GetId())
	d.mark("provider:", r.GetProviderId().GetValue())
	if r.GetRevocable() != nil {
		d.line = append(d.line, "(revocable)"...)
	}
	if r.GetShared() != nil {
		d.line = append(d.line, "(shared)"...)
	}
	d.line = append(d.line, ':')
	switch {
	case r.GetScalar() != nil:
		d.number(r.GetScalar().GetValue())
	case r.GetRanges() != nil:
		d.ranges(r.GetRanges().GetRange())
	case r.GetSet() != nil:
		d.set(r.GetSet().GetItem())
	default:
		d.line = append(d.line, '?')
	}
}

func (d *describer) mark(what, value string) {
	if value == "" {
		return
	}
	d.line = append(append(d.line, '('), what...)
	d.text(value)
	d.line = append(d.line, ')')
}

func (d *describer) ranges(ranges []*mesos.Value_Range) {
	d.line = append(d.line, '[')
	for i, r := range ranges {
		if d.cut(i, len(ranges)) {
			break
		}
		d.separate(i, ',')
		d.line = strconv.AppendUint(d.line, r.GetBegin(), 10)
		d.line = append(d.line, '-')
		d.line = strconv.AppendUint(d.line, r.GetEnd(), 10)
	}
	d.line = append(d.line, ']')
}

func (d *describer) set(items []string) {
	d.line = append(d.line, '{')
	for i, item := range items {
		if d.cut(i, len(items)) {
			break
		}
		d.separate(i, ',')
		d.text(item)
	}
	d.line = append(d.line, '}')
}
