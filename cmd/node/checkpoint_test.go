package node_test

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/actors/simulation/machine"
	"github.com/troupe-project/troupe/isolation/checkpoint"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// A simulated agent stores its checkpoint on a simulated disk. If this disk accepted more or less than the real one,
// simulations would prove nothing: both must return the same responses to the same requests, and the same data after a
// restart.
func TestSimulatedDiskMatchesRealDisk(t *testing.T) {
	hosttest.Long(t)
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			dice := actors.NewDice(fmt.Sprint("checkpoints ", seed))
			workDir := ramFolder(t)
			actual, simulated := &realDisk{t: t, workDir: workDir}, &simulatedDisk{machine: machine.New(workDir, nil)}
			for range 3 {
				actual.boot()
				simulated.boot()
				compareAnswers(t, &local.LoadCheckpoint{}, actual, simulated)
				for range 40 {
					compareAnswers(t, drawStore(dice, workDir), actual, simulated)
				}
			}
		})
	}
}

// ramFolder returns a directory on which syncs cost nothing.
func ramFolder(t *testing.T) string {
	folder, err := os.MkdirTemp("/dev/shm", "checkpoint")
	if err != nil {
		return processtest.TempDir(t)
	}
	t.Cleanup(func() { os.RemoveAll(folder) })
	return folder
}

func compareAnswers(t *testing.T, msg actors.Message, actual *realDisk, simulated *simulatedDisk) {
	t.Helper()
	want, got := normalized(actual.ask(msg)), normalized(simulated.ask(msg))
	if !proto.Equal(want, got) {
		t.Fatalf("%s\nreal disk       %s\nsimulated disk  %s",
			codec.Describe(msg), codec.Describe(want), codec.Describe(got))
	}
}

// normalized returns the response without times and texts that can't be the same.
func normalized(answer actors.Message) actors.Message {
	answer = proto.Clone(answer)
	set := func(nanos *int64) { *nanos = min(*nanos, 1) }
	switch answer := answer.(type) {
	case *local.CheckpointStored:
		if answer.Error != "" {
			answer.Error = "failed"
		}
	case *local.PathRemoved:
		if answer.Error != "" {
			answer.Error = "failed"
		}
	case *local.CheckpointLoaded:
		set(&answer.SinceNanos)
		for _, framework := range answer.Frameworks {
			for _, executor := range framework.Executors {
				set(&executor.CompletedNanos)
			}
		}
	}
	return answer
}

// realDisk is isolation/checkpoint behind an adapter.
type realDisk struct {
	t       *testing.T
	workDir string
	store   *checkpoint.Store
	adapter actors.Adapter
	answers chan actors.Message
}

func (d *realDisk) boot() {
	d.t.Helper()
	if d.store != nil {
		d.store.Close()
	}
	store, err := checkpoint.Open(d.workDir, zerolog.Nop())
	if err != nil {
		d.t.Fatal(err)
	}
	d.store, d.adapter, d.answers = store, checkpoint.NewAdapter(store), make(chan actors.Message, 1)
}

func (d *realDisk) ask(msg actors.Message) actors.Message {
	d.t.Helper()
	d.adapter.Receive(d, actors.PID{Name: "agent(1)"}, msg)
	select {
	case answer := <-d.answers:
		return answer
	case <-time.After(hosttest.Patience):
		d.t.Fatalf("no response to %s", codec.Describe(msg))
		return nil
	}
}

func (d *realDisk) Self() actors.PID                      { return actors.PID{Name: "checkpoint"} }
func (d *realDisk) Send(_ actors.PID, msg actors.Message) { d.answers <- msg }
func (d *realDisk) Watch(actors.PID)                      {}
func (d *realDisk) Close()                                {}
func (d *realDisk) Open(string, actors.Adapter) (actors.Messenger, error) {
	return nil, actors.ErrNameTaken
}
func (d *realDisk) Ask(context.Context, actors.PID, actors.Message) (actors.Message, error) {
	return nil, actors.ErrNoSuchActor
}

// simulatedDisk is the disk of the simulation.
type simulatedDisk struct {
	machine *machine.Machine
	actor   *actortest.Runtime
}

func (d *simulatedDisk) boot() {
	d.actor = actortest.New(actors.PID{Name: "checkpoint", Address: "10.0.0.2:5051"}, d.machine.Kinds()[machine.Checkpoint].New(nil))
	d.actor.Start()
}

func (d *simulatedDisk) ask(msg actors.Message) actors.Message {
	agent := actors.PID{Name: "agent(1)", Address: "10.0.0.2:5051"}
	effects := append(d.actor.Receive(agent, msg), d.actor.Advance(time.Second)...)
	return effects.SentTo(agent)[0]
}

// drawStore returns a random request about a few agents, frameworks, executors, runs and tasks. Some requests have an
// ID that is not a valid file name, or lack a required field.
func drawStore(dice *actors.Dice, workDir string) actors.Message {
	id := func(kind string) *string {
		if dice.Intn(60) == 0 {
			return new([]string{"", "..", "a/b"}[dice.Intn(3)])
		}
		return new(fmt.Sprint(kind, dice.Intn(2)))
	}
	agent, framework := &mesos.AgentID{Value: id("A")}, &mesos.FrameworkID{Value: id("F")}
	executor, container, task := &mesos.ExecutorID{Value: id("E")}, &mesos.ContainerID{Value: id("C")}, &mesos.TaskID{Value: id("T")}
	name := new(fmt.Sprint("name", dice.Intn(3)))
	if dice.Intn(40) == 0 {
		name = nil
	}
	switch dice.Intn(11) {
	case 0:
		return &local.StoreAgent{Agent: &mesos.AgentInfo{Id: agent, Hostname: name}}
	case 1, 2:
		return &local.StoreFramework{AgentId: agent, Framework: &mesos.FrameworkInfo{Id: framework, Name: name, User: new("u")}}
	case 3:
		info := &mesos.ExecutorInfo{ExecutorId: executor, Name: name, FrameworkId: &mesos.FrameworkID{Value: id("F")}}
		return &local.StoreExecutor{AgentId: agent, FrameworkId: framework, Executor: info, ContainerId: container,
			Durable: dice.Intn(4) > 0, CommandExecutor: dice.Intn(2) == 0}
	case 4:
		store := &local.StoreTask{AgentId: agent, ExecutorId: executor, ContainerId: container, Task: &mesos.Task{
			Name: name, TaskId: task, FrameworkId: framework, AgentId: agent, State: mesos.TaskState_TASK_STAGING.Enum()}}
		if dice.Intn(2) == 0 {
			store.Launch = &local.TaskLaunch{Group: []*mesos.TaskID{task}}
		}
		return store
	case 5, 6:
		return &local.StoreUpdate{AgentId: agent, FrameworkId: framework, ExecutorId: executor, ContainerId: container, TaskId: task,
			Record: &wire.StatusUpdateRecord{Type: wire.StatusUpdateRecord_ACK.Enum(), Uuid: []byte{byte(dice.Intn(256))}}}
	case 7:
		return &local.StoreSentinel{AgentId: agent, FrameworkId: framework, ExecutorId: executor, ContainerId: container}
	case 8:
		store := &local.StoreDrainConfig{AgentId: agent}
		if dice.Intn(2) == 0 {
			store.DrainConfig = &mesos.DrainConfig{MarkGone: new(dice.Intn(2) == 0)}
		}
		return store
	case 9:
		list, _ := resources.ParseList(fmt.Sprintf("cpus:%d;mem:1024", 1+dice.Intn(8)), "*")
		return &local.StoreResources{Resources: list}
	default:
		return &local.RemovePath{Path: drawPath(dice, workDir)}
	}
}

// drawPath returns the path of a random agent, framework, executor or run, in the sandboxes or in the checkpoint, and
// rarely another path.
func drawPath(dice *actors.Dice, workDir string) string {
	if dice.Intn(10) == 0 {
		return []string{"/elsewhere", workDir, workDir + "/meta", workDir + "/../up", "relative"}[dice.Intn(5)]
	}
	path := workDir
	if dice.Intn(2) == 0 {
		path += "/meta"
	}
	folders := []string{"slaves/A", "frameworks/F", "executors/E", "runs/C"}
	for _, folder := range folders[:1+dice.Intn(len(folders))] {
		path += fmt.Sprintf("/%s%d", folder, dice.Intn(2))
	}
	return path
}
