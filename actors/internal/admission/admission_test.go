package admission

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/secrets"
)

// confinedTask returns a task of /shop/dev that is admitted without volumes.
func confinedTask(mounts ...*mesos.Volume) *mesos.TaskInfo {
	task := &mesos.TaskInfo{Labels: secrets.Scope{Group: "/shop/dev"}.AddTo(nil), Container: &mesos.ContainerInfo{
		Type: mesos.ContainerInfo_DOCKER.Enum(), Volumes: mounts,
		Docker: &mesos.ContainerInfo_DockerInfo{Network: mesos.ContainerInfo_DockerInfo_BRIDGE.Enum()},
	}}
	Confine(task)
	return task
}

// A deployer can keep or reduce the access to a volume of a group above, but not extend it.
func TestVolumeOfGroupAbove(t *testing.T) {
	author := rights.Levels(map[string]rights.Level{"/shop/dev": rights.Deployer})
	readOnly, writable := confinedTask(volumes.ByName("/shop/data", "/a", true)), confinedTask(volumes.ByName("../data", "/a", false))
	for i, test := range []struct {
		stored, task *mesos.TaskInfo
		admitted     bool
	}{
		{nil, confinedTask(volumes.ByName("data", "/a", false)), true},
		{nil, readOnly, false},
		{readOnly, readOnly, true},
		{readOnly, writable, false},
		{writable, readOnly, true},
		{writable, writable, true},
	} {
		if violations := Check(Request{Task: test.task, Stored: test.stored, Author: author}); (violations == nil) != test.admitted {
			t.Errorf("case %d: got %v", i, violations)
		}
	}
}

// Even the unconfined task of an admin doesn't get the secret of another service, and the framework of a group gets none.
func TestSecretOfService(t *testing.T) {
	const name = "shop/web__env.TOKEN"
	task := func(id string) *mesos.TaskInfo {
		environment := &mesos.Environment{Variables: []*mesos.Environment_Variable{{Secret: secrets.Reference(name)}}}
		return &mesos.TaskInfo{TaskId: &mesos.TaskID{Value: &id}, Command: &mesos.CommandInfo{Environment: environment}}
	}
	for id, admitted := range map[string]bool{"shop_web.instance-1": true, "ct:1:0:shop_web:": true, "shop_db.instance-1": false} {
		launched := task(id)
		launched.Labels = secrets.Scope{Group: "/shop", Sources: []string{name}}.AddTo(nil)
		if violations := Check(Request{Task: launched}); (violations == nil) != admitted {
			t.Errorf("%s: got %v", id, violations)
		}
	}
	ofGroup := &mesos.FrameworkInfo{Labels: secrets.Scope{Group: "/shop"}.AddTo(nil)}
	if _, err := Complete(task("ct:1:0:shop_web:"), ofGroup); err == nil || !strings.Contains(err.Error(), "only for the service /shop/web") {
		t.Errorf("the framework of a group: got %v", err)
	}
}

// Only Marathon can list a port outside the resources of a confined task. The framework of a group can't.
func TestGivenPort(t *testing.T) {
	task := confinedTask()
	task.Container.Docker.PortMappings = []*mesos.ContainerInfo_DockerInfo_PortMapping{{HostPort: new(uint32(2222))}}
	task.Labels = routing.WithHostPorts(task.Labels, []routing.HostPort{{Number: 2222, Protocol: "tcp"}})
	if violations := Check(Request{Task: task}); violations != nil {
		t.Errorf("the task of Marathon: got %v", violations)
	}
	owner := &mesos.FrameworkInfo{Labels: confinedTask().Labels}
	task.Labels = routing.WithHostPorts(nil, []routing.HostPort{{Number: 2222, Protocol: "tcp"}})
	if completed, err := Complete(task, owner); err == nil && Check(Request{Task: completed}) == nil {
		t.Error("the task of a confined framework is admitted")
	}
}

// These parts of a task have no field in the definitions of apps and jobs, or only the master sees their values.
func TestViolationsOfLaunches(t *testing.T) {
	for path, change := range map[string]func(*mesos.TaskInfo){
		"/container/linuxInfo":           func(task *mesos.TaskInfo) { task.Container.LinuxInfo = &mesos.LinuxInfo{} },
		"/container/docker/volumeDriver": func(task *mesos.TaskInfo) { task.Container.Docker.VolumeDriver = new("local") },
		"/container/docker/parameters": func(task *mesos.TaskInfo) {
			task.Container.Docker.Parameters = task.Container.Docker.Parameters[1:]
		},
		"/container/docker/portMappings(0)/hostPort": func(task *mesos.TaskInfo) {
			task.Container.Docker.PortMappings = []*mesos.ContainerInfo_DockerInfo_PortMapping{{HostPort: new(uint32(443))}}
		},
		"/container/volumes(0)/source/hostPath": func(task *mesos.TaskInfo) {
			task.Container.Volumes = []*mesos.Volume{{Source: &mesos.Volume_Source{HostPath: &mesos.Volume_Source_HostPath{}}}}
		},
		"/container/volumes(0)/source/dockerVolume": func(task *mesos.TaskInfo) {
			task.Container.Volumes = []*mesos.Volume{{Source: &mesos.Volume_Source{DockerVolume: &mesos.Volume_Source_DockerVolume{Driver: new("local")}}}}
		},
		"/container/volumes(0)" + VolumeNameSuffix: func(task *mesos.TaskInfo) {
			task.Container.Volumes = []*mesos.Volume{namedvolume.Mount{ID: "id"}.At("/a", true)}
		},
		SecretsPath: func(task *mesos.TaskInfo) {
			variables := []*mesos.Environment_Variable{{Secret: secrets.Reference("blog/db")}}
			task.HealthCheck = &mesos.HealthCheck{Command: &mesos.CommandInfo{Environment: &mesos.Environment{Variables: variables}}}
		},
	} {
		task := confinedTask()
		change(task)
		if violations := Check(Request{Task: task, VolumeNames: map[string]string{"id": "/blog/posts"}}); len(violations) != 1 || violations[0].Path != path {
			t.Errorf("%s: got %v", path, violations)
		}
	}
}

func TestSubpathsAndCapabilities(t *testing.T) {
	for source, isAllowed := range map[string]bool{"data": true, "data/site.conf": true, "data/..a": true, "/etc": false, "..": false, "data/../../a": false} {
		if violations := Check(Request{Task: confinedTask(&mesos.Volume{HostPath: &source})}); (violations == nil) != isAllowed {
			t.Errorf("host path %s: got %v", source, violations)
		}
	}
	for name, isAllowed := range map[string]bool{"CHOWN": true, "cap_setuid": true, "ALL": false, "MKNOD": false, "NET_RAW": false, "CHOWN,SYS_ADMIN": false} {
		task := confinedTask()
		task.Container.Docker.Parameters = append(task.Container.Docker.Parameters, &mesos.Parameter{Key: new("cap-add"), Value: &name})
		if violations := Check(Request{Task: task}); (violations == nil) != isAllowed {
			t.Errorf("capability %s: got %v", name, violations)
		}
	}
}

// A misspelled name would leave all fields of a message allowed.
func TestTaskFieldsExist(t *testing.T) {
	for name, fields := range taskFields {
		message, err := protoregistry.GlobalTypes.FindMessageByName(name)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for field := range strings.FieldsSeq(fields) {
			if message.Descriptor().Fields().ByJSONName(field) == nil {
				t.Errorf("%s has no field %s", name, field)
			}
		}
	}
}

// A confined task can only make itself a more likely victim when the host runs out of memory.
func TestOOMScore(t *testing.T) {
	for score, admitted := range map[string]bool{"500": true, "-1": false} {
		task := confinedTask()
		task.Container.Docker.Parameters = append(task.Container.Docker.Parameters, &mesos.Parameter{Key: new("oom-score-adj"), Value: &score})
		if violations := Check(Request{Task: task}); (violations == nil) != admitted {
			t.Errorf("%s: got %v", score, violations)
		}
	}
}
