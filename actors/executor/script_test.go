package executor

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
)

// The scripts in testdata simulate the agent, the containerizer and the adapter for checks. Commands:
//
//	command, default          start a new executor; the body is a local.ExecutorConfig in text format, merged into the
//	                          default one; `no-user` simulates an agent that doesn't switch users
//	pod launched|failed|ended the default executor's own container; failed accepts message=M
//	subscribed                the agent's answer; with `killing`, the framework supports TASK_KILLING
//	launch, group             the body describes one task per line, as mesos.TaskInfo in text format; "t1" alone runs sleep
//	launched task=T pid=N     the containerizer's answers: a container with its own network has ip=ADDRESS; an end is
//	failed task=T message=M     exit=N, signal=N (with `core`) or unknown, and can have message=M, reason=R, cause=C
//	ended task=T …
//	kill task=T [grace=D]     requests of the agent, like shutdown
//	ack [update=N]            the agent acknowledges the update with that number, or all
//	checked probe=N …         the result of a check: exit=N, signal=N, http=N, tcp=BOOL, timeout or error=M; that of
//	                          an image also has retries=N, and interval=N and period=N in seconds
//	event                     the body is an executor.Event in text format
//	wait D                    advances the clock
//	status                    prints the last update completely
//	order task=T              prints the request for the container of a task completely
//
// The output contains one line per effect. Updates are numbered: "#4" has the fourth generated ID as its UUID. Containers are named after their ID: "c01-0" is the first task of the group that generated the first ID.
func TestScripts(t *testing.T) { runScripts(t, false) }

// The effects are the same if the executor is saved to an image and restored after every turn.
func TestScriptsThroughImages(t *testing.T) { runScripts(t, true) }

func runScripts(t *testing.T, images bool) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if !strings.HasSuffix(path, ".txt") {
			return // not a script
		}
		w := &world{images: images}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			out, err := w.command(d)
			if err != nil {
				d.Fatalf(t, "%v", err)
			}
			return out
		})
	})
}

var (
	self       = place("executor-c")
	agent      = place("agent")
	containers = place("containers")
	checks     = place("checks")
)

func place(name string) actors.PID {
	return actors.PID{Name: name, Address: "10.0.0.2:5051", Incarnation: 1}
}

const usual = `
	agent_pid: "agent@10.0.0.2:5051#1" containers_pid: "containers@10.0.0.2:5051#1" checks_pid: "checks@10.0.0.2:5051#1"
	framework { user: "alice" name: "f" id { value: "f1" } }
	executor { executor_id { value: "e1" } framework_id { value: "f1" }
	  resources { name: "cpus" type: SCALAR scalar { value: 0.1 } } resources { name: "mem" type: SCALAR scalar { value: 32 } } }
	container_id { value: "c" } sandbox: "/sandbox" user: "alice" shutdown_grace_nanos: 5000000000
	environment { variables { name: "MESOS_CONTAINER_IP" value: "10.0.0.2" } variables { name: "WHO" value: "agent" } }`

// world is the environment of an executor.
type world struct {
	images   bool
	rt       *actortest.Runtime
	executor *Executor
	orders   map[string]*local.LaunchContainer
	statuses []*mesos.TaskStatus
}

func (w *world) command(d *datadriven.TestData) (string, error) {
	switch d.Cmd {
	case "command", "default":
		return w.start(d)
	case "launch", "group":
		return w.launch(d)
	case "event":
		event := &executorv1.Event{}
		if err := (prototext.UnmarshalOptions{AllowPartial: true}).Unmarshal([]byte(d.Input), event); err != nil {
			return "", err
		}
		return w.receive(agent, event), nil
	case "wait":
		duration, err := time.ParseDuration(d.CmdArgs[0].Key)
		if err != nil {
			return "", err
		}
		return w.describe(w.rt.Advance(duration)), nil
	case "pod", "launched", "failed", "ended":
		return w.receive(containers, w.container(d)), nil
	case "checked":
		return w.receive(checks, checked(d)), nil
	case "status":
		status := proto.CloneOf(w.statuses[len(w.statuses)-1])
		return strings.ReplaceAll(text(status), "  ", " ") + "\n", nil
	case "order":
		return text(w.orders[arg(d, "task")]) + "\n", nil
	case "ack":
		return w.acknowledge(d), nil
	}
	return w.wish(d)
}

// start creates an executor. The body is optional.
func (w *world) start(d *datadriven.TestData) (string, error) {
	config, over := &local.ExecutorConfig{}, &local.ExecutorConfig{}
	if err := prototext.Unmarshal([]byte(usual), config); err != nil {
		return "", err
	}
	if err := prototext.Unmarshal([]byte(d.Input), over); err != nil {
		return "", err
	}
	proto.Merge(config, over)
	if d.HasArg("no-user") {
		config.User = ""
	}
	w.executor = NewCommand(config)
	if d.Cmd == "default" {
		w.executor = NewDefault(config)
	}
	w.rt, w.orders, w.statuses = actortest.New(self, w.executor), map[string]*local.LaunchContainer{}, nil
	if w.images {
		kind := w.executor.kind
		w.rt.ThroughImages(func() actors.Actor { return newExecutor(kind, config) })
	}
	return w.describe(w.rt.Start()), nil
}

func (w *world) launch(d *datadriven.TestData) (string, error) {
	var infos []*mesos.TaskInfo
	for line := range strings.Lines(d.Input) {
		id, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		info, over := &mesos.TaskInfo{}, &mesos.TaskInfo{}
		given := fmt.Sprintf(`name: %q task_id { value: %q } agent_id { value: "S0" } command { value: "sleep" }
			resources { name: "cpus" type: SCALAR scalar { value: 1 } allocation_info { role: "dev" } }`, id, id)
		if err := prototext.Unmarshal([]byte(given), info); err != nil {
			return "", err
		}
		if err := (prototext.UnmarshalOptions{AllowPartial: true}).Unmarshal([]byte(rest), over); err != nil {
			return "", err
		}
		proto.Merge(info, over)
		infos = append(infos, info)
	}
	if d.Cmd == "launch" {
		return w.receive(agent, &executorv1.Event{
			Type: executorv1.Event_LAUNCH.Enum(), Launch: &executorv1.Event_Launch{Task: infos[0]}}), nil
	}
	return w.receive(agent, &executorv1.Event{
		Type:        executorv1.Event_LAUNCH_GROUP.Enum(),
		LaunchGroup: &executorv1.Event_LaunchGroup{TaskGroup: &mesos.TaskGroupInfo{Tasks: infos}}}), nil
}

// wish handles requests of the agent.
func (w *world) wish(d *datadriven.TestData) (string, error) {
	event := &executorv1.Event{}
	switch d.Cmd {
	case "subscribed":
		event.Type = executorv1.Event_SUBSCRIBED.Enum()
		event.Subscribed = &executorv1.Event_Subscribed{FrameworkInfo: proto.CloneOf(w.executor.framework)}
		if d.HasArg("killing") {
			event.Subscribed.FrameworkInfo.Capabilities = []*mesos.FrameworkInfo_Capability{
				{Type: mesos.FrameworkInfo_Capability_TASK_KILLING_STATE.Enum()}}
		}
	case "kill":
		event.Type = executorv1.Event_KILL.Enum()
		event.Kill = &executorv1.Event_Kill{TaskId: &mesos.TaskID{Value: proto.String(arg(d, "task"))}}
		if d.HasArg("grace") {
			grace, err := time.ParseDuration(arg(d, "grace"))
			if err != nil {
				return "", err
			}
			event.Kill.KillPolicy = &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: proto.Int64(int64(grace))}}
		}
	case "shutdown":
		event.Type = executorv1.Event_SHUTDOWN.Enum()
	default:
		return "", fmt.Errorf("unknown command %s", d.Cmd)
	}
	return w.receive(agent, event), nil
}

func (w *world) acknowledge(d *datadriven.TestData) string {
	var out strings.Builder
	for _, status := range append([]*mesos.TaskStatus(nil), w.executor.updates...) {
		if update := arg(d, "update"); update == "" || update == uuidName(status.GetUuid()) {
			out.WriteString(w.receive(agent, &executorv1.Event{
				Type:         executorv1.Event_ACKNOWLEDGED.Enum(),
				Acknowledged: &executorv1.Event_Acknowledged{TaskId: status.GetTaskId(), Uuid: status.GetUuid()}}))
		}
	}
	return out.String()
}

// container returns a message from the containerizer.
func (w *world) container(d *datadriven.TestData) actors.Message {
	id, what := w.executor.config.GetContainerId(), d.Cmd
	if what == "pod" {
		what = d.CmdArgs[0].Key
	} else if order := w.orders[arg(d, "task")]; order != nil {
		id = order.GetContainerId()
	} else if t := w.executor.task(arg(d, "task")); t != nil {
		id = t.container
	} else {
		id = &mesos.ContainerID{Value: proto.String("of " + arg(d, "task"))}
	}
	switch what {
	case "launched":
		launched := &local.ContainerLaunched{ContainerId: id, Pid: uint32(number(d, "pid"))}
		if ip := arg(d, "ip"); ip != "" {
			launched.NetworkInfos = []*mesos.NetworkInfo{{Name: new("blue"), IpAddresses: []*mesos.NetworkInfo_IPAddress{{IpAddress: &ip}}}}
		}
		if mark := uint32(number(d, "mark")); mark != 0 {
			launched.CgroupInfo = &mesos.CgroupInfo{NetCls: &mesos.CgroupInfo_NetCls{Classid: &mark}}
		}
		return launched
	case "failed":
		return &local.ContainerLaunchFailed{ContainerId: id, Message: arg(d, "message")}
	}
	end := &local.ContainerTerminated{ContainerId: id, WaitStatus: status(d), Message: arg(d, "message"), Cause: arg(d, "cause")}
	if d.HasArg("reason") {
		end.Reasons = []mesos.TaskStatus_Reason{mesos.TaskStatus_Reason(mesos.TaskStatus_Reason_value[arg(d, "reason")])}
	}
	return end
}

func checked(d *datadriven.TestData) *local.CheckCompleted {
	var image *local.ImageCheckSettings
	if d.HasArg("retries") {
		seconds := func(key string) int64 { return int64(number(d, key)) * int64(time.Second) }
		image = &local.ImageCheckSettings{IntervalNanos: seconds("interval"), StartPeriodNanos: seconds("period"), Retries: uint32(number(d, "retries"))}
	}
	return &local.CheckCompleted{
		ImageSettings: image,
		Correlation:   uint64(number(d, "probe")), TimedOut: d.HasArg("timeout"), Error: arg(d, "error"), ExitStatus: status(d),
		HttpStatus: uint32(number(d, "http")), TcpConnected: arg(d, "tcp") == "true",
	}
}

// status returns a raw wait status.
func status(d *datadriven.TestData) int32 {
	switch {
	case d.HasArg("unknown"):
		return -1
	case d.HasArg("core"):
		return int32(number(d, "signal")) | 0x80
	case d.HasArg("signal"):
		return int32(number(d, "signal"))
	}
	return int32(number(d, "exit")) << 8
}

func (w *world) receive(from actors.PID, msg actors.Message) string {
	return w.describe(w.rt.Receive(from, msg))
}

func arg(d *datadriven.TestData, key string) string {
	for _, a := range d.CmdArgs {
		if a.Key == key && len(a.Vals) > 0 {
			return a.Vals[0]
		}
	}
	return ""
}

func number(d *datadriven.TestData, key string) int {
	if arg(d, key) == "" {
		return 0
	}
	n, err := strconv.Atoi(arg(d, key))
	if err != nil {
		panic(err)
	}
	return n
}

// Each recording of a real run begins with a description. After an intended change of the actor's behavior, record it
// again with -rewrite.
func TestRecordings(t *testing.T) {
	replaytest.Check(t, "testdata/one_task.trace", actors.Spec{New: func(config actors.Message) actors.Actor {
		return NewCommand(config.(*local.ExecutorConfig))
	}})
}
