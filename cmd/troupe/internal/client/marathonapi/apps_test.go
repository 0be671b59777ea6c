package marathonapi

import (
	"encoding/json"
	"slices"
	"strings"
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

// BenchmarkList decodes the response for `troupe app list` in a large cluster.
func BenchmarkList(b *testing.B) {
	const app = `{"backoffFactor":1.15,"backoffSeconds":1,"constraints":[["@hostname","UNIQUE"]],"container":{"type":"DOCKER",
		"docker":{"image":"shop/web:7","forcePullImage":false,"privileged":false},
		"portMappings":[{"containerPort":80,"hostPort":0,"servicePort":10001,"protocol":"tcp","labels":{}}]},"cpus":0.1,"disk":0,
		"env":{"A":"1","COLOR":"green","DATABASE_URL":"postgres://db/shop","KEY":{"secret":"key"}},"executor":"","gpus":0,
		"healthChecks":[{"protocol":"MESOS_HTTP","path":"/","portIndex":0,"gracePeriodSeconds":300,"intervalSeconds":60,"timeoutSeconds":20}],
		"id":"/shop/web","instances":2,"killSelection":"YOUNGEST_FIRST","labels":{"TROUPE_DOMAIN":"shop.example.com"},"mem":128,
		"maxLaunchDelaySeconds":300,"networks":[{"mode":"container/bridge"}],"requirePorts":false,"role":"*",
		"secrets":{"key":{"source":"shop/key"}},"unreachableStrategy":{"expungeAfterSeconds":0,"inactiveAfterSeconds":0},
		"upgradeStrategy":{"minimumHealthCapacity":1,"maximumOverCapacity":1},"version":"2027-01-01T00:00:00.000Z",
		"versionInfo":{"lastScalingAt":"2027-01-01T00:00:00.000Z","lastConfigChangeAt":"2027-01-01T00:00:00.000Z"},"deployments":[],
		"diagnosis":{"id":"/shop/web","reasons":[],"summary":"2 of 2 instances are running."},"state":"running",
		"tasksHealthy":2,"tasksRunning":2,"tasksStaged":0,"tasksUnhealthy":0}`
	list := []byte("[" + strings.Repeat(app+",", 4999) + app + "]")
	for b.Loop() {
		var apps []App
		if err := json.Unmarshal(list, &apps); err != nil {
			b.Fatal(err)
		}
	}
}
