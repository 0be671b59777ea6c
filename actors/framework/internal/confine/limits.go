package confine

import (
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/messages/rights"
)

const (
	// MaxSize is the largest Size of a new or changed confined definition.
	MaxSize = 1 << 20
	// MaxName is the length of an ID or a group beyond which a request is refused before any other work. Names are
	// repeated in everything that refers to them. Valid ones are much shorter.
	MaxName = 1000
	// elementSize is added for each element of a list or map, which needs far more memory than its encoding.
	elementSize = 64
)

// Size returns the number of bytes that a message counts toward the limits.
func Size(message proto.Message) int {
	return proto.Size(message) + elementSize*countElements(message.ProtoReflect())
}

func countElements(message protoreflect.Message) (n int) {
	message.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool { // any order: the result is a sum
		switch {
		case field.IsMap():
			n += value.Map().Len()
			if field.MapValue().Message() != nil {
				value.Map().Range(func(_ protoreflect.MapKey, member protoreflect.Value) bool { // any order: the result is a sum
					n += countElements(member.Message())
					return true
				})
			}
		case field.IsList():
			n += value.List().Len()
			for i := 0; field.Message() != nil && i < value.List().Len(); i++ {
				n += countElements(value.List().Get(i).Message())
			}
		case field.Message() != nil:
			n += countElements(value.Message())
		}
		return true
	})
	return n
}

// CheckSize returns an error if a definition with this Size is too large to be confined.
func CheckSize(size int) error {
	if size <= MaxSize {
		return nil
	}
	return fmt.Errorf("the definition has %d KB, over the limit of %d MB for confined definitions; put large data into the image or a volume",
		(size+1023)>>10, MaxSize>>20)
}

// Kind is something of which a group has a limited amount.
type Kind int

// The kinds.
const (
	Apps Kind = iota
	Jobs
	Groups
	Volumes
	Instances
	ServicePorts
	// DefinitionBytes is the Size of the definitions that can't be dropped.
	DefinitionBytes
	// TaskBytes is the Size of the definitions of all instances, because each task has a copy.
	TaskBytes
	kinds
)

// limits are those of a top-level group. Marathon and Chronos count separately.
var limits = [kinds]struct {
	limit, unit  int
	name, remedy string
}{
	Apps:            {2000, 1, "apps and pods", "delete unused ones"},
	Jobs:            {2000, 1, "jobs", "delete unused ones"},
	Groups:          {2000, 1, "groups", "delete unused ones"},
	Volumes:         {1000, 1, "generations of volumes", "delete unused ones with `troupe volume delete`"},
	Instances:       {10_000, 1, "instances and one-off commands", "scale other apps down"},
	ServicePorts:    {2000, 1, "service ports", "remove unused ports"},
	DefinitionBytes: {16, 1 << 20, "MB of definitions", "delete or shrink some"},
	TaskBytes:       {64, 1 << 20, "MB in the definitions of all its instances", "scale down or shrink the largest apps"},
}

// Usage contains an amount of each kind.
type Usage [kinds]int64

// Add adds a multiple of another usage.
func (u *Usage) Add(other Usage, times int64) {
	for kind := range u {
		u[kind] += times * other[kind]
	}
}

// Check returns an error if the growth of a share's usage exceeds a limit. Amounts that don't grow can be over their limits,
// which an admin of / or an earlier version may have allowed.
func (u Usage) Check(share rights.Share, growth Usage) error {
	for kind, one := range limits {
		limit, unit := int64(share.Limit(one.limit)), int64(one.unit)
		if total := u[kind] + growth[kind]; growth[kind] > 0 && total > limit*unit {
			return fmt.Errorf("the group %s would have %d %s, over its limit of %d; %s, or ask an admin of / to make this change",
				share.Group, (total+unit-1)/unit, one.name, limit, one.remedy)
		}
	}
	return nil
}
