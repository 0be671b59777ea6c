package jobs

import (
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/simulation/machine"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// launch contains the scheduler's messages about a task.
type launch struct {
	run  Run // combined data of its processes; there should be only one
	runs []*Run
	// unheard is the time since which masters have not answered questions about the task; zero if they have.
	unheard time.Time
	// machine is the address of the agent, and start is how often it had been started at that time.
	machine string
	start   int
}

// patience is how long this can last until the agent counts as unreachable.
const patience = 2 * time.Minute

// Record implements actors.Recorder. It monitors the scheduler and the processes on all machines.
func (c *Client) Record(life actors.Life) actors.Tape {
	switch life.Kind {
	case chronos.Kind:
		return &schedulerTape{Client: c}
	case machine.Containers:
		c.starts[life.Self.Address]++
		return &machineTape{Client: c, address: life.Self.Address}
	}
	return nil
}

// schedulerTape monitors launches and the updates that the scheduler receives.
type schedulerTape struct {
	actors.Silence
	*Client
}

func (t *schedulerTape) Received(_ actors.PID, _ actors.Timer, now time.Time, msg actors.Message) {
	if real := t.Clock(); !now.Equal(real) {
		t.misled = real
	}
	event, _ := msg.(*schedulerv1.Event)
	if event.GetType() == schedulerv1.Event_SUBSCRIBED {
		for _, l := range t.launches { // any order: each is independent
			if l.unheard.IsZero() {
				l.unheard = t.Clock()
			}
		}
	}
	status := event.GetUpdate().GetStatus()
	launched := t.launches[status.GetTaskId().GetValue()]
	if launched == nil {
		return
	}
	launched.giveUp(t.Clock())
	launched.unheard = time.Time{}
	removed := status.GetReason() == mesos.TaskStatus_REASON_AGENT_REMOVED // An operator has marked the machine as gone.
	// Only an agent that was restarted can have lost the result.
	lost := status.GetReason() == mesos.TaskStatus_REASON_EXECUTOR_TERMINATED && t.starts[launched.machine] > launched.start
	switch state := status.GetState(); {
	case removed, state == mesos.TaskState_TASK_UNREACHABLE, state == mesos.TaskState_TASK_UNKNOWN, state == mesos.TaskState_TASK_GONE_BY_OPERATOR:
		launched.outOfReach(t.Clock())
	case state == mesos.TaskState_TASK_KILLED, lost:
		for _, r := range launched.runs {
			r.Killed = true
		}
	}
}

// giveUp marks a run as unreachable if there has been no information about it for too long.
func (l *launch) giveUp(now time.Time) {
	if !l.unheard.IsZero() && now.Sub(l.unheard) >= patience {
		l.outOfReach(l.unheard.Add(patience))
	}
}

func (l *launch) outOfReach(now time.Time) {
	if !l.run.OutOfReach.IsZero() {
		return
	}
	l.run.OutOfReach = now
	for _, r := range l.runs {
		r.OutOfReach = now
	}
}

func (t *schedulerTape) Sent(_ actors.PID, msg actors.Message) {
	if stored, ok := msg.(*local.StoreEntries); ok {
		t.noteOver(stored)
	}
	call, _ := msg.(*schedulerv1.Call)
	for _, operation := range call.GetAccept().GetOperations() {
		for _, task := range operation.GetLaunch().GetTaskInfos() {
			run := Run{Job: strings.TrimPrefix(task.GetName(), pb.TaskPrefix), Launched: t.Clock(), Misled: t.misled}
			for _, variable := range task.GetCommand().GetEnvironment().GetVariables() {
				if due, err := strconv.ParseInt(variable.GetValue(), 10, 64); err == nil && variable.GetName() == "CHRONOS_JOB_RUN_TIME" {
					run.Due = time.UnixMilli(due).UTC()
				}
			}
			for _, l := range t.launches { // any order: each is independent
				if l.run.Job == run.Job {
					l.giveUp(run.Launched)
				}
			}
			t.launches[task.GetTaskId().GetValue()] = &launch{run: run}
		}
	}
}

// noteOver looks for jobs without remaining runs, whose targets can stay unmet.
func (t *schedulerTape) noteOver(stored *local.StoreEntries) {
	for _, entry := range stored.Put {
		record := &pb.JobRecord{}
		if job := t.history.Jobs[strings.TrimPrefix(entry.Key, "chronos/job/")]; job != nil && codec.UnmarshalWire(entry.Value, record) == nil {
			// After a failed run, Chronos doesn't retry the next one. Nothing replaces that if it is the last one.
			failedTwice := record.GetJob().GetErrorsSinceLastSuccess() >= 2 && len(record.Runs)+len(record.Wishes) == 0
			job.Over = record.Left == 0 && (failedTwice || !t.misled.IsZero())
		}
	}
}

// machineTape monitors starting and ending processes.
type machineTape struct {
	actors.Silence
	*Client
	address string
}

func (t *machineTape) Received(_ actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	if order, ok := msg.(*local.LaunchContainer); ok && t.launches[order.GetTaskId().GetValue()] != nil {
		t.containers[order.GetContainerId().GetValue()] = &process{launch: t.launches[order.GetTaskId().GetValue()]}
	}
}

func (t *machineTape) Sent(_ actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.ContainerLaunched:
		if p := t.containers[msg.GetContainerId().GetValue()]; p != nil {
			run := p.launch.run
			run.Began = t.Clock()
			p.run = &run
			p.launch.runs = append(p.launch.runs, p.run)
			p.launch.machine, p.launch.start = t.address, t.starts[t.address]
			t.history.Runs = append(t.history.Runs, p.run)
		}
	case *local.ContainerTerminated:
		if p := t.containers[msg.GetContainerId().GetValue()]; p != nil && p.run != nil && msg.GetWaitStatus() >= 0 {
			p.run.Ended, p.run.Completed = t.Clock(), msg.GetWaitStatus() == 0
		}
	}
}

// process is a process of a task.
type process struct {
	launch *launch
	run    *Run // nil before it starts
}
