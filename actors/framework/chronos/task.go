package chronos

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/internal/admission"
	pb "github.com/troupe-project/troupe/messages/chronos"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/version"
)

// taskID contains the name, time and attempt of the run in the format that other programs parse. It is also used as a
// directory name, so unsafe characters in arguments are replaced.
func taskID(name string, due int64, wish *pb.Wish) string {
	arguments := strings.Map(func(r rune) rune {
		switch {
		case r == ';':
			return -1
		case r == '/', r == '\\', r > unicode.MaxASCII, unicode.IsControl(r):
			return '_'
		}
		return r
	}, wish.Arguments)
	id := fmt.Sprintf("ct:%d:%d:%s:", due, wish.Attempt, name)
	return id + arguments[:min(len(arguments), longestID-len(id))]
}

// longestID is the maximum length of an ID.
const longestID = 250

// task creates the task description for a run.
func (c *Chronos) task(job *pb.Job, run *pb.Run, offer *mesos.Offer, taken resources.Resources) *mesos.TaskInfo {
	info := &mesos.TaskInfo{
		Name: new(pb.TaskPrefix + job.Name), TaskId: &mesos.TaskID{Value: new(run.TaskId)}, Resources: taken.Protos(), Labels: scopeLabels(job),
	}
	if job.MaxCompletionTime > 0 {
		info.MaxCompletionTime = &mesos.DurationInfo{Nanoseconds: new(int64(job.MaxCompletionTime) * int64(time.Second))}
	}
	command := &mesos.CommandInfo{Environment: environment(job, run, offer)}
	if job.RunAsUser != "" {
		command.User = &job.RunAsUser
	}
	for _, fetch := range job.Fetch {
		uri := &mesos.CommandInfo_URI{Value: &fetch.Uri, Extract: fetch.Extract, Executable: &fetch.Executable, Cache: &fetch.Cache}
		if fetch.OutputFile != "" {
			uri.OutputFile = &fetch.OutputFile
		}
		command.Uris = append(command.Uris, uri)
	}
	if job.Executor != "" {
		return withExecutor(info, job, command)
	}
	if program := programURI(job.Command); program != nil {
		command.Uris = append(command.Uris, program)
		job = proto.CloneOf(job)
		job.Shell, job.Command = new(true), `"$MESOS_SANDBOX/`+program.GetOutputFile()+`"`+strings.TrimPrefix(job.Command, program.GetValue())
	}
	setCommand(command, job, run.Wish.Arguments)
	info.Command, info.Container = command, container(job)
	c.mountVolumes(job, info.Container)
	if job.GetConfined() {
		admission.Confine(info)
	}
	version.Require(info, version.Job.Level(job, version.Agents))
	return info
}

var programURL = pattern.Of(`^(?:https?|ftps?)://[^\s/]+/(?:[^\s?#]*/)?([\w.%+-]+)(?:[?#]\S*)?(?:\s|$)`)

// programURI returns the artifact to fetch if a command starts with the URL of a program; otherwise nil.
func programURI(command string) *mesos.CommandInfo_URI {
	match := programURL().FindStringSubmatch(command)
	if match == nil {
		return nil
	}
	return &mesos.CommandInfo_URI{Value: new(strings.Fields(command)[0]), Executable: new(true), Extract: new(false), OutputFile: &match[1]}
}

// setCommand sets the command of a task. Arguments of a manual run are appended to those of the job.
func setCommand(command *mesos.CommandInfo, job *pb.Job, more string) {
	if job.GetShell() {
		words := append([]string{job.Command}, job.Arguments...)
		if more != "" {
			words = append(words, more)
		}
		command.Shell, command.Value = new(true), new(strings.Join(words, " "))
		return
	}
	command.Shell, command.Arguments = new(false), append(slices.Clone(job.Arguments), strings.Fields(more)...)
	if job.Command == "" {
		return // The image contains a command.
	}
	command.Value = &job.Command
	if !strings.EqualFold(job.Container.GetType(), typeDocker) { // Docker adds the program's name itself.
		command.Arguments = append([]string{job.Command}, command.Arguments...)
	}
}

// withExecutor uses a custom executor, which receives the command in the task's data.
func withExecutor(info *mesos.TaskInfo, job *pb.Job, command *mesos.CommandInfo) *mesos.TaskInfo {
	command.Value = &job.Executor
	info.Executor = &mesos.ExecutorInfo{
		Type: mesos.ExecutorInfo_CUSTOM.Enum(), ExecutorId: &mesos.ExecutorID{Value: &job.Name}, Command: command, Container: container(job), Labels: info.Labels,
	}
	info.Data = []byte(job.TaskInfoData)
	if job.TaskInfoData == "" {
		info.Data = []byte(job.ExecutorFlags + "|" + job.Command)
	}
	return info
}

// environment returns the variables that describe a run. The job's own variables can't override them.
func environment(job *pb.Job, run *pb.Run, offer *mesos.Offer) *mesos.Environment {
	decimal := func(n float64) string { return strconv.FormatFloat(n, 'f', -1, 64) }
	variables := [][2]string{
		{"mesos_task_id", run.TaskId}, {"MESOS_TASK_ID", run.TaskId}, {"CHRONOS_JOB_OWNER", job.Owner}, {"CHRONOS_JOB_NAME", job.Name},
		{"HOST", offer.GetHostname()}, {"CHRONOS_RESOURCE_MEM", decimal(job.Mem)}, {"CHRONOS_RESOURCE_CPU", decimal(job.Cpus)},
		{"CHRONOS_RESOURCE_DISK", decimal(job.Disk)}, {"CHRONOS_JOB_RUN_TIME", strconv.FormatInt(run.Wish.Due, 10)},
		{"CHRONOS_JOB_RUN_ATTEMPT", strconv.Itoa(int(run.Wish.Attempt))},
	}
	environment := &mesos.Environment{}
	for _, variable := range variables {
		environment.Variables = append(environment.Variables, &mesos.Environment_Variable{Name: &variable[0], Value: &variable[1]})
	}
	for _, own := range job.EnvironmentVariables {
		if !slices.ContainsFunc(environment.Variables, func(other *mesos.Environment_Variable) bool { return other.GetName() == own.Name }) {
			environment.Variables = append(environment.Variables, variableOf(own))
		}
	}
	return environment
}
