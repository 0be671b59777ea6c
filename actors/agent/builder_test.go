package agent

import (
	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/wire"
)

// testFramework returns framework f1, with checkpoints unless volatile is set, and with PARTITION_AWARE unless unaware
// is set.
func testFramework(d *datadriven.TestData) *mesos.FrameworkInfo {
	info := &mesos.FrameworkInfo{
		User: proto.String("alice"), Name: proto.String("test"), Id: frameworkID(arg(d, "framework", "f1")),
		Roles: []string{"dev"}, Checkpoint: proto.Bool(!d.HasArg("volatile")),
		Capabilities: []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}},
	}
	if !d.HasArg("unaware") {
		info.Capabilities = append(info.Capabilities,
			&mesos.FrameworkInfo_Capability{Type: mesos.FrameworkInfo_Capability_PARTITION_AWARE.Enum()})
	}
	return info
}

func scalar(name string, value float64) *mesos.Resource {
	return &mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &value}}
}

func testTask(d *datadriven.TestData, id string) *mesos.TaskInfo {
	info := &mesos.TaskInfo{
		Name: &id, TaskId: taskID(id), AgentId: &mesos.AgentID{Value: proto.String(arg(d, "agent", "S0"))},
		Resources: []*mesos.Resource{scalar("cpus", 1), scalar("mem", 64)},
	}
	if d.HasArg("revocable") {
		info.Resources[0].Revocable = &mesos.Resource_RevocableInfo{}
	}
	if command := arg(d, "command", "sleep 1000"); arg(d, "executor", "") == "" && d.Cmd == "run" {
		info.Command = &mesos.CommandInfo{Value: &command}
	}
	return info
}

// testExecutor returns a custom executor, or the built-in default executor with default=….
func testExecutor(d *datadriven.TestData, id string) *mesos.ExecutorInfo {
	if d.Cmd == "group" && !d.HasArg("custom") {
		return &mesos.ExecutorInfo{Type: mesos.ExecutorInfo_DEFAULT.Enum(), ExecutorId: executorID(id),
			Resources: []*mesos.Resource{scalar("cpus", 0.1), scalar("mem", 32)}}
	}
	return &mesos.ExecutorInfo{Type: mesos.ExecutorInfo_CUSTOM.Enum(), ExecutorId: executorID(id),
		Command: &mesos.CommandInfo{Value: proto.String("./my-executor")}, Resources: []*mesos.Resource{scalar("cpus", 0.1)}}
}

// launched returns the launch time of a task in nanoseconds since 1970; nil: not specified.
func launched(d *datadriven.TestData) *int64 {
	if !d.HasArg("launched") {
		return nil
	}
	return proto.Int64(int64(number(d, "launched")))
}

// runTask: task=T [executor=E for a custom one] [framework=F] [command=C] [agent=A] [launch=true|false] [launched=N]
// [forbidden=REASON] [volatile] [unaware] [revocable] [confined, with an executor]
func runTask(d *datadriven.TestData) *wire.RunTask {
	info := testTask(d, arg(d, "task", ""))
	if id := arg(d, "executor", ""); id != "" {
		info.Executor = testExecutor(d, id)
	}
	if d.HasArg("confined") {
		info.Executor.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(rights.ConfinedLabel), Value: new("true")}}}
	}
	msg := &wire.RunTask{Framework: testFramework(d), Task: info, LaunchedNanos: launched(d)}
	if l := arg(d, "launch", ""); l != "" {
		msg.LaunchExecutor = proto.Bool(l == "true")
	}
	if why := arg(d, "forbidden", ""); why != "" {
		msg.Forbidden = &why
	}
	return msg
}

// runGroup: tasks=(T,…) executor=E
func runGroup(d *datadriven.TestData) *wire.RunTaskGroup {
	msg := &wire.RunTaskGroup{Framework: testFramework(d), Executor: testExecutor(d, arg(d, "executor", "e1")), TaskGroup: &mesos.TaskGroupInfo{}}
	for _, a := range d.CmdArgs {
		if a.Key == "tasks" {
			for _, id := range a.Vals {
				msg.TaskGroup.Tasks = append(msg.TaskGroup.Tasks, testTask(d, id))
			}
		}
	}
	return msg
}

// call creates a call of the executor with executor=E, which for a command task is the ID of the task. For the tasks
// and updates of a SUBSCRIBE, see below.
func call(d *datadriven.TestData, kind executorv1.Call_Type) *executorv1.Call {
	c := &executorv1.Call{
		Type: kind.Enum(), FrameworkId: frameworkID(arg(d, "framework", "f1")),
		ExecutorId: executorID(arg(d, "executor", arg(d, "task", "t1"))),
	}
	if kind == executorv1.Call_SUBSCRIBE {
		c.Subscribe = &executorv1.Call_Subscribe{}
		for _, a := range d.CmdArgs {
			if a.Key == "tasks" {
				for _, id := range a.Vals {
					c.Subscribe.UnacknowledgedTasks = append(c.Subscribe.UnacknowledgedTasks, testTask(d, id))
				}
			}
		}
		return c
	}
	state := mesos.TaskState(mesos.TaskState_value["TASK_"+arg(d, "state", "")])
	c.Update = &executorv1.Call_Update{Status: &mesos.TaskStatus{
		TaskId: taskID(arg(d, "task", "t1")), State: state.Enum(), Uuid: uuidNamed(arg(d, "uuid", "")),
		Source: mesos.TaskStatus_SOURCE_EXECUTOR.Enum(),
	}}
	if d.HasArg("bytes") {
		c.Update.Status.Data = make([]byte, number(d, "bytes"))
	}
	if other := arg(d, "in_container", ""); other != "" {
		c.Update.Status.ContainerStatus = &mesos.ContainerStatus{ContainerId: &mesos.ContainerID{Value: &other}}
	}
	return c
}
