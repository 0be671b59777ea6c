package replay

import (
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	_ "github.com/troupe-project/troupe/messages/local"
	_ "github.com/troupe-project/troupe/messages/wire"
)

// fieldsOf returns the field names of all messages between actors, sorted by name.
func fieldsOf() map[protoreflect.FullName][]string {
	all := map[protoreflect.FullName][]string{}
	protoregistry.GlobalTypes.RangeMessages(func(message protoreflect.MessageType) bool {
		descriptor := message.Descriptor()
		if name := descriptor.FullName(); !strings.HasPrefix(string(name), "google.") {
			all[name] = nil
			for i := range descriptor.Fields().Len() {
				all[name] = append(all[name], string(descriptor.Fields().Get(i).Name()))
			}
			slices.Sort(all[name])
		}
		return true
	})
	return all
}

// testdata/released.fields contains the fields of each message that frameworks send, including submessages, in the
// first release.
func TestAddedFieldsAreKnown(t *testing.T) {
	now := fieldsOf()
	released, err := os.ReadFile("testdata/released.fields")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(released)) {
		words := strings.Fields(line)
		message := protoreflect.FullName(words[0])
		for _, field := range now[message] {
			if _, known := addedFields[message.Append(protoreflect.Name(field))]; !known && !slices.Contains(words[1:], field) {
				t.Errorf("%s has a new field, %s, which recordings of users' frameworks don't have: add it to addedFields (actors/replay/former.go), "+
					"with the behavior since which frameworks set it", message, field)
			}
		}
	}
	for name := range addedFields {
		if !slices.Contains(now[name.Parent()], string(name.Name())) {
			t.Errorf("addedFields has %s, which does not exist", name)
		}
	}
}
