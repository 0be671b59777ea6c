package admission

import (
	"slices"
	"testing"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/secrets"
)

// The executor of a confined framework gets nothing that a confined task can't have.
func TestConfinedExecutor(t *testing.T) {
	framework := &mesos.FrameworkInfo{Labels: confinedTask().Labels}
	needs, _ := resources.Parse("cpus:1;mem:32", "*")
	mount := func(volume *mesos.Volume) func(*mesos.TaskInfo) {
		return func(task *mesos.TaskInfo) { task.Executor.Container.Volumes = []*mesos.Volume{volume} }
	}
	for i, test := range []struct {
		path   string // empty if the task is admitted
		change func(*mesos.TaskInfo)
	}{
		{"", mount(&mesos.Volume{Source: secrets.Content("text")})},
		{"/executor", func(task *mesos.TaskInfo) { task.Executor.Type = mesos.ExecutorInfo_DEFAULT.Enum() }},
		{"/container", func(task *mesos.TaskInfo) { task.Container = confinedTask().Container }},
		{"/executor/container", func(task *mesos.TaskInfo) { task.Executor.Container = nil }},
		{"/executor/resources", func(task *mesos.TaskInfo) { task.Executor.Resources = nil }},
		{"/executor/executorId", func(task *mesos.TaskInfo) { task.Executor.ExecutorId.Value = new("shop_web.instance-1") }},
		{"/executor/command/uris", func(task *mesos.TaskInfo) { task.Executor.Command.Uris = []*mesos.CommandInfo_URI{{}} }},
		{"/executor/container/linuxInfo", func(task *mesos.TaskInfo) { task.Executor.Container.LinuxInfo = &mesos.LinuxInfo{} }},
		{"/executor/container/docker/privileged", func(task *mesos.TaskInfo) { task.Executor.Container.Docker.Privileged = new(true) }},
		{"/executor/container/docker/network", func(task *mesos.TaskInfo) { task.Executor.Container.Docker.Network = nil }},
		{"/executor/container/docker/parameters(0)", func(task *mesos.TaskInfo) {
			task.Executor.Container.Docker.Parameters = []*mesos.Parameter{{Key: new("pid"), Value: new("host")}}
		}},
		{"/executor/container/docker/portMappings(0)/hostPort", func(task *mesos.TaskInfo) {
			task.Executor.Container.Docker.PortMappings = []*mesos.ContainerInfo_DockerInfo_PortMapping{{HostPort: new(uint32(443))}}
		}},
		{"/executor/container/volumes(0)", mount(&mesos.Volume{HostPath: new("/etc")})},
		{"/executor/container/volumes(0)", mount(volumes.ByName("data", "/a", false))},
		{"/executor/container/volumes(0)", mount(namedvolume.Mount{ID: "id"}.At("/a", true))},
		{SecretsPath, func(task *mesos.TaskInfo) {
			variables := []*mesos.Environment_Variable{{Secret: secrets.Reference("blog/db")}}
			task.Executor.Command.Environment = &mesos.Environment{Variables: variables}
		}},
		{GroupsPath, func(task *mesos.TaskInfo) { task.Executor.Container.NetworkInfos[0].Groups = []string{"/blog"} }},
	} {
		task := &mesos.TaskInfo{Resources: needs.Protos(), Executor: &mesos.ExecutorInfo{
			Type: mesos.ExecutorInfo_CUSTOM.Enum(), ExecutorId: &mesos.ExecutorID{},
			Resources: needs.Protos(), Command: &mesos.CommandInfo{},
			Container: &mesos.ContainerInfo{
				Type: mesos.ContainerInfo_DOCKER.Enum(), NetworkInfos: []*mesos.NetworkInfo{{Name: new(routing.Name)}},
				Docker: &mesos.ContainerInfo_DockerInfo{Network: mesos.ContainerInfo_DockerInfo_USER.Enum()},
			},
		}}
		test.change(task)
		task, err := Complete(task, framework)
		if err != nil {
			t.Fatalf("case %d: %v", i, err)
		}
		if Check(Request{Task: task}) == nil {
			t.Errorf("case %d: an executor without the label of confinement is admitted", i)
		}
		task.Executor.Labels = ExecutorLabels(nil, framework)
		violations := Check(Request{Task: task, Author: rights.Levels(map[string]rights.Level{"/shop/dev": rights.Deployer})})
		found := slices.ContainsFunc(violations, func(v Violation) bool { return v.Path == test.path })
		if test.path == "" && violations != nil || test.path != "" && !found {
			t.Errorf("case %d: got %v, expected %q", i, violations, test.path)
		}
	}
}
