package apply

import (
	"encoding/json"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/marathon"
)

// arbitraryText returns a text of pieces that have a meaning in YAML or for variables.
func arbitraryText(random *rand.Rand) (text string) {
	pieces := []string{
		"\n", "\n", " ", "  ", "\t", "\r", "\r\n", "\u0085", "\u00a0", "\u2028", "\ufeff", "\x1b", "\x7f", "ä", "😀", "a", "b c", "#", ": ", "- ", "---", "...", "|", ">", "'", `"`, `\`,
		"<<", "&a", "*a", "!", "%", "@", "{", "}", "[", ",", "?", "~", "null", "true", "yes", "1", "1.10", "1e3", "0x1f", "2026-01-01", "$", "${var.a}", "$${var.a}", "${var.a:-",
	}
	for range random.IntN(5) {
		text += pieces[random.IntN(len(pieces))]
	}
	return text
}

// Whatever texts the definitions contain, a plan of their export finds no change.
func TestExportRoundTrip(t *testing.T) {
	type object = map[string]any
	for seed := range uint64(10) {
		random := rand.New(rand.NewPCG(seed, 0))
		text := func() string { return arbitraryText(random) }
		filled := func() string { return text() + "x" + text() }
		texts := func() (values object, list, pairs []any) {
			values = object{}
			for range 25 {
				values[text()+map[bool]string{true: "<<", false: "x"}[random.IntN(9) == 0]], list = text(), append(list, text())
				pairs = append(pairs, object{"name": filled(), "value": text()})
			}
			return values, list, pairs
		}
		env, args, variables := texts()
		labels, arguments, _ := texts()
		p, stop, err := planner{}.offline()
		if err != nil {
			t.Fatal(err)
		}
		defer stop()
		p.marathon = apps.DefineDeclared(flags.On(pflag.NewFlagSet("", pflag.ContinueOnError)), nil).Inside(p.marathon.Client)
		_, err = p.marathon.Apply(t.Context(), io.Discard, apps.Request{}, []apps.Definition{
			{ID: "/a", Fields: object{"id": "/a", "instances": 0, "args": args, "env": env, "labels": labels, "user": filled()}},
			{ID: "/b/c", Fields: object{"id": "/b/c", "instances": 0, "cmd": filled(), "constraints": []any{[]any{"rack", "CLUSTER", filled()}},
				"healthChecks": []any{object{"protocol": "COMMAND", "command": object{"value": filled()}}},
				"container":    object{"type": "DOCKER", "docker": object{"image": "a", "parameters": []any{object{"key": "label", "value": text()}}}}}},
			{ID: "/p", Pod: true, Fields: object{"id": "/p", "scaling": object{"instances": 0}, "environment": env, "containers": []any{
				object{"name": "a", "resources": object{"cpus": 0.1, "mem": 32}, "exec": object{"command": object{"shell": filled()}}, "labels": labels},
			}}},
		}, false, nil)
		if err == nil {
			err = p.chronos.Put(t.Context(), object{
				"name": "job", "schedule": "0 0 1 1 *", "command": filled(), "description": text(), "arguments": arguments, "environmentVariables": variables,
			})
		}
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		existing, err := p.existing(t.Context())
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		folder := t.TempDir()
		for _, one := range existing {
			path := filepath.Join(folder, one.file())
			if err := writeDefinition(path, one.fields); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
				t.Errorf("other users can read %s: %v", path, err)
			}
		}
		sources, err := readSources([]string{folder}, nil)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		found, err := readDefinitions(sources, nil, nil)
		if err != nil || len(found.all) != 4 {
			t.Fatalf("seed %d: %d definitions, %v", seed, len(found.all), err)
		}
		changes, err := p.plan(t.Context(), found, true)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		for _, c := range changes {
			if c.isOne() {
				t.Errorf("seed %d: %s: %q", seed, c.title(), c.Fields)
			}
		}
	}
}

// exampleOf returns the JSON of a message with all its fields. Texts look like numbers, and fields without a fixed type have
// the given value.
func exampleOf(message protoreflect.MessageDescriptor, untyped any) map[string]any {
	var valueOf func(field protoreflect.FieldDescriptor) any
	valueOf = func(field protoreflect.FieldDescriptor) any {
		switch kind := field.Kind(); {
		case field.IsMap():
			return map[string]any{"1": valueOf(field.MapValue())}
		case kind == protoreflect.StringKind:
			return "1.10"
		case kind == protoreflect.BoolKind:
			return true
		case field.Message() == nil:
			return json.Number("2")
		case field.Message().FullName().Parent() != "google.protobuf":
			return exampleOf(field.Message(), untyped)
		case field.Message().Name() == "Struct":
			return map[string]any{"text": "1", "value": untyped}
		case field.Message().Name() == "ListValue":
			return []any{"1"}
		case field.IsList(), field.ContainingMessage().IsMapEntry():
			return "1"
		}
		return untyped
	}
	fields := map[string]any{}
	for i := range message.Fields().Len() {
		field := message.Fields().Get(i)
		if fields[field.JSONName()] = valueOf(field); field.IsList() {
			fields[field.JSONName()] = []any{fields[field.JSONName()]}
		}
	}
	return fields
}

// Every field of apps, pods and jobs has the same value and type after it was exported and read again.
func TestExportEveryField(t *testing.T) {
	for _, message := range []proto.Message{&marathon.App{}, &marathon.Pod{}, &chronos.Job{}} {
		for _, untyped := range []any{json.Number("0.5"), "unlimited"} {
			kind := message.ProtoReflect().Descriptor()
			want, path := exampleOf(kind, untyped), filepath.Join(t.TempDir(), "all.yaml")
			if err := writeDefinition(path, want); err != nil {
				t.Fatal(err)
			}
			sources, err := readSources([]string{path}, nil)
			if err != nil {
				t.Fatal(err)
			}
			var r reader
			got, err := r.object(sources[0], sources[0].Node, r.fieldsOf(sources[0], kind))
			if err != nil {
				t.Fatal(err)
			}
			for name := range want {
				if !reflect.DeepEqual(got[name], want[name]) {
					t.Errorf("%s of %s: got %#v, want %#v", name, kind.Name(), got[name], want[name])
				}
			}
		}
	}
}
