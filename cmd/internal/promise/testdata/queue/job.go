package queue

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// Definition is the job definition sent by clients.
type Definition struct {
	Command   string `json:"command"`
	Resources string `json:"resources"` // for example cpus:0.1;mem:32, which is the default
	Priority  int    `json:"priority"`  // Higher values run first.
	Retries   int    `json:"retries"`   // after failures caused by the job itself
	Seconds   int    `json:"seconds"`   // time limit for the job to succeed; 0 means no limit
}

// The states of a job.
const (
	Waiting   = "waiting"
	Running   = "running"
	Succeeded = "succeeded"
	Failed    = "failed"
)

// Job is the stored state of a job, which clients can read.
type Job struct {
	Definition
	Name      string    `json:"name"`
	State     string    `json:"state"`
	Submitted time.Time `json:"submitted"`
	Attempt   int       `json:"attempt"`
	Failures  int       `json:"failures"`
	Agent     string    `json:"agent"`   // of the last attempt
	Message   string    `json:"message"` // result of the last attempt
	Stopped   string    `json:"stopped"` // why no further attempts follow
	Output    string    `json:"output"`  // last output of the job
}

// newJob parses a definition.
func newJob(name string, request *local.HandleRequest, now time.Time) (*Job, error) {
	job := &Job{Name: name, State: Waiting, Submitted: now, Definition: Definition{Resources: "cpus:0.1;mem:32"}}
	if err := framework.ReadJSON(request, &job.Definition); err != nil {
		return nil, err
	}
	if _, err := resources.Parse(job.Resources, "*"); err != nil {
		return nil, err
	}
	if !names.MatchString(name) || job.Command == "" || job.Seconds < 0 || job.Seconds > 1e9 {
		return nil, errors.New("a job needs a name of lower-case letters, digits and dashes, a command, and a time limit of 0 to 1000000000 seconds")
	}
	return job, nil
}

var names = regexp.MustCompile("^[a-z0-9-]{1,100}$")

func (j *Job) ended() bool { return j.State == Succeeded || j.State == Failed }

// end records the result of an attempt. Failures caused by agents, masters or the network don't count as failures of
// the job.
func (j *Job) end(status *mesos.TaskStatus) {
	j.Message = status.GetMessage()
	if status.GetState() == mesos.TaskState_TASK_FAILED || status.GetState() == mesos.TaskState_TASK_ERROR {
		j.Failures++
	}
	switch {
	case status.GetState() == mesos.TaskState_TASK_FINISHED:
		j.State = Succeeded
	case j.Stopped != "" || j.Failures > j.Retries:
		j.State = Failed
	default:
		j.State = Waiting
		j.Attempt++
	}
}

// task returns the task ID of the current attempt, and jobOf the name of the job to which a task belongs.
func (j *Job) task() string    { return fmt.Sprintf("%s.%d", j.Name, j.Attempt) }
func jobOf(task string) string { return task[:max(strings.LastIndexByte(task, '.'), 0)] }

// info describes the task of the current attempt. The queue's own executor reads the command from the task's data.
func (j *Job) info(executor string, id *mesos.FrameworkID) *mesos.TaskInfo {
	task := framework.Command(j.task(), j.Command, j.Resources)
	if executor != "" {
		task.Command, task.Data = nil, []byte(j.Command)
		task.Executor = &mesos.ExecutorInfo{
			Type: mesos.ExecutorInfo_CUSTOM.Enum(), ExecutorId: &mesos.ExecutorID{Value: task.Name}, FrameworkId: id,
			Command: &mesos.CommandInfo{Value: &executor}, Resources: framework.MustParse("cpus:0.1;mem:64").Protos(),
		}
	}
	return task
}
