package volumes

import (
	"testing"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

func TestSecondCopy(t *testing.T) {
	task := func(image, exclusive string, variables ...string) *mesos.TaskInfo {
		environment := &mesos.Environment{}
		for _, name := range variables {
			environment.Variables = append(environment.Variables, &mesos.Environment_Variable{Name: &name, Value: new("1")})
		}
		return &mesos.TaskInfo{Command: &mesos.CommandInfo{Environment: environment}, Container: &mesos.ContainerInfo{
			Docker:  &mesos.ContainerInfo_DockerInfo{Image: &image},
			Volumes: []*mesos.Volume{namedvolume.Mount{ID: "v", Exclusive: exclusive}.At("/data", false)},
		}}
	}
	for name, c := range map[string]struct {
		change func(job, app *mesos.TaskInfo)
		want   bool
	}{
		"same program":    {func(_, _ *mesos.TaskInfo) {}, true},
		"fewer variables": {func(job, _ *mesos.TaskInfo) { job.Command.Environment = nil }, true},
		"same command":    {func(job, app *mesos.TaskInfo) { job.Command.Value, app.Command.Value = new("serve"), new("serve") }, true},
		"path and option": {func(job, _ *mesos.TaskInfo) { job.Command.Value = new("/bin/postgres --single") }, true},
		"no shell": {func(job, _ *mesos.TaskInfo) {
			job.Command.Shell, job.Command.Value, job.Command.Arguments = new(false), new("/bin/postgres"), []string{"--single"}
		}, true},
		"own command":   {func(job, _ *mesos.TaskInfo) { job.Command.Value = new("dump") }, false},
		"own arguments": {func(job, _ *mesos.TaskInfo) { job.Command.Arguments = []string{"dump"} }, false},
		"own variable":  {func(job, _ *mesos.TaskInfo) { job.Command.Environment.Variables[0].Value = new("2") }, true},
		"own role": {func(job, app *mesos.TaskInfo) {
			job.Command.Value, app.Command.Value, job.Command.Environment.Variables[0].Value = new("serve"), new("serve"), new("2")
		}, false},
		"own data folder": {func(job, _ *mesos.TaskInfo) {
			job.Command.Environment.Variables[0] = &mesos.Environment_Variable{Name: new("PGDATA"), Value: new("/data/test")}
		}, false},
		"own password":        {func(job, _ *mesos.TaskInfo) { job.Command.Environment.Variables[1].Value = new("2") }, true},
		"other image":         {func(job, _ *mesos.TaskInfo) { job.Container.Docker.Image = new("backup") }, false},
		"other path":          {func(job, _ *mesos.TaskInfo) { job.Container.Volumes[0].ContainerPath = new("/source") }, false},
		"other volume":        {func(job, _ *mesos.TaskInfo) { job.Container.Volumes[0].Source.DockerVolume.Name = new("w") }, false},
		"job only reads":      {func(job, _ *mesos.TaskInfo) { job.Container.Volumes[0].Mode = mesos.Volume_RO.Enum() }, false},
		"app only reads":      {func(_, app *mesos.TaskInfo) { app.Container.Volumes[0].Mode = mesos.Volume_RO.Enum() }, false},
		"app shares a volume": {func(job, app *mesos.TaskInfo) { app.Container.Volumes = job.Container.Volumes }, false},
		"two apps":            {func(job, app *mesos.TaskInfo) { job.Container.Volumes = app.Container.Volumes }, false},
		"own entrypoint": {func(job, _ *mesos.TaskInfo) {
			job.Container.Docker.Parameters = []*mesos.Parameter{{Key: new("entrypoint"), Value: new("dump")}}
		}, false},
	} {
		job := task("docker.io/library/postgres", "", "ROLE", "DB_PASSWORD", "CHRONOS_JOB_NAME", "mesos_task_id", "HOST")
		app := task("postgres:17@sha256:0", "/db", "ROLE", "DB_PASSWORD", "MARATHON_APP_ID")
		c.change(job, app)
		if _, got := SecondCopy(job, app); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
