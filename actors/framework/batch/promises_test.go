package batch

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/journal"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// promises checks the guarantees in the package documentation by the messages of the queue and the master.
type promises struct {
	planted bug
	// trueTime is independent of the faults that set the clocks of nodes.
	trueTime func() time.Time
	err      error
	answer   actors.Message // the latest one
	// acknowledged contains the names of jobs, by ID.
	acknowledged map[uint32]string
	// Tasks are identified by their IDs, and items by the part before the first dot.
	launched          map[string]*mesos.TaskInfo
	active, succeeded map[string]bool
	failures          map[string]uint32
	// killed contains the tasks that anybody has asked to kill.
	killed              map[string]bool
	services, preempted int
	// unreachable contains the time since which the queue has known a task as unreachable.
	unreachable map[string]time.Time
	// finished contains the tasks that have exited with status 0, and items such as 7_3 whose tasks all have.
	finished map[string]bool
	// submitted contains the jobs of the simulation, by name.
	submitted map[string]*pb.Job
	// agents contains the ID at each address, and replaced the earlier ones.
	agents   map[string]*mesos.AgentID
	replaced []*mesos.AgentID
}

func newPromises() *promises {
	return &promises{
		unreachable:  map[string]time.Time{},
		acknowledged: map[uint32]string{}, launched: map[string]*mesos.TaskInfo{}, active: map[string]bool{}, succeeded: map[string]bool{},
		failures: map[string]uint32{}, killed: map[string]bool{}, agents: map[string]*mesos.AgentID{},
		finished: map[string]bool{}, submitted: map[string]*pb.Job{},
	}
}

func (p *promises) Err() error             { return p.err }
func (p *promises) Finish(time.Time) error { return p.err }

func (p *promises) require(holds bool, format string, args ...any) {
	if !holds && p.err == nil {
		p.err = fmt.Errorf(format, args...)
	}
}

func (p *promises) Record(life actors.Life) actors.Tape {
	switch life.Kind {
	case Kind:
		return plantedTape{&queueTape{promises: p, storing: map[uint64][]string{}, gangs: map[string]int{}, running: map[uint32]map[int]bool{}, notified: map[string]bool{}}, &p.planted}
	case "command-executor":
		return plantedTape{newExecutorTape(p, life.Config.(*local.ExecutorConfig)), &p.planted}
	case "master":
		return plantedTape{newMasterTape(p), &p.planted}
	}
	return nil
}

func itemOf(task string) string { return strings.Split(task, ".")[0] }

type queueTape struct {
	actors.Silence
	*promises
	storing map[uint64][]string     // succeeded items, by change
	gangs   map[string]int          // tasks that are missing in this turn, by item
	running map[uint32]map[int]bool // indexes that this life has stored as running, by job
	// notified contains the tasks whose TASK_FINISHED this life has received.
	notified map[string]bool
	// withoutMaster means that no leader is known, so the SDK ignores all events.
	withoutMaster bool
}

func (q *queueTape) Received(_ actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.EntriesStored:
		for _, item := range q.storing[msg.Correlation] {
			q.succeeded[item] = msg.Error == ""
		}
	case *local.MasterDetected:
		q.withoutMaster = msg.Pid == ""
	case *schedulerv1.Event:
		status := msg.GetUpdate().GetStatus()
		id, state := status.GetTaskId().GetValue(), status.GetState()
		q.finished[id] = q.finished[id] || state == mesos.TaskState_TASK_FINISHED
		q.notified[id] = q.notified[id] || state == mesos.TaskState_TASK_FINISHED && !q.withoutMaster && (q.active[id] || !q.unreachable[id].IsZero())
		if state != mesos.TaskState_TASK_UNREACHABLE && !q.hasExpired(id) {
			delete(q.unreachable, id)
		} else if q.unreachable[id].IsZero() {
			q.unreachable[id] = q.trueTime()
		}
		if state.IsTerminal() || state == mesos.TaskState_TASK_UNKNOWN {
			delete(q.active, id)
		}
		if state == mesos.TaskState_TASK_FAILED || state == mesos.TaskState_TASK_ERROR || q.killed[id] && q.launched[id].GetMaxCompletionTime() != nil {
			q.failures[itemOf(id)]++
		}
	}
}

func (q *queueTape) Sent(_ actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *pb.Refused, *pb.JobsFound:
		q.answer = msg
	case *pb.Status:
		q.require(cmp.Or(q.acknowledged[msg.Id], msg.Job.Name) == msg.Job.Name, "job %d was lost", msg.Id)
		q.answer, q.acknowledged[msg.Id] = msg, msg.Job.Name
	case *local.StoreEntries:
		for _, entry := range msg.Put {
			var id, index int
			if _, err := fmt.Sscanf(entry.Key, jobPrefix+"%d/progress/%d", &id, &index); err != nil {
				continue
			}
			item, name := &pb.Item{}, fmt.Sprintf("batch-%d-%d", id, index)
			q.require(journal.Read(entry, item) == nil && item.Failures <= q.failures[name], "an interruption has cost %s a retry: %v", name, item)
			if q.storeItem(uint32(id), item); item.State == pb.State_SUCCEEDED {
				q.storing[msg.Correlation] = append(q.storing[msg.Correlation], name)
			}
		}
		for id, running := range q.running {
			array, _ := pb.ParseArray(q.submitted[q.acknowledged[id]].GetArray())
			q.require(array.Cap == 0 || len(running) <= int(array.Cap), "job %d exceeds its cap", id)
		}
	case *schedulerv1.Call:
		q.killed[msg.GetKill().GetTaskId().GetValue()] = true
		for _, operation := range msg.GetAccept().GetOperations() {
			for _, task := range operation.GetLaunch().GetTaskInfos() {
				q.launch(task)
			}
		}
	}
}

func (q *queueTape) storeItem(id uint32, item *pb.Item) {
	if item.State == pb.State_SUCCEEDED { // A job runs even if the response to its submission was lost.
		q.finished[fmt.Sprint(id, "_", item.Index)] = true
	}
	spec := q.submitted[q.acknowledged[id]]
	if spec == nil {
		return
	}
	if q.running[id] == nil {
		q.running[id] = map[int]bool{}
	}
	delete(q.running[id], int(item.Index))
	q.requireSuccess(id, item)
	switch item.State {
	case pb.State_SUCCEEDED:
		for rank := range item.Tasks {
			task := pb.TaskID(pb.AttemptID(id, item), rank)
			q.require(q.finished[task], "an item of %d tasks has succeeded without %s", len(item.Tasks), task)
		}
	case pb.State_RUNNING:
		q.running[id][int(item.Index)] = true
		for _, d := range spec.After {
			array, _ := pb.ParseArray(q.submitted[q.acknowledged[d.Job]].GetArray())
			for position := range array.Len() {
				q.require(q.acknowledged[d.Job] == "" || q.finished[fmt.Sprint(d.Job, "_", array.At(position))], "job %d runs before its dependency", id)
			}
		}
	}
}

// requireSuccess checks that an attempt doesn't end otherwise if this queue was notified that all its tasks have finished.
func (q *queueTape) requireSuccess(id uint32, item *pb.Item) {
	allFinished := len(item.Tasks) > 0 && item.State != pb.State_RUNNING
	for rank := range item.Tasks {
		allFinished = allFinished && q.notified[pb.TaskID(pb.AttemptID(id, item), rank)]
	}
	q.require(!allFinished || item.State == pb.State_SUCCEEDED, "all tasks of job %d have finished, but its item is %v", id, item)
}

// executorTape checks that a process which has exited with status 0 in the absence of its agent is reported as finished.
type executorTape struct {
	actors.Silence
	*promises
	// exited contains the IDs of such tasks, whatever their status.
	exited map[string]bool
}

func newExecutorTape(p *promises, config *local.ExecutorConfig) *executorTape {
	e := &executorTape{promises: p, exited: map[string]bool{}}
	for _, task := range config.GetTasks() {
		e.exited[task.GetTask().GetTaskId().GetValue()] = task.GetLastStatus().GetState() == mesos.TaskState_TASK_RUNNING &&
			len(config.Containers) == 1 && config.Containers[0].Pid == 0
	}
	return e
}

func (e *executorTape) Sent(_ actors.PID, msg actors.Message) {
	call, _ := msg.(*executorv1.Call)
	if status := call.GetUpdate().GetStatus(); e.exited[status.GetTaskId().GetValue()] && strings.HasSuffix(status.GetMessage(), "exited with status 0") {
		e.require(status.GetState() == mesos.TaskState_TASK_FINISHED, "a task has exited by itself, but is reported as %v", status)
	}
}

// hasExpired reports whether a task has been unreachable for so long that its host has stopped it.
func (q *queueTape) hasExpired(id string) bool {
	since, found := q.unreachable[id]
	return found && q.trueTime().Sub(since) >= framework.HostTaskTimeout
}

func (q *queueTape) launch(task *mesos.TaskInfo) {
	id := task.GetTaskId().GetValue()
	item := itemOf(id)
	q.require(!q.succeeded[item], "%s was launched after its success was stored", id)
	if q.gangs[item] == 0 {
		for other := range q.active {
			q.require(task.Container != nil || !strings.HasPrefix(other, item+".") || q.hasExpired(other), "%s was launched while %s may be running", id, other)
		}
		size := ordered.First(task.Command.Environment.Variables, func(v *mesos.Environment_Variable) bool { return v.GetName() == "WORLD_SIZE" })
		q.gangs[item], _ = strconv.Atoi(size.GetValue())
	}
	q.gangs[item]--
	q.launched[id], q.active[id] = task, true
}

func (q *queueTape) TurnEnded(panicked string) {
	q.require(panicked == "", "the queue has panicked: %s", panicked)
	for item, missing := range q.gangs {
		q.require(missing == 0, "only a part of the gang %s was launched", item)
	}
	clear(q.gangs)
}
