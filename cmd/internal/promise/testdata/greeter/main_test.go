package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// asGreeter makes the test binary run as the program under test.
const asGreeter = "TEST_AS_GREETER"

func TestMain(m *testing.M) {
	if os.Getenv(asGreeter) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

func TestGreeting(t *testing.T) {
	cluster, err := node.StartCluster(t.Context(), node.MasterOptions{}, []node.AgentOptions{node.DefaultAgent(processtest.TempDir(t))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Stop)
	program := exec.CommandContext(t.Context(), os.Args[0], "-master="+cluster.Master.Address())
	program.Env = append(os.Environ(), asGreeter+"=1")
	output, err := program.CombinedOutput()
	if err != nil || string(output) != "greeted\n" {
		t.Errorf("%q, %v", output, err)
	}
}

// The greeter makes the same decisions when its recording is replayed.
func TestReplay(t *testing.T) {
	cluster, err := node.StartCluster(t.Context(), node.MasterOptions{}, []node.AgentOptions{node.DefaultAgent(processtest.TempDir(t))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Stop)
	recording := t.TempDir()
	options := driver.Options{
		Info: &mesos.FrameworkInfo{Name: new("greeter")}, Wire: cluster.Master.Address(), Recording: driver.Recording{Dir: recording},
	}
	if _, err := driver.Run(t.Context(), options, &greeter{}); err != nil {
		t.Fatal(err)
	}
	replaytest.Check(t, recording, framework.Spec(func() framework.Scheduler { return &greeter{} }))
}

func TestFailedGreeting(t *testing.T) {
	config := &local.FrameworkConfig{
		Info: &mesos.FrameworkInfo{User: new("root"), Name: new("greeter")}, ReportPid: "report@10.0.0.9:0", MasterPid: "master@10.0.0.1:5050",
	}
	rt := actortest.New(actors.PID{Name: "framework", Address: "10.0.0.9:0"}, framework.New(config, &greeter{}))
	rt.Start()
	master := actors.PID{Name: "master", Address: "10.0.0.1:5050"}
	rt.Receive(master, &schedulerv1.Event{
		Type:       schedulerv1.Event_SUBSCRIBED.Enum(),
		Subscribed: &schedulerv1.Event_Subscribed{FrameworkId: &mesos.FrameworkID{Value: new("F")}},
	})
	effects := rt.Receive(master, &schedulerv1.Event{
		Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{Status: &mesos.TaskStatus{
			TaskId: &mesos.TaskID{Value: new("hello")}, State: mesos.TaskState_TASK_FAILED.Enum(), Message: new("no echo"),
		}},
	})
	last := actortest.SentOf[*local.FrameworkFinished](effects)
	if len(last) != 1 || !last[0].Failed || !strings.Contains(last[0].Message, "no echo") {
		t.Errorf("the greeter ends with %v", last)
	}
}
