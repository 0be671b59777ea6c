package confine

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/messages/secrets"
)

var errReserved = errors.New("labels that begin with 'troupe.' are reserved; remove or rename it")

// Labels reports the reserved labels in all parts of a definition, confined or not. It skips those that the stored
// definition before has, so that it can still be scaled; tasks never get them. before can be nil.
func Labels(definition, before proto.Message, report func(path string, err error)) {
	paths := reservedLabels(definition.ProtoReflect(), "")
	if len(paths) == 0 {
		return
	}
	had := map[string]bool{}
	if before != nil {
		for _, path := range reservedLabels(before.ProtoReflect(), "") {
			had[path] = true
		}
	}
	slices.Sort(paths)
	for _, path := range paths {
		if !had[path] {
			report(path, errReserved)
		}
	}
}

// reservedLabels returns the paths of the reserved labels in all fields with the name `labels`, in any order.
func reservedLabels(message protoreflect.Message, at string) (paths []string) {
	note := func(key string) {
		if secrets.IsReserved(key) {
			paths = append(paths, at+"/labels/"+key)
		}
	}
	message.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case field.Name() == "labels" && field.IsMap():
			value.Map().Range(func(key protoreflect.MapKey, _ protoreflect.Value) bool {
				note(key.String())
				return true
			})
		case !hasOwnFields(field):
		case field.IsList():
			for n := range value.List().Len() {
				item := value.List().Get(n).Message()
				if pair, ok := item.Interface().(interface{ GetKey() string }); ok && field.Name() == "labels" {
					note(pair.GetKey())
				}
				paths = append(paths, reservedLabels(item, fmt.Sprintf("%s/%s(%d)", at, field.JSONName(), n))...)
			}
		default:
			paths = append(paths, reservedLabels(value.Message(), at+"/"+field.JSONName())...)
		}
		return true
	})
	return paths
}
