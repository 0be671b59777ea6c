package batch

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/journal"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

var (
	seeds     = flag.Uint64("seeds", 4, "number of clusters that TestPromises simulates")
	firstSeed = flag.Uint64("first_seed", 0, "seed of the first one")
)

// promises checks the guarantees in the package documentation by the messages of the queue and the master.
type promises struct {
	err    error
	answer actors.Message // the latest one
	// acknowledged contains the names of jobs, by ID.
	acknowledged map[uint32]string
	// Tasks are identified by their IDs, and items by the part before the first dot.
	launched          map[string]*mesos.TaskInfo
	active, succeeded map[string]bool
	failures          map[string]uint32
	// killed contains the tasks that anybody has asked to kill.
	killed              map[string]bool
	services, preempted int
	// agents contains the ID at each address, and replaced the earlier ones.
	agents   map[string]*mesos.AgentID
	replaced []*mesos.AgentID
}

func newPromises() *promises {
	return &promises{
		acknowledged: map[uint32]string{}, launched: map[string]*mesos.TaskInfo{}, active: map[string]bool{}, succeeded: map[string]bool{},
		failures: map[string]uint32{}, killed: map[string]bool{}, agents: map[string]*mesos.AgentID{},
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
		return &queueTape{promises: p, storing: map[uint64][]string{}, gangs: map[string]int{}}
	case "master":
		return &masterTape{promises: p}
	}
	return nil
}

func itemOf(task string) string { return strings.Split(task, ".")[0] }

type queueTape struct {
	actors.Silence
	*promises
	storing map[uint64][]string // succeeded items, by change
	gangs   map[string]int      // tasks that are missing in this turn, by item
}

func (q *queueTape) Received(_ actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.EntriesStored:
		for _, item := range q.storing[msg.Correlation] {
			q.succeeded[item] = msg.Error == ""
		}
	case *schedulerv1.Event:
		status := msg.GetUpdate().GetStatus()
		id, state := status.GetTaskId().GetValue(), status.GetState()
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
			q.require(journal.Read(entry, item) == nil && item.Failures <= q.failures[name], "an interruption has cost %s a retry", name)
			if item.State == pb.State_SUCCEEDED {
				q.storing[msg.Correlation] = append(q.storing[msg.Correlation], name)
			}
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

func (q *queueTape) launch(task *mesos.TaskInfo) {
	id := task.GetTaskId().GetValue()
	item := itemOf(id)
	q.require(!q.succeeded[item], "%s was launched after its success was stored", id)
	if q.gangs[item] == 0 {
		for other := range q.active {
			q.require(task.Container != nil || !strings.HasPrefix(other, item+"."), "%s was launched while %s may be running", id, other)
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

type masterTape struct {
	actors.Silence
	*promises
	demanded bool // The turn handles a REQUEST.
}

func (m *masterTape) Received(_ actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	call, _ := msg.(*schedulerv1.Call)
	m.demanded = call.GetRequest() != nil
}

func (m *masterTape) Sent(to actors.PID, msg actors.Message) {
	if registered, is := msg.(*wire.AgentRegistered); is {
		if former := m.agents[to.Address]; former != nil && former.GetValue() != registered.AgentId.GetValue() {
			m.replaced = append(m.replaced, former)
		}
		m.agents[to.Address] = registered.AgentId
	}
	if run, is := msg.(*wire.RunTask); is && run.Framework.GetName() != pb.Service {
		m.services++
	}
	if kill, is := msg.(*wire.KillTask); is && m.demanded {
		id := kill.TaskId.GetValue()
		grace := cmp.Or(kill.KillPolicy, m.launched[id].GetKillPolicy()).GetGracePeriod().GetNanoseconds()
		m.require(m.launched[id] != nil && grace <= int64(30*time.Second), "%s isn't a batch task, or got more than 30 seconds", id)
		m.preempted++
	}
}

// simulate submits jobs repeatedly, whether or not they were answered, and scales an app while all kinds of faults occur. In the
// end, each job must exist once and have succeeded.
func simulate(t *testing.T, seed uint64, wrap func(*queue) framework.Scheduler) error {
	options := cluster.Options{Seed: seed, Masters: 3, Agents: 4, Storm: 20 * time.Minute, Calm: 45 * time.Minute, Faults: cluster.AllFaults, Pause: 20 * time.Second}
	s := openScene(t, options, wrap)
	apps, dice := s.addMarathon(), s.World.Dice("batch")
	var jobs []*pb.Job
	for n := range 12 {
		job := &pb.Job{Name: fmt.Sprint(n), Group: []string{"/", "/lab", "/web"}[dice.Intn(3)], Cpus: float64(2 + dice.Intn(7)), Retries: maxRetries, GraceSeconds: 60}
		if job.Array = "1-8%6"; n%3 == 0 {
			job.Array, job.Tasks = "1-2", 3
		} else if n%3 == 1 {
			job.Image = "busybox"
		}
		jobs = append(jobs, withCommand(fmt.Sprint("sleep ", 10+dice.Intn(120)), job))
	}
	for step := range 240 {
		s.World.After(time.Duration(step)*10*time.Second, func() {
			job := jobs[step%len(jobs)]
			if s.send(&pb.Submit{Job: job, Key: job.Name}); step%8 == 0 {
				s.deploy(apps, fmt.Sprint(`"id": "/app", "cpus": 3, "instances": `, dice.Intn(4)))
			}
		})
	}
	// An agent that has lost its identity never returns. Items on its file system wait until an operator confirms that.
	s.World.After(options.Storm+20*time.Minute, func() {
		for _, id := range s.promises.replaced {
			call := &masterv1.Call{Type: masterv1.Call_MARK_AGENT_GONE.Enum(), MarkAgentGone: &masterv1.Call_MarkAgentGone{AgentId: id}}
			s.World.Send(s.Leader().PID("master"), &local.HandleOperatorCall{Call: call})
		}
	})
	if err := s.Cluster.Run(t.Context(), nil); err != nil {
		return err
	}
	found := s.ask(&pb.FindJobs{WithItems: true}).(*pb.JobsFound).Jobs
	s.promises.require(len(found) == len(jobs), "%d jobs exist, want %d", len(found), len(jobs))
	for _, status := range found {
		status.Items = slices.DeleteFunc(status.Items, func(item *pb.Item) bool { return item.State == pb.State_SUCCEEDED })
		s.promises.require(status.State == pb.State_SUCCEEDED, "a job has not succeeded: %v", status)
	}
	return s.promises.err
}

func TestPromises(t *testing.T) {
	hosttest.Long(t)
	all := []uint64{35, 1001, 1080} // These have failed before.
	for n := range *seeds {
		all = append(all, *firstSeed+n)
	}
	for _, seed := range all {
		if err := simulate(t, seed, unchanged); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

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

func TestChecksFindPlantedBugs(t *testing.T) {
	hosttest.Long(t)
	without := func(part string) func([]*local.Entry) []*local.Entry {
		return func(entries []*local.Entry) []*local.Entry {
			return slices.DeleteFunc(entries, func(entry *local.Entry) bool { return strings.Contains(entry.Key, part) })
		}
	}
	for want, bug := range map[string]altered{
		"was lost":           {entries: without("batch/")},
		"success was stored": {entries: without("/progress")},
		"a retry":            {states: map[mesos.TaskState]mesos.TaskState{mesos.TaskState_TASK_KILLING: mesos.TaskState_TASK_FAILED}},
		"may be running":     {states: map[mesos.TaskState]mesos.TaskState{mesos.TaskState_TASK_UNREACHABLE: mesos.TaskState_TASK_GONE}},
	} {
		found := false
		for seed := uint64(0); seed < 30 && !found; seed++ {
			found = strings.Contains(fmt.Sprint(simulate(t, seed, func(q *queue) framework.Scheduler { bug.queue = q; return bug })), want)
		}
		if !found {
			t.Errorf("no check has reported %q", want)
		}
	}
}
