package task

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/termination"
)

// define returns the normal form of the app /shop/web with these fields.
func define(t *testing.T, fields string) *pb.App {
	t.Helper()
	request := &pb.AppChange{App: &pb.App{}}
	if err := protojson.Unmarshal([]byte("{"+fields+"}"), request.App); err != nil {
		t.Fatal(err)
	}
	return definition.NewSettings("", "bridge", "").Complete(definition.Change{ID: "/shop/web"}, request, "*")
}

func expectVariables(t *testing.T, task *mesos.TaskInfo, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	for _, v := range task.Command.Environment.Variables {
		got[v.GetName()] += v.GetValue()
	}
	for name, value := range want {
		if got[name] != value {
			t.Errorf("%s is %q, want %q", name, got[name], value)
		}
	}
}

func TestTaskGetsItsPlace(t *testing.T) {
	app := define(t, `"cmd": "serve", "env": {"MARATHON_APP_ID": "own"}, "healthChecks": [{"protocol": "MESOS_TCP"}]`)
	b := Builder{VariablePrefix: "M_"}
	first := b.App(Launch{Definition: app, ID: "t1", Host: "h1", Ports: []int32{31001}})
	second := b.App(Launch{Definition: app, ID: "t2", Host: "h2", Ports: []int32{31002}})
	expectVariables(t, first, map[string]string{"MESOS_TASK_ID": "t1", "M_HOST": "h1", "M_PORT0": "31001", "MARATHON_APP_ID": "own"})
	expectVariables(t, second, map[string]string{"MESOS_TASK_ID": "t2", "M_HOST": "h2", "M_PORT0": "31002"})
	if first.GetName() != "web.shop" || first.HealthCheck.GetTcp().GetPort() != 31001 {
		t.Errorf("got %v", first)
	}
}

func TestMetricsTarget(t *testing.T) {
	const host = `"portDefinitions": [{"protocol": "udp"}, {"name": "web"}, {"name": "admin"}]`
	const bridge = `"networks": [{"mode": "container/bridge"}], "container": {"docker": {"image": "a"}, "portMappings": [{"containerPort": 80, "hostPort": 0}]}`
	for _, test := range []struct{ fields, label, want string }{
		{host, "/metrics", "{/shop/web 31002 /metrics}"},
		{host, ":admin/stats?format=prometheus", "{/shop/web 31003 /stats?format=prometheus}"},
		{host, ":5051/state", "port 5051 may belong to another program"},
		{host, ":db/metrics", "no TCP port 'db'"},
		{`"portDefinitions": [{"port": 9100}], "requirePorts": true`, ":9100/", "{/shop/web 9100 /}"},
		{`"portDefinitions": [{"protocol": "udp"}]`, "/metrics", "the app has no TCP port;"},
		{bridge, "/metrics", "{/shop/web 80 /metrics}"},
		{bridge, ":9100/metrics", "{/shop/web 9100 /metrics}"},
		{bridge, ":65536/metrics", "a number from 1 to 65535"},
		{bridge, "true", "expected a path"},
		{bridge, "http://db/metrics", "expected a path"},
		{bridge, "/two words", "expected a path"},
		{bridge, "/%zz", "invalid escape sequence"},
	} {
		launch := Launch{Definition: define(t, test.fields+`, "labels": {"TROUPE_METRICS": "`+test.label+`"}`), Ports: []int32{31001, 31002, 31003}}
		launch.Ports = launch.Ports[:len(definition.PortsOf(launch.Definition))]
		target, found := pb.MetricsTargetOf(new(Builder).App(launch).Labels)
		got := fmt.Sprint(target)
		if !found {
			_, err := definition.MetricsTarget(launch.Definition, launch.Ports)
			got = fmt.Sprint(err)
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%s with %s: got %s, want %s", test.label, test.fields, got, test.want)
		}
		launch.OneOff = true
		if _, found := pb.MetricsTargetOf(new(Builder).App(launch).Labels); found {
			t.Errorf("%s: a one-off command has a target", test.label)
		}
	}
}

func TestImageIsPinnedOnlyInTheTask(t *testing.T) {
	app := define(t, `"container": {"docker": {"image": "web:1", "forcePullImage": true}}`)
	stored := proto.CloneOf(app)
	for pinned, want := range map[string]string{"": "web:1", "web:1@sha256:a": "web:1@sha256:a"} {
		docker := new(Builder).App(Launch{Definition: app, Ports: []int32{1}, Images: map[string]string{"web:1": pinned}}).Container.Docker
		if docker.GetImage() != want || docker.GetForcePullImage() != (pinned == "") {
			t.Errorf("with %q: got %v", pinned, docker)
		}
	}
	if !proto.Equal(app, stored) {
		t.Errorf("the definition was modified: %v", app)
	}
}

func TestNamedVolumesKeepTheirOrder(t *testing.T) {
	app := define(t, `"container": {"volumes": [{"containerPath": "/a", "persistent": {"name": "a"}},
		{"containerPath": "/host", "hostPath": "/srv"}, {"containerPath": "/b", "mode": "RO", "persistent": {"name": "b"}}]}`)
	mounts := []namedvolume.Mount{{ID: "first"}, {ID: "second"}}
	got := map[string]*mesos.Volume{}
	for _, volume := range new(Builder).App(Launch{Definition: app, Ports: []int32{1}, NamedVolumes: mounts}).Container.Volumes {
		got[volume.GetContainerPath()] = volume
	}
	if !proto.Equal(got["/a"], mounts[0].At("/a", false)) || !proto.Equal(got["/b"], mounts[1].At("/b", true)) || got["/host"].GetHostPath() != "/srv" {
		t.Errorf("got %v", got)
	}
}

func TestPodDividesItsResources(t *testing.T) {
	pod := define(t, `"pod": {"environment": {"A": "pod"}, "containers": [{"name": "main"}, {"name": "side", "environment": {"A": "own"}}]}`)
	group := new(Builder).Pod(Launch{Definition: pod, ID: "i", Resources: resources.New(definition.Settings{}.Needs(pod)...)}, 2)
	tasks := group.TaskGroup.Tasks
	expectVariables(t, tasks[0], map[string]string{"MESOS_TASK_ID": "i.main.2", "A": "pod"})
	expectVariables(t, tasks[1], map[string]string{"MESOS_TASK_ID": "i.side.2", "A": "own"})
	if own, rest := resources.New(tasks[1].Resources...), resources.New(group.Executor.Resources...); own.Mem().Float() != 128 || rest.Mem().Float() != 32 {
		t.Errorf("a task has %v, and the executor %v", own, rest)
	}
}

func TestLostWithHost(t *testing.T) {
	for _, c := range []struct {
		state              mesos.TaskState
		end                *termination.Termination
		executorDied, want bool
	}{
		{state: mesos.TaskState_TASK_GONE_BY_OPERATOR, want: true},
		{state: mesos.TaskState_TASK_UNREACHABLE, want: true},
		{state: mesos.TaskState_TASK_FAILED, end: &termination.Termination{Cause: termination.StatusLost}, want: true},
		{state: mesos.TaskState_TASK_FAILED, executorDied: true, want: true},
		{state: mesos.TaskState_TASK_FAILED},
		{state: mesos.TaskState_TASK_ERROR, executorDied: true},
	} {
		if got := LostWithHost(c.state, c.end, c.executorDied); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
