package node

import (
	"bytes"
	"encoding/binary"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/libprocess/libprocesstest"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/mesos/v0"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// mesosFolder writes the files that a Mesos agent leaves in its work directory.
type mesosFolder struct {
	t    *testing.T
	path string
}

func (f mesosFolder) text(path, content string) {
	f.t.Helper()
	path = filepath.Join(f.path, "meta", path)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		f.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		f.t.Fatal(err)
	}
}

func (f mesosFolder) records(path string, records ...proto.Message) {
	f.t.Helper()
	var content []byte
	for _, record := range records {
		body, err := proto.Marshal(record)
		if err != nil {
			f.t.Fatal(err)
		}
		content = append(binary.LittleEndian.AppendUint32(content, uint32(len(body))), body...)
	}
	f.text(path, string(content))
}

func (f mesosFolder) link(path, to string) {
	f.t.Helper()
	if err := os.Symlink(to, filepath.Join(f.path, "meta", path)); err != nil {
		f.t.Fatal(err)
	}
}

// given returns resources in the format of Mesos agents, which also store the role of unreserved ones.
func given(t *testing.T, text, allocatedTo string) []*mesos.Resource {
	t.Helper()
	list, err := resources.ParseList(text, "*")
	if err != nil {
		t.Fatal(err)
	}
	for _, resource := range list {
		resource.Role = new("*")
		if allocatedTo != "" {
			resource.AllocationInfo = &mesos.Resource_AllocationInfo{Role: &allocatedTo}
		}
	}
	return list
}

// takenContainer is the container ID of the executor that runs in a mesosFolder.
const takenContainer = "7c10effd-aade-43fb-bed4-9233ea66189f"

// leave stores a running executor with its running task "web". more contains the files that identify the executor's
// run, with their content.
func (f mesosFolder) leave(address string, framework *mesos.FrameworkInfo, info *mesos.ExecutorInfo, pid int, more map[string]string) {
	f.t.Helper()
	boot, err := process.BootID()
	if err != nil {
		f.t.Fatal(err)
	}
	_, port, _ := strings.Cut(address, ":")
	number, err := strconv.Atoi(port)
	if err != nil {
		f.t.Fatal(err)
	}
	info.FrameworkId, info.Resources = framework.Id, given(f.t, "cpus:0.1;mem:32", "*")
	agent, task, uuid := &mesos.AgentID{Value: new("M-S0")}, &mesos.TaskID{Value: new("web")}, []byte("0123456789abcdef")
	running := &wire.StatusUpdate{FrameworkId: framework.Id, ExecutorId: info.ExecutorId, AgentId: agent, Timestamp: new(1.0), Uuid: uuid,
		Status: &mesos.TaskStatus{TaskId: task, State: mesos.TaskState_TASK_RUNNING.Enum(), Uuid: uuid}}
	of := "slaves/M-S0/frameworks/" + framework.Id.GetValue()
	executor := of + "/executors/" + info.ExecutorId.GetValue()
	run := executor + "/runs/" + takenContainer
	f.text("boot_id", boot)
	f.records("slaves/M-S0/slave.info", &mesos.AgentInfo{Hostname: new("127.0.0.1"), Port: new(int32(number)), Id: agent,
		Resources: given(f.t, "cpus:4;mem:1024;disk:1024;ports:[31000-31100]", "")})
	f.link("slaves/latest", "M-S0")
	f.records(of+"/framework.info", framework)
	f.records(executor+"/executor.info", info)
	f.text(run+"/pids/forked.pid", strconv.Itoa(pid))
	for name, content := range more {
		f.text(run+"/"+name, content)
	}
	requested := info.ExecutorId
	if strings.HasSuffix(info.GetCommand().GetValue(), "mesos-executor") {
		requested = nil // Command tasks have no executor of their own.
	}
	f.records(run+"/tasks/web/task.info", &mesos.Task{Name: new("web"), TaskId: task, FrameworkId: framework.Id, AgentId: agent, ExecutorId: requested,
		State: mesos.TaskState_TASK_STAGING.Enum(), Resources: given(f.t, "cpus:1;mem:64", "*")})
	f.records(run+"/tasks/web/task.updates",
		&wire.StatusUpdateRecord{Type: wire.StatusUpdateRecord_UPDATE.Enum(), Update: running},
		&wire.StatusUpdateRecord{Type: wire.StatusUpdateRecord_ACK.Enum(), Uuid: uuid})
	f.link(executor+"/runs/latest", takenContainer)
}

// freeAddress returns an address on which an agent can listen.
func freeAddress(t *testing.T) string {
	t.Helper()
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	free.Close()
	return free.Addr().String()
}

// startLeftExecutor starts the process of an executor on libmesos whose agent has stopped. The executor connects to target.
func startLeftExecutor(t *testing.T, dir string, target *string) (*oldExecutor, *exec.Cmd) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	program := exec.Command("sleep", "1000")
	program.Dir, program.SysProcAttr = dir, &syscall.SysProcAttr{Setsid: true}
	if err := program.Start(); err != nil {
		t.Fatal(err)
	}
	dial := func(string) (net.Conn, error) { return net.Dial("tcp", *target) }
	return &oldExecutor{
		Scheduler: libprocesstest.NewAt(t, &countingListener{Listener: listener}, dial, *target, "executor(1)"),
		framework: &mesos.FrameworkID{Value: new("M-0001")}, id: &mesos.ExecutorID{Value: new("web")}, agentID: &mesos.AgentID{Value: new("M-S0")},
	}, program
}

// An agent that starts in the work directory of a stopped Mesos agent continues with its ID, its executors and their
// tasks. It contacts an executor on libmesos, which waits for that, and shuts it down like its own executors.
func TestTakeOverFromMesos(t *testing.T) {
	dir := processtest.TempDir(t)
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	address := freeAddress(t)
	target := master.Address() // where the executor connects, until there is an agent
	e, program := startLeftExecutor(t, dir, &target)
	folder := mesosFolder{t, filepath.Join(dir, "work")}
	info := oldFramework()
	info.Id = e.framework
	folder.leave(address, info, &mesos.ExecutorInfo{ExecutorId: e.id, Name: new("Command Executor (Task: web) (Command: sh -c 'sleep 1000')"),
		Command: &mesos.CommandInfo{Value: new("/usr/libexec/mesos/mesos-executor")}}, program.Process.Pid,
		map[string]string{"pids/libprocess.pid": e.PID(), "../../executor_generated_for_command_task": "1"})

	scheduler := libprocesstest.New(t, master.Address(), "scheduler-1")
	subscribeOld(scheduler, info, true)
	scheduler.Hear("FrameworkRegisteredMessage", &v0.FrameworkRegisteredMessage{})

	described := filepath.Join(folder.path, "meta/slaves/M-S0/slave.info")
	before, err := os.ReadFile(described)
	if err != nil {
		t.Fatal(err)
	}
	// An agent with other resources refuses to take over. If it had contacted the executor, the executor would exit
	// with it.
	wrong := startBrittleAgentOf(t, master.Address(), folder.path, address, func(o *AgentOptions) { o.Resources = "cpus:2;mem:512" })
	if err := wrong.Wait(t.Context()); err == nil || !strings.Contains(err.Error(), "incompatible agent info") {
		t.Errorf("an agent with different resources ended with %v", err)
	}
	wrong.Stop()
	if n := e.Listener.(*countingListener).accepted.Load(); n > 0 {
		t.Errorf("the agent that failed to start connected %d times to an executor", n)
	}

	e.agent = startBrittleAgentAt(t, master, folder.path, address)
	target = e.agent.Address()
	e.Link()
	for range 2 { // The first response of an old driver may be lost.
		called := &v0.ReconnectExecutorMessage{}
		if e.Hear("ReconnectExecutorMessage", called); called.AgentId.GetValue() != "M-S0" {
			t.Errorf("agent %v sent the call", called.AgentId)
		}
	}
	e.tell(t, "ReregisterExecutorMessage", &v0.ReregisterExecutorMessage{FrameworkId: e.framework, ExecutorId: e.id})
	e.Hear("ExecutorReregisteredMessage", &v0.ExecutorReregisteredMessage{})
	e.update(t, "web", mesos.TaskState_TASK_FINISHED, "fedcba9876543210")
	e.Hear("StatusUpdateAcknowledgementMessage", &wire.AcknowledgeStatusUpdate{})
	update := awaitOldUpdate(t, scheduler, "web", mesos.TaskState_TASK_FINISHED)
	// The master sends its own update about the task before the agent receives the response to its registration.
	for update.Pid == nil {
		update = awaitOldUpdate(t, scheduler, "web", mesos.TaskState_TASK_FINISHED)
	}
	if update.Update.AgentId.GetValue() != "M-S0" {
		t.Errorf("the task ended on agent %v", update.Update.AgentId)
	}
	if after, err := os.ReadFile(described); err != nil || !bytes.Equal(before, after) {
		t.Errorf("a Mesos agent can't reuse this directory, because its content changed: %q, before %q, %v", after, before, err)
	}
	// The driver continues to send messages for executors to the address of the old agent.
	scheduler.Write("slave(1)@"+address, "mesos.internal.FrameworkToExecutorMessage", e.message("hello"))
	e.hears(t, e.message("hello"))
	scheduler.Tell("mesos.internal.UnregisterFrameworkMessage", &v0.UnregisterFrameworkMessage{FrameworkId: e.framework})
	e.Hear("ShutdownExecutorMessage", &wire.ShutdownExecutor{})
	if err := program.Wait(); err == nil || !strings.Contains(err.Error(), "killed") {
		t.Errorf("the executor ends with %v", err)
	}
}

// countingListener counts the connections that it has accepted.
type countingListener struct {
	net.Listener
	accepted atomic.Int32
}

func (l *countingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.accepted.Add(1)
	}
	return conn, err
}
