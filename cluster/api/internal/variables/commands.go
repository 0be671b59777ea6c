package variables

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Compose inserts variables into commands, as in `--requirepass ${PASSWORD}`. Each command of a service is therefore visited like a
// variable, with a name that no variable can have.

// commandHolders are the types that directly contain commands of Compose services. Runs and events don't show whether their app is one,
// so their commands are always hidden.
var commandHolders = map[protoreflect.FullName]func(proto.Message, visitor){
	"troupe.marathon.App": holder(visitApp),
	"troupe.marathon.Run": holder(func(run *marathon.Run, f visitor) { visitCommand("run", &run.Cmd, &run.Args, f) }),
	"troupe.marathon.Event": holder(func(event *marathon.Event, f visitor) {
		visitHealthCheck(event.HealthCheck, f)
	}),
	"troupe.chronos.Job": holder(visitJob),
	"mesos.v1.Task": holder(func(task *mesos.Task, f visitor) {
		if isService(task.Labels) {
			visitCommandInfo(task.GetHealthCheck().GetCommand(), f)
			visitContainer(task.Container, f)
		}
	}),
	"mesos.v1.ExecutorInfo": holder(func(executor *mesos.ExecutorInfo, f visitor) {
		if isService(executor.Labels) {
			visitCommand("name", executor.Name, nil, f) // That of a command executor has the beginning of the command.
			visitCommandInfo(executor.Command, f)
			visitContainer(executor.Container, f)
		}
	}),
	"troupe.local.LocalTaskChanged": holder(func(changed *local.LocalTaskChanged, f visitor) {
		if isService(changed.GetTask().GetLabels()) {
			visitCommand("command", &changed.Command, nil, f)
		}
	}),
}

// commandParameters are the options of Docker that contain a command.
var commandParameters = []string{"entrypoint", "health-cmd"}

func visitApp(app *marathon.App, f visitor) {
	if _, isService := app.Labels[marathon.ComposeLabel]; !isService {
		return
	}
	visitCommand("command", app.Cmd, &app.Args, f)
	if release := app.Release; release != nil {
		visitCommand("release", release.Cmd, &release.Args, f)
	}
	if check := app.GetCheck().GetExec().GetCommand(); check != nil {
		visitCommand("check", check.Shell, &check.Argv, f)
	}
	for _, check := range app.HealthChecks {
		visitHealthCheck(check, f)
	}
	for _, parameter := range app.GetContainer().GetDocker().GetParameters() {
		if slices.Contains(commandParameters, parameter.GetKey()) {
			visitCommand(parameter.GetKey(), parameter.Value, nil, f)
		}
	}
}

func visitHealthCheck(check *marathon.HealthCheck, f visitor) {
	if command := check.GetCommand(); command != nil {
		visitCommand("health", command.Value, &command.Argv, f)
	}
}

func visitJob(job *chronos.Job, f visitor) {
	if !job.IsComposeService() {
		return
	}
	visitCommand("command", &job.Command, &job.Arguments, f)
	for _, parameter := range job.GetContainer().GetParameters() {
		if slices.Contains(commandParameters, parameter.Key) {
			visitCommand(parameter.Key, &parameter.Value, nil, f)
		}
	}
}

// isService reports whether the labels are those of the task or executor of a Compose service.
func isService(labels *mesos.Labels) bool {
	return slices.ContainsFunc(labels.GetLabels(), func(label *mesos.Label) bool { return label.GetKey() == marathon.ComposeLabel })
}

func visitCommandInfo(command *mesos.CommandInfo, f visitor) {
	if command != nil && command.GetValue() != local.ImageCheck {
		visitCommand("command", command.Value, &command.Arguments, f)
	}
}

func visitContainer(container *mesos.ContainerInfo, f visitor) {
	for _, parameter := range container.GetDocker().GetParameters() {
		if slices.Contains(commandParameters, parameter.GetKey()) {
			visitCommand(parameter.GetKey(), parameter.Value, nil, f)
		}
	}
}

// visitCommand visits the text and the arguments of a command, unless they are nil or empty. All arguments form one value, which also
// hides their number.
func visitCommand(name string, text *string, arguments *[]string, f visitor) {
	const separator = "\x00"
	if text != nil && *text != "" {
		f("=="+name, *text, func(value string) { *text = value })
	}
	if arguments != nil && len(*arguments) > 0 {
		f("==="+name, strings.Join(*arguments, separator), func(value string) { *arguments = strings.Split(value, separator) })
	}
}
