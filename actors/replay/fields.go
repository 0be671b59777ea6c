package replay

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/typed"
)

// FieldDifference is a difference between two messages of the same type.
type FieldDifference struct {
	// Path is the path of the field in the message: agents[2].resources[0].scalar.value.
	Path string
	// Recorded and Came are the recorded and the current value; empty if the field is not set or a list has no such
	// element.
	Recorded, Came string
}

// String returns "path: recorded value, current value".
func (d FieldDifference) String() string {
	return fmt.Sprintf("%s: %s recorded, %s now", d.Path, cmp.Or(d.Recorded, "nothing"), cmp.Or(d.Came, "nothing"))
}

// maxFields limits the number of differences in the output, since the first ones are the most useful.
const maxFields = 20

// Fields returns the differences between two messages of the same type, in the order of their fields, at most 20.
func Fields(recorded, came proto.Message) []FieldDifference {
	var c fieldComparison
	c.messages("", recorded.ProtoReflect(), came.ProtoReflect())
	return c.found
}

type fieldComparison struct{ found []FieldDifference }

func (c *fieldComparison) full() bool { return len(c.found) >= maxFields }

func (c *fieldComparison) add(path, recorded, came string) {
	if !c.full() {
		c.found = append(c.found, FieldDifference{path, recorded, came})
	}
}

func (c *fieldComparison) messages(path string, recorded, came protoreflect.Message) {
	fields := recorded.Descriptor().Fields()
	for i := range fields.Len() {
		if field := fields.Get(i); !c.full() {
			c.field(join(path, string(field.Name())), field, recorded, came)
		}
	}
	if !bytes.Equal(recorded.GetUnknown(), came.GetUnknown()) {
		c.add(join(path, "(unknown fields)"), size(recorded.GetUnknown()), size(came.GetUnknown()))
	}
}

func (c *fieldComparison) field(path string, field protoreflect.FieldDescriptor, recorded, came protoreflect.Message) {
	has, hasNow := recorded.Has(field), came.Has(field)
	switch {
	case !has && !hasNow:
	case field.IsList():
		c.lists(path, field, recorded.Get(field).List(), came.Get(field).List())
	case field.IsMap():
		c.maps(path, field, recorded.Get(field).Map(), came.Get(field).Map())
	case !has:
		c.add(path, "", show(field, came.Get(field)))
	case !hasNow:
		c.add(path, show(field, recorded.Get(field)), "")
	default:
		c.values(path, field, recorded.Get(field), came.Get(field))
	}
}

func (c *fieldComparison) values(path string, field protoreflect.FieldDescriptor, recorded, came protoreflect.Value) {
	switch {
	case field.Message() != nil:
		c.messages(path, recorded.Message(), came.Message())
	case recorded.Equal(came):
	case field.Kind() == protoreflect.BytesKind && c.typedData(path, recorded.Bytes(), came.Bytes()):
	default:
		c.add(path, show(field, recorded), show(field, came))
	}
}

// typedData compares two packed messages of the same type, and reports whether it has found a difference.
func (c *fieldComparison) typedData(path string, recorded, came []byte) bool {
	before, name := len(c.found), typed.Name(recorded)
	recordedMessage, recordedErr := typed.Unpack[proto.Message](recorded)
	cameMessage, cameErr := typed.Unpack[proto.Message](came)
	if recordedErr == nil && cameErr == nil && name == typed.Name(came) {
		c.messages(join(path, "("+string(name)+")"), recordedMessage.ProtoReflect(), cameMessage.ProtoReflect())
	}
	return len(c.found) > before
}

// lists ignores the common beginning and end of two lists, so that an added element is a single difference.
func (c *fieldComparison) lists(path string, field protoreflect.FieldDescriptor, recorded, came protoreflect.List) {
	begin, shorter := 0, min(recorded.Len(), came.Len())
	for begin < shorter && equal(field, recorded.Get(begin), came.Get(begin)) {
		begin++
	}
	end := 0
	for end < shorter-begin && equal(field, recorded.Get(recorded.Len()-1-end), came.Get(came.Len()-1-end)) {
		end++
	}
	if recorded.Len() != came.Len() {
		c.add(path, plural(recorded.Len()), plural(came.Len()))
	}
	for i := begin; i < max(recorded.Len(), came.Len())-end && !c.full(); i++ {
		element := path + "[" + strconv.Itoa(i) + "]"
		switch inRecorded, inCame := i < recorded.Len()-end, i < came.Len()-end; {
		case inRecorded && inCame:
			c.values(element, field, recorded.Get(i), came.Get(i))
		case inRecorded:
			c.add(element, show(field, recorded.Get(i)), "")
		case inCame:
			c.add(element, "", show(field, came.Get(i)))
		}
	}
}

func equal(field protoreflect.FieldDescriptor, a, b protoreflect.Value) bool {
	if field.Message() != nil {
		return proto.Equal(a.Message().Interface(), b.Message().Interface())
	}
	return a.Equal(b)
}

func (c *fieldComparison) maps(path string, field protoreflect.FieldDescriptor, recorded, came protoreflect.Map) {
	value := field.MapValue()
	for _, key := range unitedKeys(recorded, came) {
		entry := path + "[" + key.String() + "]"
		switch {
		case !recorded.Has(key):
			c.add(entry, "", show(value, came.Get(key)))
		case !came.Has(key):
			c.add(entry, show(value, recorded.Get(key)), "")
		default:
			c.values(entry, value, recorded.Get(key), came.Get(key))
		}
	}
}

func unitedKeys(both ...protoreflect.Map) []protoreflect.MapKey {
	united := map[string]protoreflect.MapKey{}
	for _, m := range both {
		m.Range(func(key protoreflect.MapKey, _ protoreflect.Value) bool {
			united[key.String()] = key
			return true
		})
	}
	return slices.SortedFunc(maps.Values(united), func(a, b protoreflect.MapKey) int { return cmp.Compare(a.String(), b.String()) })
}

// show formats a value for one line.
func show(field protoreflect.FieldDescriptor, value protoreflect.Value) string {
	switch field.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return codec.Describe(value.Message().Interface())
	case protoreflect.EnumKind:
		if known := field.Enum().Values().ByNumber(value.Enum()); known != nil {
			return string(known.Name())
		}
	case protoreflect.StringKind:
		return strconv.Quote(clip(value.String(), maxText))
	case protoreflect.BytesKind:
		if msg, err := typed.Unpack[proto.Message](value.Bytes()); err == nil {
			return codec.Describe(msg)
		}
		if b := value.Bytes(); len(b) <= maxText {
			return fmt.Sprintf("%x", b)
		}
		return size(value.Bytes())
	}
	return value.String()
}

// maxText is the maximum length of a string in the output.
const maxText = 200

// clip truncates a string to n bytes and marks it as truncated.
func clip(text string, n int) string {
	if len(text) <= n {
		return text
	}
	for n > 0 && text[n]&0xc0 == 0x80 {
		n-- // don't cut a character
	}
	return text[:n] + "…"
}

func size(b []byte) string { return count(uint64(len(b)), "byte") }

func plural(n int) string { return count(uint64(n), "element") }

func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}
