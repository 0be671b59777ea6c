package marathonapi

import (
	"encoding/json"
	"slices"
	"testing"
)

// Output for scripts and changed definitions keep the fields that App doesn't know.
func TestAppKeepsUnknownFields(t *testing.T) {
	const text = `{"id":"/web","later":{"n":1},"container":{"docker":{"image":"nginx"}},"tasks":[{"state":"TASK_UNREACHABLE","host":"attic"}]}`
	var app App
	if err := json.Unmarshal([]byte(text), &app); err != nil {
		t.Fatal(err)
	}
	if app.ID != "/web" || app.Container.Docker.Image != "nginx" || app.UnreachableHost() == "" {
		t.Errorf("decoded %+v", app)
	}
	if encoded, err := json.Marshal(app); err != nil || string(encoded) != text || app.Fields()["later"] == nil {
		t.Errorf("got %s, %v, and the fields %v", encoded, err, app.Fields())
	}
}

// A command reads a definition before Marathon has validated it, and pods have other types in some fields.
func TestSpecOfSkipsInvalidFields(t *testing.T) {
	for text, want := range map[string][]string{
		`{"a": 1, "constraints": "none", "container": {"docker": {"forcePullImage": "yes", "image": "nginx"}}}`: {"nginx"},
		`{"constraints": [{}], "containers": [{"image": {"id": "a"}}, {"image": {"id": "b@sha256:0"}}, {}]}`:    {"a"},
		`{"container": []}`: nil,
		`null`:              nil,
	} {
		var definition map[string]any
		if err := json.Unmarshal([]byte(text), &definition); err != nil {
			t.Fatal(err)
		}
		if got := SpecOf(definition).Tags(); !slices.Equal(got, want) {
			t.Errorf("%s has the tags %q, want %q", text, got, want)
		}
	}
}
