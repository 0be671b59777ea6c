// Package merge combines the edit of an app or a job with the changes that others have made since the edit began:
//
//	merged, err := merge.Edit(base, edited, current)
//
// It compares messages by field, and maps and the variables of jobs by key. Other lists, and the values of maps, are compared as a whole.
package merge

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Edit returns a copy of current with the differences from base to edited. All three must have their defaults. The error names the fields
// that edited and current have changed to different values; it continues a sentence that begins with the name of the definition.
func Edit[M proto.Message](base, edited, current M) (M, error) {
	merged := proto.CloneOf(current)
	conflicts := mergeFields("", base.ProtoReflect(), proto.Clone(edited).ProtoReflect(), merged.ProtoReflect())
	if conflicts != nil {
		return merged, fmt.Errorf("was changed during your edit, and now has another value for %s; edit it again", strings.Join(conflicts, ", "))
	}
	return merged, nil
}

// mergeFields modifies current, and returns the paths of the conflicts.
func mergeFields(prefix string, base, edited, current protoreflect.Message) (conflicts []string) {
	fields := current.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		path := prefix + field.JSONName()
		was, mine, theirs := valueOf(base, field), valueOf(edited, field), valueOf(current, field)
		switch {
		case mine.Equal(was), mine.Equal(theirs):
		case theirs.Equal(was) && mine.IsValid():
			current.Set(field, mine)
		case theirs.Equal(was):
			current.Clear(field)
		case field.IsMap():
			conflicts = append(conflicts, mergeMap(path, base.Get(field).Map(), edited.Get(field).Map(), current.Mutable(field).Map())...)
		case hasUniqueNames(field, base, edited, current):
			list := current.Mutable(field).List()
			conflicts = append(conflicts, mergeNamed(path, base.Get(field).List(), edited.Get(field).List(), list)...)
		case hasFields(field) && mine.IsValid() && theirs.IsValid():
			message := current.Mutable(field).Message()
			conflicts = append(conflicts, mergeFields(path+".", base.Get(field).Message(), mine.Message(), message)...)
		default:
			conflicts = append(conflicts, path)
		}
	}
	return conflicts
}

// valueOf returns the invalid value for an absent field, which differs from zero.
func valueOf(message protoreflect.Message, field protoreflect.FieldDescriptor) protoreflect.Value {
	if !message.Has(field) {
		return protoreflect.Value{}
	}
	return message.Get(field)
}

// hasFields reports whether a field is one message, and not a free JSON value.
func hasFields(field protoreflect.FieldDescriptor) bool {
	return !field.IsList() && field.Message() != nil && field.Message().FullName().Parent() != "google.protobuf"
}

func mergeMap(path string, base, edited, current protoreflect.Map) (conflicts []string) {
	var keys []string
	for _, entries := range []protoreflect.Map{base, edited} {
		for key := range entries.Range { // any order: the keys are sorted
			keys = append(keys, key.String())
		}
	}
	slices.Sort(keys)
	for _, name := range slices.Compact(keys) {
		key := protoreflect.ValueOfString(name).MapKey()
		switch was, mine, theirs := base.Get(key), edited.Get(key), current.Get(key); {
		case mine.Equal(was), mine.Equal(theirs):
		case !theirs.Equal(was):
			conflicts = append(conflicts, path+"."+name)
		case mine.IsValid():
			current.Set(key, mine)
		default:
			current.Clear(key)
		}
	}
	return conflicts
}

// namedList is the list that stands for a map. Its elements have the field name.
const namedList = "troupe.chronos.Job.environment_variables"

func hasUniqueNames(field protoreflect.FieldDescriptor, messages ...protoreflect.Message) bool {
	return field.FullName() == namedList && !slices.ContainsFunc(messages, func(message protoreflect.Message) bool {
		names, elements := byName(message.Get(field).List())
		return len(elements) < len(names)
	})
}

func byName(list protoreflect.List) (names []string, elements map[string]protoreflect.Value) {
	elements = map[string]protoreflect.Value{}
	for i := range list.Len() {
		element := list.Get(i).Message()
		name := element.Get(element.Descriptor().Fields().ByName("name")).String()
		names, elements[name] = append(names, name), list.Get(i)
	}
	return names, elements
}

// mergeNamed keeps the order of current, and appends the elements that only edited has.
func mergeNamed(path string, base, edited, current protoreflect.List) (conflicts []string) {
	_, baseElements := byName(base)
	editedNames, editedElements := byName(edited)
	names, currentElements := byName(current)
	for _, name := range editedNames {
		if !currentElements[name].IsValid() {
			names = append(names, name)
		}
	}
	current.Truncate(0)
	for _, name := range names {
		was, mine, merged := baseElements[name], editedElements[name], currentElements[name]
		switch {
		case mine.Equal(was), mine.Equal(merged):
		case merged.Equal(was):
			merged = mine
		default:
			conflicts = append(conflicts, path+"."+name)
		}
		if merged.IsValid() {
			current.Append(merged)
		}
	}
	return conflicts
}
