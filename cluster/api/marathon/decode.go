package marathon

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "github.com/troupe-project/troupe/messages/marathon"
	textutil "github.com/troupe-project/troupe/messages/text"
)

// syntaxError returns the position of invalid JSON, or nil.
func syntaxError(body []byte) error {
	var wrong *json.SyntaxError
	if err := json.Unmarshal(body, new(json.RawMessage)); !errors.As(err, &wrong) {
		return nil
	}
	before := string(body[:max(0, wrong.Offset-1)])
	line, column := 1+strings.Count(before, "\n"), len(before)-strings.LastIndexByte(before, '\n')
	return fmt.Errorf("syntax error (line %d:%d): %w", line, column, wrong)
}

// decode converts an object to a message, and returns the names of its fields. As in Marathon, the last of several
// equal keys applies, null means that a field is missing, and enumerations ignore case.
func decode(text []byte, into proto.Message) (fields []string, err error) {
	as := into.ProtoReflect().Descriptor()
	value, err := parse(text)
	if err != nil {
		return nil, err
	}
	given, isObject := value.(map[string]any)
	if !isObject {
		return nil, typeErrors(typeErrorsOf("", value, as))
	}
	dropNulls(given, as)
	plain, err := json.Marshal(given)
	if err != nil {
		return nil, err
	}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(plain, into); err != nil {
		if wrong := typeErrorsOf("", given, as); len(wrong) > 0 {
			return nil, typeErrors(wrong)
		}
		return nil, err
	}
	pb.Canonicalize(into)
	if wrong := ignoredParts("", given, as); len(wrong) > 0 {
		return nil, typeErrors(wrong)
	}
	known := append(fieldsOf(as), shownOnly...)
	if len(given) > 0 && !slices.ContainsFunc(known, func(name string) bool { _, there := given[name]; return there }) {
		return nil, typeErrors{{"/", []string{"none of these is a field of a definition: " + strings.Join(slices.Sorted(maps.Keys(given)), ", ")}}}
	}
	for name := range given {
		if !slices.Contains(schedulersOwn, name) {
			fields = append(fields, name)
		}
	}
	if app, isApp := into.(*pb.App); isApp {
		app.Pod, app.Rules = nil, nil
		for _, path := range mappings {
			if holds(given, path) {
				fields = append(fields, path)
			}
		}
	}
	return fields, nil
}

// parse parses a JSON value. Numbers keep all digits.
func parse(text []byte) (value any, err error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	err = decoder.Decode(&value)
	return value, err
}

// dropNulls removes fields with the value null. Members of maps, such as labels, are unchanged.
func dropNulls(object map[string]any, as protoreflect.MessageDescriptor) {
	for name, value := range object {
		field := as.Fields().ByJSONName(name)
		if value == nil {
			delete(object, name)
		}
		if field == nil || field.IsMap() || field.Message() == nil {
			continue
		}
		members, isList := value.([]any)
		if !isList {
			members = []any{value}
		}
		for _, member := range members {
			if below, isObject := member.(map[string]any); isObject {
				dropNulls(below, field.Message())
			}
		}
	}
}

// schedulersOwn are internal fields, which clients neither set nor see.
var schedulersOwn = []string{"pod", "rules"}

// mappings are nested lists of ports. Messages don't distinguish between an empty and a missing list, so their presence
// is recorded separately.
var mappings = []string{"container.portMappings", "container.docker.portMappings"}

func holds(object map[string]any, path string) bool {
	name, rest, below := strings.Cut(path, ".")
	if !below {
		return object[name] != nil
	}
	next, _ := object[name].(map[string]any)
	return holds(next, rest)
}

// shownOnly are read-only fields of apps, which clients may send back.
var shownOnly = []string{
	"tasks", "tasksStaged", "tasksRunning", "tasksHealthy", "tasksUnhealthy", "deployments", "lastTaskFailure", "taskStats", "tasksStats",
	"readinessCheckResults",
}

// ignoredParts finds parts of a definition that would be ignored silently: misspelled names, and values with wrong
// types in lists of strings. As in Marathon, other unknown fields are ignored, because files can contain comments and
// fields for other programs.
func ignoredParts(at string, object map[string]any, as protoreflect.MessageDescriptor) []typeError {
	var all []typeError
	known := slices.DeleteFunc(fieldsOf(as), func(name string) bool { return slices.Contains(schedulersOwn, name) })
	for _, name := range slices.Sorted(maps.Keys(object)) {
		value, here := object[name], at+"/"+name
		field := as.Fields().ByJSONName(name)
		switch {
		case field == nil:
			all = append(all, findMisspelling(at, name, known)...)
		case field.IsMap() || field.Message() == nil:
		case field.IsList():
			members, _ := value.([]any)
			for i, member := range members {
				all = append(all, ignoredPartsIn(fmt.Sprintf("%s(%d)", here, i), member, field.Message())...)
			}
		default:
			all = append(all, ignoredPartsIn(here, value, field.Message())...)
		}
	}
	return all
}

func ignoredPartsIn(at string, value any, as protoreflect.MessageDescriptor) []typeError {
	if texts, list := value.([]any); list && as.Name() == "ListValue" { // All such lists contain strings.
		var all []typeError
		for i, text := range texts {
			if _, ok := text.(string); !ok {
				all = append(all, wrong(fmt.Sprintf("%s(%d)", at, i), "jsstring", "a text", text)...)
			}
		}
		return all
	}
	if object, ok := value.(map[string]any); ok && as.FullName().Parent() != "google.protobuf" {
		return ignoredParts(at, object, as)
	}
	return nil
}

// findMisspelling reports whether an unknown name is a misspelled field. Names such as __cmd__ and #cmd are commented
// out.
func findMisspelling(at, name string, known []string) []typeError {
	if slices.Contains(shownOnly, name) || name != strings.TrimFunc(name, func(c rune) bool { return !unicode.IsLetter(c) }) {
		return nil
	}
	meant := textutil.Nearest(strings.NewReplacer("_", "", "-", "").Replace(name), known)
	if meant == "" {
		return nil
	}
	return []typeError{{at + "/" + name, []string{fmt.Sprintf("unknown field; did you mean '%s'?", meant)}}}
}

func fieldsOf(as protoreflect.MessageDescriptor) []string {
	names := make([]string, as.Fields().Len())
	for i := range names {
		names[i] = as.Fields().Get(i).JSONName()
	}
	return names
}
