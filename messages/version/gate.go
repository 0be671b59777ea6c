package version

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
)

// Kind is a kind of definition. Its methods are the upgrade gate for fields, which Marathon, Chronos and the commands share.
type Kind uint8

// Kinds of definitions. App includes pods.
const (
	App Kind = iota
	Job
)

func (k Kind) features() []Feature {
	if k == Job {
		return jobFeatures
	}
	return Features
}

// Level returns the level that a definition requires of some nodes; 0 if any version will do.
func (k Kind) Level(definition protoreflect.ProtoMessage, nodes Needs) (level int) {
	for _, feature := range k.features() {
		if feature.Level > level && feature.Needs&nodes != 0 && feature.Find(definition) != "" {
			level = feature.Level
		}
	}
	return level
}

// Check reports each field of a changed definition that a server doesn't support. Features that it used before are
// accepted, so a downgraded host doesn't block its operation. Without versions, as on Mesos, all fields are accepted.
func (k Kind) Check(versions *local.ClusterVersions, before, after protoreflect.ProtoMessage, report func(place string, err error)) {
	for _, feature := range k.features() {
		if versions == nil || feature.Needs&Servers == 0 {
			continue
		}
		place := feature.Find(after)
		usedBefore := func(other Feature) bool { return other.Name == feature.Name && other.Find(before) != "" }
		if place == "" || slices.ContainsFunc(k.features(), usedBefore) {
			continue
		}
		if err := feature.Check(versions); err != nil {
			report(place, err)
		}
	}
}

// routingLevel is the level of the labels for the built-in load balancer.
const routingLevel = 3

// NewestField returns the field with the highest level in the JSON of a definition or of a list of them. Servers below this
// level would ignore it. The level is 0 if all versions know the fields. The JSON consists of maps and slices.
func (k Kind) NewestField(body any) (field string, level int) {
	for _, feature := range k.features() {
		path := strings.TrimSuffix(strings.TrimPrefix(feature.Field, "pod."), "=true")
		// Earlier versions refuse unknown values of their fields by themselves.
		if feature.Level <= level || feature.Needs&Servers == 0 || path == "" || strings.Contains(path, "=") {
			continue
		}
		if _, found := find(body, path, isSet); found {
			field, level = path, feature.Level
		}
	}
	for _, label := range []string{marathon.PasswordLabel, marathon.AllowLabel, marathon.RedirectLabel, marathon.StripPathLabel} {
		if _, found := find(body, "labels."+label, isSet); found && k == App && routingLevel > level {
			field, level = "labels."+label, routingLevel
		}
	}
	return field, level
}

// Find returns the first place at which a definition uses the feature, such as /healthChecks(1)/protocol; empty if it
// doesn't.
func (f Feature) Find(definition protoreflect.ProtoMessage) string {
	if f.Field == "" {
		return ""
	}
	path, wanted, compare := strings.Cut(f.Field, "=")
	path, negate := strings.CutSuffix(path, "!")
	place, _ := find(definition.ProtoReflect(), path, func(value any) bool {
		if prefix, isPattern := strings.CutSuffix(wanted, "*"); isPattern {
			return strings.HasPrefix(fmt.Sprint(value), prefix) != negate
		}
		return !compare || (fmt.Sprint(value) == wanted) != negate
	})
	return place
}

// isSet reports whether a JSON value differs from false and 0.
func isSet(value any) bool {
	return value != json.Number("0") && (value == "" || !reflect.ValueOf(value).IsZero())
}

// find returns the place of the first matching value at a path in a message or in JSON. It searches all elements of lists.
func find(node any, path string, matches func(any) bool) (place string, found bool) {
	if elements, isList := elementsOf(node); isList {
		for i, element := range elements {
			if place, found := find(element, path, matches); found {
				return fmt.Sprintf("(%d)%s", i, place), true
			}
		}
		return "", false
	}
	if node == nil || path == "" {
		return "", node != nil && matches(node)
	}
	name, rest, _ := strings.Cut(path, ".")
	if place, found = find(memberOf(node, name), rest, matches); found {
		place = "/" + name + place
	}
	return place, found
}

// memberOf returns a field of a message, an entry of a map, or a member of a JSON object; nil if there is none.
func memberOf(node any, name string) any {
	if message, is := node.(protoreflect.Message); is {
		if field := message.Descriptor().Fields().ByJSONName(name); message.Has(field) {
			return message.Get(field).Interface()
		}
	} else if entries, is := node.(protoreflect.Map); is {
		return entries.Get(protoreflect.ValueOfString(name).MapKey()).Interface()
	} else if object := reflect.ValueOf(node); object.Kind() == reflect.Map && object.Type().Key() == reflect.TypeFor[string]() {
		if member := object.MapIndex(reflect.ValueOf(name)); member.IsValid() {
			return member.Interface()
		}
	}
	return nil
}

func elementsOf(node any) (elements []any, isList bool) {
	if list, is := node.(protoreflect.List); is {
		for i := range list.Len() {
			elements = append(elements, list.Get(i).Interface())
		}
		return elements, true
	}
	list := reflect.ValueOf(node)
	if list.Kind() != reflect.Slice || list.Type().Elem().Kind() == reflect.Uint8 {
		return nil, false
	}
	for i := range list.Len() {
		elements = append(elements, list.Index(i).Interface())
	}
	return elements, true
}
