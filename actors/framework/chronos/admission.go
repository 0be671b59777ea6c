package chronos

import (
	"strings"

	"github.com/troupe-project/troupe/actors/internal/admission"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
)

// The master admits each task when it is launched. Chronos applies the same function to a draft, so that it refuses a job whose
// tasks wouldn't start, and checks the permissions of its author.

// violations returns those of the tasks of a job, with the paths of its definition. stored is the job that it replaces; it can be nil.
func violations(job, stored *pb.Job, author rights.Set) []admission.Violation {
	found := admission.Check(admission.Request{Task: draftTask(job), Stored: draftTask(stored), Author: author})
	for i := range found {
		found[i].Path = placeOfViolation(job, found[i])
	}
	return found
}

// draftTask returns the parts of a job's tasks that don't depend on an offer; nil for nil. Volumes and parameters have the same
// indexes as in the job.
func draftTask(job *pb.Job) *mesos.TaskInfo {
	if job == nil {
		return nil
	}
	task := &mesos.TaskInfo{Command: &mesos.CommandInfo{Environment: &mesos.Environment{}}, Labels: scopeLabels(job), Container: container(job)}
	task.TaskId = &mesos.TaskID{Value: new(appid.JobPrefix + "0:0:" + job.Name + ":")}
	if len(job.Fetch) > 0 || programURI(job.Command) != nil {
		task.Command.Uris = []*mesos.CommandInfo_URI{{}}
	}
	if job.Executor != "" {
		task.Executor = &mesos.ExecutorInfo{}
	}
	for _, own := range job.EnvironmentVariables {
		task.Command.Environment.Variables = append(task.Command.Environment.Variables, variableOf(own))
	}
	if task.Container != nil {
		task.Container.Volumes = draftVolumes(job)
	}
	if joined := routing.Joined(task.Container); joined != nil {
		joined.Groups = networkGroups(job)
	}
	if job.GetConfined() {
		admission.Confine(task)
	}
	return task
}

func draftVolumes(job *pb.Job) (list []*mesos.Volume) {
	for _, volume := range job.Container.Volumes {
		switch {
		case volume.Persistent != nil:
			list = append(list, volumes.ByName(volumeName(job, volume), volume.ContainerPath, volume.Mode == "RO"))
		case volume.External != nil: // confine.Fields refuses it in a confined job.
			list = append(list, &mesos.Volume{})
		default:
			list = append(list, mount(volume))
		}
	}
	return list
}

var definitionPaths = strings.NewReplacer("/command/uris", "/fetch", "/container/docker", "/container", admission.VolumeNameSuffix, "/persistent/name",
	images.MesosPath, "/image")

// placeOfViolation converts the path in a task to that in its job.
func placeOfViolation(job *pb.Job, violation admission.Violation) string {
	for _, use := range job.Secrets() {
		if violation.Path == admission.SecretsPath && use.Source == violation.Name {
			return use.Path
		}
	}
	if violation.Path == "/command/uris" && len(job.Fetch) == 0 { // The command begins with a URL.
		return "/command"
	}
	return definitionPaths.Replace(violation.Path)
}
