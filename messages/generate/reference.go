package main

import (
	"fmt"
	"os"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// The beginning of referencePage is handwritten. Everything after the mark is generated from the .proto files.
const (
	referencePage = "docs/reference/api.md"
	referenceMark = "<!-- `task generate` writes the rest of this page from messages/mesos/v1. -->\n"
)

// apis are the documented APIs, each with its request and response messages.
var apis = []struct{ title, file, ask, answer string }{
	{"Operators, to the master", "mesos/v1/master/master.proto", "Call", "Response"},
	{"Operators, to an agent", "mesos/v1/agent/agent.proto", "Call", "Response"},
	{"Schedulers: calls", "mesos/v1/scheduler/scheduler.proto", "Call", ""},
	{"Schedulers: events", "mesos/v1/scheduler/scheduler.proto", "Event", ""},
	{"Executors: calls", "mesos/v1/executor/executor.proto", "Call", ""},
	{"Executors: events", "mesos/v1/executor/executor.proto", "Event", ""},
}

// reference returns the page with an updated generated part.
func reference(files *protoregistry.Files) (string, error) {
	page, err := os.ReadFile(referencePage)
	if err != nil {
		return "", err
	}
	byHand, _, marked := strings.Cut(string(page), referenceMark)
	if !marked {
		return "", fmt.Errorf("%s has lost the line %s", referencePage, referenceMark)
	}
	var out strings.Builder
	out.WriteString(byHand + referenceMark)
	for _, api := range apis {
		file, err := files.FindFileByPath(api.file)
		if err != nil {
			return "", err
		}
		messages := file.Messages()
		fmt.Fprintf(&out, "\n## %s\n", api.title)
		writeCalls(&out, messages.ByName(protoreflect.Name(api.ask)), messages.ByName(protoreflect.Name(api.answer)))
	}
	return out.String(), nil
}

// callRow is a row of a table: a type, or the title of a group.
type callRow struct{ name, members, answer, about string }

// writeCalls writes the table with all types of an API.
func writeCalls(out *strings.Builder, ask, answer protoreflect.MessageDescriptor) {
	columns := func(r callRow) []string { return []string{r.name, r.members, r.answer, r.about} }
	if answer == nil {
		columns = func(r callRow) []string { return []string{r.name, r.members, r.about} }
	}
	head := columns(callRow{"type", "fields", "fields of the response", "notes"})
	fmt.Fprintf(out, "\n| %s |\n|%s\n", strings.Join(head, " | "), strings.Repeat("---|", len(head)))
	for _, group := range groupsOf(ask.Enums().ByName("Type").Values()) {
		rows := make([]callRow, 0, len(group.types)+1)
		for _, value := range group.types {
			rows = append(rows, rowOf(value, ask, answer))
		}
		if len(rows) == 1 {
			rows[0].about = strings.TrimSpace(group.comment + " " + rows[0].about)
		} else if group.comment != "" {
			title, rest, _ := strings.Cut(group.comment, ". ")
			rows = append([]callRow{{name: "**" + strings.TrimSuffix(title, ".") + "**", about: rest}}, rows...)
		}
		for _, row := range rows {
			fmt.Fprintf(out, "| %s |\n", strings.Join(columns(row), " | "))
		}
	}
}

type typeGroup struct {
	comment string
	types   []protoreflect.EnumValueDescriptor
}

// groupsOf returns the groups of types: each group begins with a comment or after an empty line.
func groupsOf(types protoreflect.EnumValueDescriptors) []typeGroup {
	var groups []typeGroup
	lastLine := -1
	for i := range types.Len() {
		value := types.Get(i)
		if value.Number() == 0 {
			continue // UNKNOWN, which is never sent
		}
		place := value.ParentFile().SourceLocations().ByDescriptor(value)
		if comment := plain(place.LeadingComments); comment != "" || place.StartLine != lastLine+1 {
			groups = append(groups, typeGroup{comment: comment})
		}
		lastLine = place.EndLine
		last := &groups[len(groups)-1]
		last.types = append(last.types, value)
	}
	return groups
}

func rowOf(value protoreflect.EnumValueDescriptor, ask, answer protoreflect.MessageDescriptor) callRow {
	row := callRow{name: "`" + string(value.Name()) + "`"}
	if value.Options().ProtoReflect().Has(value.Options().ProtoReflect().Descriptor().Fields().ByName("deprecated")) {
		row.name += " (deprecated)"
	}
	var said, saidOfAnswer string
	row.members, said = membersOf(ask, value.Name())
	if answer != nil {
		row.answer, saidOfAnswer = membersOf(answer, value.Name())
	}
	row.about = strings.TrimSpace(said + " " + saidOfAnswer)
	return row
}

// membersOf returns the members of the message for a type, and its comment.
func membersOf(of protoreflect.MessageDescriptor, kind protoreflect.Name) (members, about string) {
	field := of.Fields().ByName(protoreflect.Name(strings.ToLower(string(kind))))
	if field == nil || field.Message() == nil {
		return "", ""
	}
	message := field.Message()
	var list []string
	for i := range message.Fields().Len() {
		member := message.Fields().Get(i)
		text := "`" + string(member.Name()) + "` " + typeOf(member)
		switch member.Cardinality() {
		case protoreflect.Repeated:
			text += "\\*"
		case protoreflect.Optional:
			text += "?"
		case protoreflect.Required:
		}
		list = append(list, text)
	}
	return strings.Join(list, ", "), strings.ReplaceAll(plain(message.ParentFile().SourceLocations().ByDescriptor(message).LeadingComments), "|", `\|`)
}

func typeOf(field protoreflect.FieldDescriptor) string {
	switch {
	case field.Message() != nil:
		return string(field.Message().Name())
	case field.Enum() != nil:
		return string(field.Enum().Name())
	}
	return field.Kind().String()
}

// plain converts a comment to a single line.
func plain(comment string) string { return strings.Join(strings.Fields(comment), " ") }
