// Package tasks contains the commands that run and inspect tasks: execute, ps, logs, exec, kill and others. To add one,
// create a file like kill.go and add it to Commands.
package tasks

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// listedTask is a task with the names of its framework and agent.
type listedTask struct {
	*mesos.Task
	framework, host string
}

func (t listedTask) id() string { return t.GetTaskId().GetValue() }

func taskStates() (states []string) {
	for _, number := range slices.Sorted(maps.Keys(mesos.TaskState_name)) {
		states = append(states, cli.StateName(mesos.TaskState(number), "TASK_"))
	}
	return states
}

func (t listedTask) state() string { return cli.StateName(t.GetState(), "TASK_") }

// latest returns the last status of the task.
func (t listedTask) latest() *mesos.TaskStatus {
	if len(t.GetStatuses()) == 0 {
		return nil
	}
	return t.GetStatuses()[len(t.GetStatuses())-1]
}

func (t listedTask) address() string {
	for _, network := range t.latest().GetContainerStatus().GetNetworkInfos() {
		for _, address := range network.GetIpAddresses() {
			return address.GetIpAddress()
		}
	}
	return ""
}

func (t listedTask) health() string {
	switch status := t.latest(); {
	case status == nil || status.Healthy == nil:
		return ""
	case status.GetHealthy():
		return "healthy"
	}
	return "unhealthy"
}

func newTasksCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "tasks [TASK]...",
		Short: "List tasks with their states, frameworks and agents",
		Long:  "List tasks that have not finished. With arguments, list tasks with these ids or names in any state.",
	})
	set := flags.On(command.Flags())
	all := set.Bool("all", false, "include finished tasks that the master still keeps")
	state := set.Text("state", "", "filter by state, such as running,failed")
	framework := set.Text("framework", "", "filter by framework ids or names, comma-separated")
	agent := set.Text("agent", "", "filter by agent ids or hostnames, comma-separated")
	amount := cli.Amounts(listedTask.GetResources)
	cli.List[listedTask]{
		Thing: "task",
		Columns: []cli.Column[listedTask]{
			{Name: "TASK ID", Text: listedTask.id},
			{Name: "NAME", Wide: true, Text: func(t listedTask) string { return t.GetName() }},
			{Name: "STATE", State: true, Text: listedTask.state},
			{Name: "FOR", Right: true, Text: func(t listedTask) string { return cli.Age(t.latest().GetTimestamp()) }},
			{Name: "HEALTH", Wide: true, Text: listedTask.health},
			{Name: "FRAMEWORK", Text: func(t listedTask) string { return t.framework }},
			{Name: "HOST", Text: func(t listedTask) string { return t.host }},
			{Name: "CPUS", Right: true, Text: amount("cpus", cli.Number)},
			{Name: "MEM", Right: true, Text: amount("mem", cli.Megabytes)},
			{Name: "DISK", Right: true, Wide: true, Text: amount("disk", cli.Megabytes)},
			{Name: "GPUS", Right: true, Wide: true, Text: amount("gpus", cli.Number)},
			{Name: "IP", Wide: true, Text: listedTask.address},
			{Name: "FRAMEWORK ID", Wide: true, Text: func(t listedTask) string { return t.GetFrameworkId().GetValue() }},
			{Name: "AGENT ID", Wide: true, Text: func(t listedTask) string { return t.GetAgentId().GetValue() }},
		},
		Names:   func(t listedTask) []string { return []string{t.id(), t.GetName()} },
		Message: func(t listedTask) proto.Message { return t.Task },
		Fetch: func(ctx context.Context, leader cli.Endpoint, args []string) ([]listedTask, error) {
			if err := cli.CheckStates(*state, taskStates()...); err != nil {
				return nil, err
			}
			names, err := leader.Directory(ctx)
			if err != nil {
				return nil, err
			}
			answer, err := leader.MasterCall(ctx, masterv1.Call_GET_TASKS)
			if err != nil {
				return nil, err
			}
			lists := [][]*mesos.Task{answer.GetGetTasks().GetTasks(), answer.GetGetTasks().GetUnreachableTasks()}
			if *all || len(args) > 0 || *state != "" {
				lists = append(lists, answer.GetGetTasks().GetCompletedTasks())
			}
			var found []listedTask
			inState, ofFramework, onAgent := cli.Chooser(*state), cli.Chooser(*framework), hostnames.Chooser(ctx, leader, *agent)
			for _, task := range slices.Concat(lists...) {
				t := listedTask{task, names.Framework(task.GetFrameworkId().GetValue()), names.Host(task.GetAgentId().GetValue())}
				if inState(t.state(), task.GetState().String()) && ofFramework(t.framework, task.GetFrameworkId().GetValue()) &&
					onAgent(t.host, task.GetAgentId().GetValue()) {
					found = append(found, t)
				}
			}
			slices.SortStableFunc(found, func(a, b listedTask) int {
				return cmp.Or(cli.Natural(a.framework, b.framework), cli.Natural(a.id(), b.id()))
			})
			return found, nil
		},
	}.Define(command, set)
	return command
}

// Commands are all commands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		newExecuteCommand(),
		newPsCommand(),
		newTasksCommand(),
		newTopCommand(),
		newCatCommand(),
		newTailCommand(),
		newLogsCommand(),
		newFilesCommand(),
		newKillCommand(),
		newExecCommand(),
		newCpCommand(),
		newForwardCommand(),
		newAttachCommand(),
	}
}

// completeTasks offers the IDs of active tasks for shell completion.
func completeTasks(master cli.MasterFlags, way cli.AccessFlags) cli.Completer {
	return cli.Complete(master, way, taskIDs)
}

func taskIDs(ctx context.Context, leader cli.Endpoint) (ids []string, err error) {
	answer, err := leader.MasterCall(ctx, masterv1.Call_GET_TASKS)
	for _, task := range answer.GetGetTasks().GetTasks() {
		ids = append(ids, task.GetTaskId().GetValue())
	}
	return ids, err
}
