package batch

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/internal/demands"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// altered is a queue that gets other entries than it has stored, or mistakes the states of tasks.
type altered struct {
	*queue
	entries func([]*local.Entry) []*local.Entry
	states  map[mesos.TaskState]mesos.TaskState
}

func (a altered) Restored(s *framework.Session, entries []*local.Entry) error {
	if a.entries != nil {
		entries = a.entries(slices.Clone(entries))
	}
	return a.queue.Restored(s, entries)
}

func (a altered) Update(s *framework.Session, status *mesos.TaskStatus) {
	if state, mistaken := a.states[status.GetState()]; mistaken {
		status = &mesos.TaskStatus{TaskId: status.TaskId, State: &state}
	}
	a.queue.Update(s, status)
}

// bug is a deliberate fault of the queue or the master.
type bug struct {
	queue altered
	// reads changes a message after the checks have seen it arrive, and writes changes one before they see it leave.
	reads, writes func(msg actors.Message)
	// victim reports whether the master kills another task of the agent instead of the one that it has chosen.
	victim func(chosen, other *mesos.Task) bool
	// seed is the first one to try, for a bug that few seeds show.
	seed uint64
}

func (b bug) openScene(t *testing.T, options cluster.Options) *scene {
	s := openScene(t, options, func(q *queue) framework.Scheduler { b.queue.queue = q; return b.queue })
	s.promises.planted = b
	return s
}

// plantedTape applies the bug of the promises to the messages of an actor.
type plantedTape struct {
	actors.Tape
	bug *bug
}

func (p plantedTape) Received(from actors.PID, timer actors.Timer, now time.Time, msg actors.Message) {
	if p.Tape.Received(from, timer, now, msg); p.bug.reads != nil {
		p.bug.reads(msg)
	}
}

func (p plantedTape) Sent(to actors.PID, msg actors.Message) {
	if p.bug.writes != nil {
		p.bug.writes(msg)
	}
	m, _ := p.Tape.(*masterTape)
	if kill, is := msg.(*wire.KillTask); is && p.bug.victim != nil && len(m.demands) > 0 {
		chosen := m.tasks[kill.TaskId.GetValue()]
		for _, id := range slices.Sorted(maps.Keys(m.tasks)) {
			if other := m.tasks[id]; other.AgentId.GetValue() == chosen.GetAgentId().GetValue() && p.bug.victim(chosen, other) {
				kill.FrameworkId, kill.TaskId, kill.LaunchedNanos = other.FrameworkId, other.TaskId, nil
				break
			}
		}
	}
	p.Tape.Sent(to, msg)
}

// each applies a change to the messages of one type.
func each[M actors.Message](change func(M)) func(actors.Message) {
	return func(msg actors.Message) {
		if one, is := msg.(M); is {
			change(one)
		}
	}
}

func eachLaunch(change func(*mesos.Offer_Operation_Launch)) func(actors.Message) {
	return each(func(call *schedulerv1.Call) {
		for _, operation := range call.GetAccept().GetOperations() {
			change(operation.Launch)
		}
	})
}

func eachDemand(change func(*demands.Demand)) func(actors.Message) {
	return each(func(call *schedulerv1.Call) {
		if list, found := demands.Decode(call.GetRequest().GetRequests()); found {
			for i := range list {
				change(&list[i])
			}
			call.Request = demands.Encode(list)
		}
	})
}

func withoutEntries(part string) altered {
	return altered{entries: func(entries []*local.Entry) []*local.Entry {
		return slices.DeleteFunc(entries, func(entry *local.Entry) bool { return strings.Contains(entry.Key, part) })
	}}
}

func mistaking(as mesos.TaskState, state mesos.TaskState) altered {
	return altered{states: map[mesos.TaskState]mesos.TaskState{state: as}}
}

// plantedBugs returns a bug for each check, by a part of its message.
func plantedBugs() map[string]bug {
	reports := 0
	return map[string]bug{
		"was lost":              {queue: withoutEntries("batch/")},
		"success was stored":    {queue: withoutEntries("/progress")},
		"a retry":               {queue: mistaking(mesos.TaskState_TASK_FAILED, mesos.TaskState_TASK_KILLING)},
		"may be running":        {queue: mistaking(mesos.TaskState_TASK_GONE, mesos.TaskState_TASK_UNREACHABLE), seed: 5},
		"3 tasks has succeeded": {queue: mistaking(mesos.TaskState_TASK_FINISHED, mesos.TaskState_TASK_KILLING)},
		"has not succeeded":     {queue: mistaking(mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_FINISHED)},
		"but its item is":       {queue: mistaking(mesos.TaskState_TASK_KILLED, mesos.TaskState_TASK_FINISHED)},
		"jobs exist":            {reads: each(func(s *pb.Submit) { s.Key = "same" })},
		"exceeds its cap":       {reads: each(func(s *pb.Submit) { s.Job.Array, _, _ = strings.Cut(s.Job.Array, "%") })},
		"before its dependency": {reads: each(func(s *pb.Submit) { s.Job.After = nil })},
		"a part of the gang":    {writes: eachLaunch(func(launch *mesos.Offer_Operation_Launch) { launch.TaskInfos = launch.TaskInfos[:1] })},
		"the rest of its gang": {writes: eachLaunch(func(launch *mesos.Offer_Operation_Launch) {
			for _, task := range launch.TaskInfos {
				isGang := func(label *mesos.Label) bool { return label.GetKey() == demands.GangLabel }
				task.Labels = &mesos.Labels{Labels: slices.DeleteFunc(task.Labels.GetLabels(), isGang)}
			}
		})},
		"exited by itself": {writes: each(func(call *executorv1.Call) {
			if status := call.GetUpdate().GetStatus(); status.GetState() == mesos.TaskState_TASK_FINISHED && status.ContainerStatus.GetExecutorPid() == 0 {
				status.State = mesos.TaskState_TASK_KILLED.Enum()
			}
		})},
		"more than 30 seconds": {writes: each(func(kill *wire.KillTask) { kill.KillPolicy = nil })},
		"not a batch task": {victim: func(chosen, other *mesos.Task) bool {
			return other.FrameworkId.GetValue() != chosen.FrameworkId.GetValue()
		}},
		"would lose less work": {victim: func(chosen, other *mesos.Task) bool { return other.GetName() == chosen.GetName() && !isInGang(chosen) }},
		"within the guarantee": {victim: func(chosen, other *mesos.Task) bool {
			return roleOf(other) == "lab" && !isInGang(chosen) && !isInGang(other)
		}},
		"without waiting": {reads: eachDemand(func(d *demands.Demand) { d.Patient = false })},
		"has not started": {reads: eachDemand(func(d *demands.Demand) {
			if d.Name == "/whole" {
				d.Tasks = 0
			}
		})},
		"taken the room": {reads: eachDemand(func(d *demands.Demand) { // The master forgets the demand at every second report.
			if d.Name == "/whole" {
				reports++
				d.Tasks = reports % 2
			}
		})},
	}
}

func isInGang(task *mesos.Task) bool { return demands.Label(task.Labels, demands.GangLabel) != "" }

func TestChecksFindPlantedBugs(t *testing.T) {
	hosttest.Slow(t, "simulation")
	for want, planted := range plantedBugs() {
		t.Run(want, func(t *testing.T) {
			for seed := planted.seed; seed < planted.seed+60; seed++ {
				err := simulate(t, seed, planted)
				if t.Logf("seed %d: %.150v", seed, err); strings.Contains(fmt.Sprint(err), want) {
					return
				}
			}
			t.Error("no check has reported it")
		})
	}
}
