package marathonapi

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Output for scripts and changed definitions keep the fields that App doesn't know.
func TestAppKeepsUnknownFields(t *testing.T) {
	const text = `{"id":"/web","later":{"n":1},"container":{"docker":{"image":"nginx"}},"tasks":[{"state":"TASK_UNREACHABLE","host":"attic"}]}`
	var app App
	if err := json.Unmarshal([]byte(text), &app); err != nil {
		t.Fatal(err)
	}
	if app.GetId() != "/web" || app.GetContainer().GetDocker().GetImage() != "nginx" || app.UnreachableHost() == "" {
		t.Errorf("decoded %+v", app)
	}
	if encoded, err := json.Marshal(app); err != nil || string(encoded) != text || app.Fields()["later"] == nil {
		t.Errorf("got %s, %v, and the fields %v", encoded, err, app.Fields())
	}
}

// The API has other names or forms for some fields of AppStatus. The original Marathon also sends null and fields of its own.
func TestAppIsStatus(t *testing.T) {
	const text = `{"id": "/web", "instances": 2, "cmd": null, "ipAddress": null, "storeUrls": [], "unreachableStrategy": "disabled",
		"tasksStaged": 1, "tasksRunning": 2, "tasksHealthy": 3, "tasksUnhealthy": 4, "tasksFinished": 5, "deployments": [{"id": "d"}],
		"images": [], "lastTaskFailure": {"taskId": "t"}, "tasks": [{"slaveId": "a"}], "rollout": {"phase": "FAILED"}, "taskStats": {}}`
	want := &pb.AppStatus{
		App:    &pb.App{Id: new("/web"), Instances: new(int32(2)), UnreachableStrategy: structpb.NewStringValue("disabled")},
		Staged: 1, Running: 2, Healthy: 3, Unhealthy: 4, Finished: 5, Deployments: []string{"d"}, Images: &pb.Images{},
		LastFailure: &pb.TaskFailure{TaskId: new("t")}, Tasks: []*pb.Task{{SlaveId: new("a")}},
		Rollout: &pb.Rollout{Phase: pb.RolloutRecord_FAILED},
	}
	var app App
	if err := json.Unmarshal([]byte(text), &app); err != nil || !proto.Equal(app.AppStatus, want) {
		t.Errorf("got %v, %v", app.AppStatus, err)
	}
	var listed summary
	want.App.UnreachableStrategy = nil
	if err := json.Unmarshal([]byte(text), &listed); err != nil || !proto.Equal(listed.AppStatus, want) || string(listed.text) != text {
		t.Errorf("got the summary %v, %v", listed.AppStatus, err)
	}
}

// A command reads a definition before Marathon has validated it, and pods have other types in some fields.
func TestSpecOfSkipsInvalidFields(t *testing.T) {
	for text, want := range map[string][]string{
		`{"a": 1, "constraints": "none", "container": {"docker": {"forcePullImage": "yes", "image": "nginx"}}}`: {"nginx"},
		`{"constraints": [{}], "containers": [{"image": {"id": "a"}}, {"image": {"id": "b@sha256:0"}}, {}]}`:    {"a"},
		`{"container": {"volumes": [null], "portMappings": [null]}, "containers": [null]}`:                      nil,
		`{"container": []}`: nil,
		`null`:              nil,
	} {
		var definition map[string]any
		if err := json.Unmarshal([]byte(text), &definition); err != nil {
			t.Fatal(err)
		}
		if got := Tags(SpecOf(definition)); !slices.Equal(got, want) {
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
		var apps []summary
		if err := builtin.Decode(list, &apps); err != nil {
			b.Fatal(err)
		}
	}
}
