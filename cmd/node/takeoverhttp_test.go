package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/libprocess/libprocesstest"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/mesos/v0"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/wire"
)

// If asExecutor is set in the environment, the test binary is an HTTP executor that exits with executorStatus.
const (
	asExecutor     = "NODE_TEST_EXECUTOR"
	executorStatus = 3
)

func init() {
	if os.Getenv(asExecutor) == "" {
		return
	}
	if err := driver.RunExecutor(context.Background(), driver.ExecutorOptions{Work: driver.Shell}, nil); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(executorStatus)
}

// mesosAgent simulates a Mesos agent that sends a task to its only executor.
type mesosAgent struct {
	t         *testing.T
	subscribe []*executorv1.Event
	updates   chan *mesos.TaskStatus
}

func (a *mesosAgent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	call := &executorv1.Call{}
	if err == nil {
		err = proto.Unmarshal(body, call)
	}
	if err != nil || r.URL.Path != "/slave(1)/api/v1/executor" {
		a.t.Errorf("%s: %v", r.URL, err)
	}
	if call.GetType() != executorv1.Call_SUBSCRIBE {
		w.WriteHeader(http.StatusAccepted)
		if status := call.GetUpdate().GetStatus(); status != nil {
			a.updates <- status
		}
		return
	}
	for _, event := range a.subscribe {
		record, err := proto.Marshal(event)
		if err != nil {
			a.t.Error(err)
		}
		w.Write(codec.AppendRecord(nil, record))
	}
	w.(http.Flusher).Flush()
	<-r.Context().Done()
}

// An HTTP executor finds the agent that replaces its own only at the same address, because it knows no other. Agents
// that can't take it over don't affect it. Its exit status is reported, although it is not a child process of the
// agent.
func TestTakeOverExecutorOverHTTP(t *testing.T) {
	dir := processtest.TempDir(t)
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	framework := oldFramework()
	framework.Id = &mesos.FrameworkID{Value: new("M-0001")}
	agentID, executor := &mesos.AgentID{Value: new("M-S0")}, &mesos.ExecutorInfo{
		ExecutorId: &mesos.ExecutorID{Value: new("greeter")}, FrameworkId: framework.Id, Command: &mesos.CommandInfo{Value: new("./greeter")},
	}
	end := filepath.Join(dir, "end")
	if err := syscall.Mkfifo(end, 0o600); err != nil {
		t.Fatal(err)
	}
	former := &mesosAgent{t: t, updates: make(chan *mesos.TaskStatus, 10), subscribe: []*executorv1.Event{
		{Type: executorv1.Event_SUBSCRIBED.Enum(), Subscribed: &executorv1.Event_Subscribed{
			ExecutorInfo: executor, FrameworkInfo: framework, AgentInfo: &mesos.AgentInfo{Hostname: new("127.0.0.1"), Id: agentID},
		}},
		{Type: executorv1.Event_LAUNCH.Enum(), Launch: &executorv1.Event_Launch{Task: &mesos.TaskInfo{
			Name: new("web"), TaskId: &mesos.TaskID{Value: new("web")}, AgentId: agentID, Data: []byte("cat " + end),
		}}},
	}}
	server := &http.Server{Handler: former}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })

	// This simulates the program with which a Mesos agent runs containers.
	runtime := filepath.Join(dir, "containers", takenContainer)
	if err := os.MkdirAll(runtime, 0o755); err != nil {
		t.Fatal(err)
	}
	launcher := exec.Command("/bin/sh", "-c", `"$0"; echo $(($? << 8)) > "$MESOS_CONTAINERIZER_RUNTIME_DIRECTORY/status"`, os.Args[0])
	launcher.Dir, launcher.SysProcAttr = dir, &syscall.SysProcAttr{Setsid: true}
	launcher.Env = append(os.Environ(), asExecutor+"=1", "MESOS_CONTAINERIZER_RUNTIME_DIRECTORY="+runtime, "MESOS_AGENT_ENDPOINT="+address+"/slave(1)",
		"MESOS_FRAMEWORK_ID=M-0001", "MESOS_EXECUTOR_ID=greeter", "MESOS_CHECKPOINT=1", "MESOS_RECOVERY_TIMEOUT=15mins", "MESOS_SUBSCRIPTION_BACKOFF_MAX=10ms")
	if err := launcher.Start(); err != nil {
		t.Fatal(err)
	}
	for (<-former.updates).GetState() != mesos.TaskState_TASK_RUNNING {
	}
	folder := mesosFolder{t, filepath.Join(dir, "work")}
	folder.leave(address, framework, executor, launcher.Process.Pid, map[string]string{"http.marker": ""})
	if _, err := StartAgent(t.Context(), brittleAgent(t, master.Address(), folder.path, address)); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("starting an agent while the former one runs returned %v", err)
	}
	server.Close()

	scheduler := libprocesstest.New(t, master.Address(), "scheduler-1")
	subscribeOld(scheduler, framework, true)
	scheduler.Hear("FrameworkRegisteredMessage", &v0.FrameworkRegisteredMessage{})

	if _, err := StartAgent(t.Context(), brittleAgent(t, master.Address(), folder.path, "127.0.0.1:0")); err == nil || !strings.Contains(err.Error(), "--port=") {
		t.Errorf("starting the agent at an address unknown to the executor returned %v", err)
	}
	other := startBrittleAgentOf(t, master.Address(), folder.path, address, func(o *AgentOptions) { o.Resources = "cpus:1;mem:1024;disk:1024;ports:[31000-31100]" })
	if err := other.Wait(t.Context()); err == nil || !strings.Contains(err.Error(), "failed to perform recovery") {
		t.Errorf("starting the agent with different resources returned %v", err)
	}
	other.Stop()
	startBrittleAgentOf(t, master.Address(), folder.path, address, func(o *AgentOptions) {
		o.Agent.ExecutorReregistrationTimeoutNanos = new(int64(patience))
	})
	offers, exited := &v0.ResourceOffersMessage{}, &wire.ExecutorExited{}
	// hear returns the next status of a task, or nil after an offer or the exit of an executor.
	hear := func() *mesos.TaskStatus {
		t.Helper()
		for {
			switch m := scheduler.Next(); m.Name {
			case "mesos.internal.StatusUpdateMessage":
				update := &wire.ForwardStatusUpdate{}
				if err := proto.Unmarshal(m.Body, update); err != nil {
					t.Fatal(err)
				}
				if len(update.Update.Uuid) > 0 {
					acknowledgeOld(scheduler, update)
				}
				return update.Update.Status
			case "mesos.internal.ResourceOffersMessage":
				if err := proto.Unmarshal(m.Body, offers); err != nil {
					t.Fatal(err)
				}
				return nil
			case "mesos.internal.ExitedExecutorMessage":
				if err := proto.Unmarshal(m.Body, exited); err != nil {
					t.Fatal(err)
				}
				return nil
			}
		}
	}
	finishes := func(task string) {
		t.Helper()
		for {
			status := hear()
			if status.GetTaskId().GetValue() == task && status.GetState() == mesos.TaskState_TASK_FINISHED {
				return
			}
			if status.GetState().IsTerminal() {
				t.Fatalf("%v while %s should finish", status, task)
			}
		}
	}
	// If the executor's info differed from the master's, the master would reject the task.
	more := oldTask("more", &mesos.Offer{AgentId: agentID}, "")
	more.Command, more.Executor, more.Data = nil, proto.CloneOf(executor), []byte("true")
	more.Executor.Resources = given(t, "cpus:0.1;mem:32", "")
	for launched := false; !launched; { // If an agent registers again, its offers are rescinded.
		for len(offers.Offers) == 0 {
			hear()
		}
		accept(scheduler, framework.Id, offers.Offers[0], &mesos.Offer_Operation{
			Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{more}},
		})
		offers.Offers = nil
		status := hear()
		for status.GetTaskId().GetValue() != "more" {
			status = hear()
		}
		launched = status.GetReason() != mesos.TaskStatus_REASON_INVALID_OFFERS
	}
	finishes("more")
	if err := os.WriteFile(end, nil, 0); err != nil {
		t.Fatal(err)
	}
	finishes("web")
	for exited.Status == nil {
		hear()
	}
	if exited.GetStatus() != executorStatus<<8 {
		t.Errorf("the executor has ended with %v", exited)
	}
	if err := launcher.Wait(); err != nil {
		t.Error(err)
	}
}
