package marathon

import (
	"context"
	"encoding/json"
	"maps"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/calls"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// awkward is the value of all texts, and the key of all maps.
const awkward = `a"},:]\`

// filled sets every field of a message, at every depth, except for those that users of Troupe set. It thus has the fields of all states,
// and of future versions.
func filled[M proto.Message](message M) M {
	fillAll(message.ProtoReflect(), nil)
	return message
}

func fillAll(m protoreflect.Message, parents []protoreflect.FullName) {
	name, fields := m.Descriptor().FullName(), m.Descriptor().Fields()
	if name == "google.protobuf.Value" {
		m.Set(fields.ByName("string_value"), protoreflect.ValueOf(awkward))
		return
	} else if slices.Contains(parents, name) {
		return
	}
	example := func(zero protoreflect.Value) protoreflect.Value {
		switch value := zero.Interface().(type) {
		case protoreflect.Message:
			fillAll(value, append(parents, name))
		case string:
			return protoreflect.ValueOf(awkward)
		case bool:
			return protoreflect.ValueOf(true)
		case int32:
			return protoreflect.ValueOf(int32(1))
		case uint32:
			return protoreflect.ValueOf(uint32(1))
		case int64:
			return protoreflect.ValueOf(int64(1))
		}
		return zero
	}
	for i := range fields.Len() {
		switch field := fields.Get(i); {
		case definitionFields[field] == setByUsers:
		case field.IsMap():
			entries := m.Mutable(field).Map()
			entries.Set(example(field.MapKey().Default()).MapKey(), example(entries.NewValue()))
		case field.IsList():
			list := m.Mutable(field).List()
			list.Append(example(list.NewElement()))
		default:
			m.Set(field, example(m.NewField(field)))
		}
	}
}

// fullScheduler sends filled messages.
type fullScheduler struct{ actors.Messenger }

func (fullScheduler) Ask(_ context.Context, _ actors.PID, call actors.Message) (actors.Message, error) {
	switch call := call.(type) {
	case *pb.FindApps:
		found := filled(&pb.AppsFound{})
		found.Apps[0].App.Id = new("/a/b/c")
		return found, nil
	case *pb.FindGroups:
		return &pb.GroupsFound{}, nil
	case *pb.FindVersions:
		found := filled(&pb.VersionsFound{})
		found.Versions[0].Version = new("1")
		return found, nil
	case *pb.FindQueue:
		found := &pb.QueueFound{Items: []*pb.QueueItem{filled(&pb.QueueItem{}), filled(&pb.QueueItem{})}}
		found.Items[0].App.Pod = nil
		return found, nil
	case *pb.FindDeployments:
		return filled(&pb.DeploymentsFound{}), nil
	case *pb.FindInfo:
		return filled(&pb.InfoFound{}), nil
	case *pb.KillTasks:
		return filled(&pb.TasksKilled{}), nil
	case *pb.ResetDelay:
		refused := filled(&pb.Refused{})
		refused.Consequences = nil // The scheduler sets them only for requests with an acceptance.
		refused.Status = 409
		return refused, nil
	case *pb.ChangeGroup:
		if call.DryRun {
			return filled(&pb.DeploymentsFound{}), nil
		}
	}
	return filled(&pb.AppsChanged{}), nil
}

// Open sends an event of each type, and ends the stream.
func (s fullScheduler) Open(_ string, client actors.Adapter) (actors.Messenger, error) {
	for _, kind := range append(slices.Collect(maps.Keys(eventTable)), "future_event") {
		event := filled(&pb.Event{})
		event.EventType = &kind
		client.Receive(s, actors.PID{}, event)
	}
	close(client.(*stream).events)
	return s, nil
}

func (fullScheduler) Send(actors.PID, actors.Message) {}
func (fullScheduler) Close()                          {}

// fullResponse returns the body for a request of the form "METHOD TARGET [BODY]".
func fullResponse(exactInfo bool, request, code string) string {
	words, w := append(strings.Fields(request), "{}"), httptest.NewRecorder()
	r := httptest.NewRequest(words[0], words[1], strings.NewReader(words[2]))
	r.Header.Set("Accept", "application/json, text/event-stream")
	r.Header.Set(calls.CodeHeader, code)
	flags := map[string]any{"master": "m", "pin_images": true, "zk": "z", "zk_other": 1, "http_port": 80}
	New(Config{ExactInfo: exactInfo, Flags: flags}, fullScheduler{}, actors.PID{}).ServeHTTP(w, r)
	return w.Body.String()
}

// collectFields adds the fields of a value as PARENT.NAME.
func collectFields(into map[string]bool, parent string, value any) {
	switch value := value.(type) {
	case []any:
		for _, member := range value {
			collectFields(into, parent, member)
		}
	case map[string]any:
		for name, member := range value {
			if name != awkward {
				into[parent+"."+name] = true
				collectFields(into, name, member)
			}
		}
	}
}

// All routes and events of Marathon have exactly the fields in testdata/fields.txt, apart from those that users have set.
func TestClientsGetMarathonsFields(t *testing.T) {
	const embeds = "?embed=apps.tasks&embed=apps.lastTaskFailure&embed=apps.readiness&embed=apps.taskStats&embed=apps.counts"
	got := map[string]bool{}
	collect := func(parent, text string) {
		var value any
		if err := json.Unmarshal([]byte(text), &value); err != nil {
			t.Errorf("%s: %v in %s", parent, err, text)
		}
		collectFields(got, parent, value)
	}
	for parent, requests := range map[string][]string{
		"response": {
			"GET /v2/apps" + embeds, "GET /v2/apps/a" + embeds, "GET /v2/apps/a/*", "GET /v2/apps/a/versions", "GET /v2/apps/a/tasks", "GET /v2/tasks",
			"DELETE /v2/apps/a/tasks", "DELETE /v2/apps/a/tasks/t", "POST /v2/tasks/delete", "GET /v2/queue?embed=lastUnusedOffers",
			"PUT /v2/groups/a?dryRun=true", "GET /v2/leader", "GET /v2/plugins",
		},
		"change": {
			"PUT /v2/apps []", "PUT /v2/apps/a", "PATCH /v2/apps/a", "DELETE /v2/apps/a", "POST /v2/groups", "PUT /v2/groups/a", "DELETE /v2/groups/a",
			"DELETE /v2/deployments/d",
		},
		"app":        {"POST /v2/apps", "POST /v2/apps/a/restart", "GET /v2/apps/a/versions/1", "GET /v2/groups/a/apps" + embeds},
		"group":      {"GET /v2/groups" + embeds, "GET /v2/groups/a/b", "GET /v2/groups/a/b/versions/1", "GET /v2/groups/versions"},
		"groups":     {"GET /v2/groups/a"},
		"pod":        {"GET /v2/pods", "POST /v2/pods", "GET /v2/pods/a", "PUT /v2/pods/a", "GET /v2/pods/a::versions", "GET /v2/pods/a::versions/1"},
		"pods":       {"GET /v2/pods::status", "GET /v2/pods/a::status"},
		"killed":     {"DELETE /v2/pods/a::instances/i", `DELETE /v2/pods/a::instances ["i"]`},
		"deployment": {"GET /v2/deployments"},
		"info":       {"GET /v2/info"},
		"error":      {"DELETE /v2/queue/a/delay"},
	} {
		for _, request := range requests {
			collect(parent, fullResponse(true, request, ""))
		}
	}
	for frame := range strings.SplitSeq(strings.TrimSpace(fullResponse(true, "GET /v2/events", "")), "\r\n\r\n") {
		kind, data, _ := strings.Cut(strings.TrimPrefix(frame, "event: "), "\r\ndata: ")
		collect(kind, data)
	}

	list, err := os.ReadFile("testdata/fields.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(list)) {
		parents, names, _ := strings.Cut(line, ":")
		for parent := range strings.FieldsSeq(parents) {
			for name := range strings.FieldsSeq(names) {
				if !got[parent+"."+name] {
					t.Errorf("no response has %s.%s", parent, name)
				}
				delete(got, parent+"."+name)
			}
		}
	}
	if len(got) > 0 {
		t.Errorf("Marathon doesn't have these fields: %s", slices.Sorted(maps.Keys(got)))
	}
}

func TestExtensionsOnRequest(t *testing.T) {
	for _, test := range []struct {
		exactInfo           bool
		request, code, want string
	}{
		{true, "GET /v2/apps/a", "?", `"termination"`}, {true, "GET /v2/apps/a?embed=app.scaling", "", `"appliedInstances"`},
		{true, "GET /v2/queue", "?", `"volumeProblem"`}, {true, "GET /v2/tasks", "?", `"leaving"`},
		{true, "GET /v2/events", "?", "future_event"}, {true, "GET /v2/events?event_type=future_event", "", "future_event"},
		{true, "GET /v2/info", "?", "pin_images"}, {false, "GET /v2/info", "", "pin_images"},
	} {
		if !strings.Contains(fullResponse(test.exactInfo, test.request, test.code), test.want) {
			t.Errorf("%+v: the response lacks it", test)
		}
	}
}

// storedByTroupe are the fields of definitions in which users can't store anything.
var storedByTroupe = []string{"App.pod", "App.rules", "App.storeUrls", "VersionInfo.appliedInstances"}

// fieldClass is the place of a field in fieldTable.
type fieldClass int

const (
	unlisted fieldClass = iota
	ofMarathon
	setByUsers
)

// definitionFields contains the fields of apps and pods at every depth.
var definitionFields = func() map[protoreflect.FieldDescriptor]fieldClass {
	classes := map[protoreflect.FieldDescriptor]fieldClass{}
	var add func(fields protoreflect.FieldDescriptors, kind string)
	add = func(fields protoreflect.FieldDescriptors, kind string) {
		for i := range fields.Len() {
			classes[fields.Get(i)] = unlisted
		}
		class := ofMarathon
		for entry := range strings.FieldsSeq(strings.ReplaceAll(fieldTable[kind], "?", "")) {
			name, content, _ := strings.Cut(entry, ":")
			if field := fields.ByJSONName(name); name == "+" {
				class = setByUsers
			} else if field != nil {
				if classes[field] = class; content != "" {
					add(field.Message().Fields(), content)
				}
			}
		}
	}
	add((&pb.App{}).ProtoReflect().Descriptor().Fields(), "app")
	add((&pb.Pod{}).ProtoReflect().Descriptor().Fields(), "pod")
	return classes
}()

// A client that sends a definition back must not lose a field.
func TestDefinitionsKeepTheFieldsOfUsers(t *testing.T) {
	for field, class := range definitionFields {
		if name := string(field.Parent().Name()) + "." + field.JSONName(); (class == unlisted) != slices.Contains(storedByTroupe, name) {
			t.Errorf("add %s to fieldTable if users set it, or else to storedByTroupe", name)
		}
	}
	const app = `{"container":{"portMappings":[{"private":true}]},"release":{},"upgradeStrategy":{"canary":{}}}`
	if got := filters()["app"].apply([]byte(app)); string(got) != app {
		t.Errorf("got %s", got)
	}
}
