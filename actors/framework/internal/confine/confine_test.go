package confine

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/marathon"
)

func TestEveryFieldIsClassified(t *testing.T) {
	seen := map[protoreflect.FullName]bool{}
	var visit func(message protoreflect.MessageDescriptor)
	visit = func(message protoreflect.MessageDescriptor) {
		if seen[message.FullName()] {
			return
		}
		seen[message.FullName()] = true
		allowed, excluded := strings.Fields(fields[message.FullName()].allowed), strings.Fields(fields[message.FullName()].excluded)
		for i := range message.Fields().Len() {
			field := message.Fields().Get(i)
			isAllowed := slices.Contains(allowed, field.JSONName())
			if isAllowed == slices.Contains(excluded, field.JSONName()) {
				t.Errorf("%s: list %s in fields.go, as either allowed or excluded", message.FullName(), field.JSONName())
			}
			if isAllowed && hasOwnFields(field) {
				visit(field.Message())
			}
		}
		for _, name := range slices.Concat(allowed, excluded) {
			if message.Fields().ByJSONName(name) == nil {
				t.Errorf("%s has no field %s", message.FullName(), name)
			}
		}
	}
	visit((&marathon.App{}).ProtoReflect().Descriptor())
	visit((&chronos.Job{}).ProtoReflect().Descriptor())
	for name := range fields {
		if !seen[name] {
			t.Errorf("%s is not part of a confined definition", name)
		}
	}
}
