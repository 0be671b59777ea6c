package loadgen

import (
	"errors"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cmd/node"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Tasks finish on a complete agent, whatever their command and their executor are.
func TestCompleteAgent(t *testing.T) {
	leader, err := node.StartMaster(t.Context(), node.MasterOptions{Log: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	defer leader.Stop()
	if _, err := (Fleet{Master: leader.Address(), Agents: 1, Complete: true, TaskDuration: new(time.Duration(0))}).Join(t.Context()); err != nil {
		t.Fatal(err)
	}
	const needs = "cpus:0.1;mem:32"
	custom := framework.Command("custom", "", needs)
	custom.Command, custom.Executor = nil, &mesos.ExecutorInfo{
		ExecutorId: &mesos.ExecutorID{Value: new("mine")}, Command: &mesos.CommandInfo{Value: new("./executor")}, Resources: framework.MustParse(needs).Protos(),
	}
	scheduler := &finisher{tasks: []*mesos.TaskInfo{framework.Command("command", "./unknown", needs), custom}}
	if err := (Framework{Name: "test", Master: leader.Address()}).Run(t.Context(), scheduler); err != nil {
		t.Error(err)
	}
}

// finisher launches its tasks, and finishes with them.
type finisher struct {
	tasks    []*mesos.TaskInfo
	launched bool
	finished int
}

func (f *finisher) Offers(s *framework.Session, offers []*mesos.Offer) {
	if !f.launched {
		f.launched = true
		s.Launch(offers[0], f.tasks...)
	}
}

func (f *finisher) Update(s *framework.Session, status *mesos.TaskStatus) {
	if status.GetState() == mesos.TaskState_TASK_FINISHED {
		if f.finished++; f.finished == len(f.tasks) {
			s.Finish("", nil)
		}
	} else if status.GetState().IsTerminal() {
		s.Finish("", errors.New(status.String()))
	}
}
