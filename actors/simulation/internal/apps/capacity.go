package apps

import (
	"math"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/framework/marathon/stored"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// promises compares the tasks that Marathon kills with its stored state, which contains their states and the strategies
// of their apps. Instances can be lost because of faults, but Marathon must not kill more than the strategy allows.
type promises struct {
	apps      map[string]*pb.AppRecord
	instances map[string]*pb.InstanceRecord // by instance ID
	killed    map[string]bool               // by instance ID
	// former contains the records that the current turn has replaced. Its kills may precede the change.
	former []*pb.AppRecord
	state  *stored.State
}

// Record implements actors.Recorder.
func (c *Client) Record(life actors.Life) actors.Tape {
	if _, isMaster := life.Config.(*local.MasterConfig); isMaster {
		return c.problems.record(life)
	}
	if life.Self.Name != SchedulerName || life.Kind != marathon.Kind {
		return nil
	}
	return &tape{Client: c, running: map[string]bool{}}
}

// restore loads the state stored by the previous life, whose last changes may be missing.
func (p *promises) restore(entries []*local.Entry) {
	*p = promises{map[string]*pb.AppRecord{}, map[string]*pb.InstanceRecord{}, map[string]bool{}, nil, stored.NewState(nil)}
	for _, id := range p.learn(&local.StoreEntries{Put: entries}) {
		p.killed[id] = true
	}
}

// tape monitors the scheduler.
type tape struct {
	actors.Silence
	*Client
	asked bool     // a client has requested to kill certain instances
	ended []string // instances killed in this turn
	// preempting is the time of a turn in which Marathon searches for victims; empty in other turns.
	preempting string
	now        time.Time       // of this turn
	running    map[string]bool // tasks of routedID whose last status is TASK_RUNNING
	polling    polling
}

func (t *tape) Received(_ actors.PID, _ actors.Timer, now time.Time, msg actors.Message) {
	_, t.asked = msg.(*pb.KillTasks)
	t.ended, t.preempting, t.promises.former = t.ended[:0], "", nil
	t.now = now
	switch msg := msg.(type) {
	case *pb.FetchRoutes:
		t.polling.received(now)
	case *pb.PreemptionDue:
		t.preempting = now.UTC().Format("2006-01-02T15:04:05.000Z")
	case *local.EntriesFetched:
		t.promises.restore(msg.GetEntries())
	case *schedulerv1.Event:
		t.releases.updated(msg.GetUpdate().GetStatus())
		if status := msg.GetUpdate().GetStatus(); appOf(status.GetTaskId().GetValue()) == routedID {
			t.running[status.GetTaskId().GetValue()] = status.GetState() == mesos.TaskState_TASK_RUNNING
		}
		if status := msg.GetUpdate().GetStatus(); status.GetState() == mesos.TaskState_TASK_GONE && !t.runs(status.GetTaskId().GetValue()) {
			t.SaidGone(status.GetTaskId().GetValue())
		}
	}
}

func (t *tape) Sent(_ actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *schedulerv1.Call:
		for _, operation := range msg.GetAccept().GetOperations() {
			t.checkVolumes(operation)
			for _, task := range operation.GetLaunch().GetTaskInfos() {
				t.launched(task)
			}
		}
		task := msg.GetKill().GetTaskId().GetValue()
		if id := instanceOf(task); id != "" && t.promises.has(id, task) {
			t.checkWithdrawn(t.promises.instances[id].GetTask())
			t.end(id)
		}
	case *local.StoreEntries:
		for _, id := range t.promises.learn(msg) {
			t.end(id)
		}
	}
}

// end records that an instance must end. The master only receives a kill request while one is connected.
func (t *tape) end(id string) {
	if !t.promises.killed[id] {
		t.promises.killed[id] = true
		t.ended = append(t.ended, id)
	}
}

// instanceOf returns the instance that a task belongs to.
func instanceOf(task string) string {
	path, rest, ours := strings.Cut(task, ".instance-")
	if !ours {
		return ""
	}
	id, _, _ := strings.Cut(rest, ".")
	return path + ".instance-" + id
}

// has reports whether a task belongs to an instance now. An earlier task of an app's instance can reappear, and is killed.
func (p *promises) has(instance, task string) bool {
	current := p.instances[instance].GetTask().GetId()
	return !strings.Contains(current, "._app.") || current == task
}

// learn returns the instances that are being killed.
func (p *promises) learn(change *local.StoreEntries) (ending []string) {
	for _, key := range p.state.Apply(change) {
		if record := (&pb.AppRecord{}); strings.HasPrefix(key, "marathon/app") && p.state.Read(key, record) == nil && record.Id != nil {
			p.former, p.apps[record.GetId()] = append(p.former, p.apps[record.GetId()]), record
		}
	}
	for _, entry := range change.Put {
		if strings.HasPrefix(entry.Key, "marathon/instance/") {
			record := &pb.InstanceRecord{}
			if codec.UnmarshalWire(entry.Value, record) == nil {
				id := instanceOf(record.GetTask().GetId() + ".")
				if before := p.instances[id]; before.GetTask().GetId() != record.GetTask().GetId() {
					delete(p.killed, id) // An instance with volumes has a new task.
				}
				if p.instances[id] = record; record.GetKilling() {
					ending = append(ending, id)
				}
			}
		}
	}
	for _, key := range change.Delete {
		if id, ours := strings.CutPrefix(key, "marathon/instance/"); ours {
			delete(p.instances, instanceOf(id+"."))
			delete(p.killed, instanceOf(id+"."))
		}
	}
	return ending
}

// TurnEnded counts the remaining instances of the affected apps.
func (t *tape) TurnEnded(string) {
	if t.preempting != "" {
		t.checkVictims(t.preempting)
		return
	}
	for _, id := range t.ended {
		record := t.promises.instances[id]
		app := t.promises.apps[record.GetTask().GetAppId()]
		if t.asked || !serves(record) || app.GetDeleted() {
			continue
		}
		promised := promisedBy(app)
		for _, former := range t.promises.former {
			if former.GetId() == app.GetId() {
				promised = min(promised, promisedBy(former))
			}
		}
		if left := t.promises.left(app.GetId()); left < promised {
			checker := "capacity"
			if record.Leaving != nil {
				checker = "moves"
			}
			t.fail(checker, "killing %s leaves %d instances of %s, but %d are guaranteed", id, left, app.GetId(), promised)
		}
	}
}

// serves reports whether an instance was ready before it was killed. Canaries are additional.
func serves(of *pb.InstanceRecord) bool {
	for _, check := range of.GetHealth() { // any order: this checks whether one exists
		if !check.GetAlive() {
			return false
		}
	}
	return of.GetTask().GetState() == mesos.TaskState_TASK_RUNNING.String() && len(of.GetHealth()) == int(of.GetHealthChecks()) &&
		(of.Readiness == nil || of.Readiness.GetReady()) && !of.GetInactive() && !of.GetCanary()
}

func (p *promises) left(app string) int {
	n := 0
	for id, record := range p.instances { // any order: they are counted
		if record.GetTask().GetAppId() == app && serves(record) && !p.killed[id] {
			n++
		}
	}
	return n
}

// promisedBy returns the minimum number of instances for the app's current configuration.
func promisedBy(app *pb.AppRecord) int {
	for _, definition := range app.Versions {
		if definition.GetVersion() != app.GetRunning() {
			continue
		}
		if definition.GetEveryAgent() {
			return 0 // An update stops an instance first.
		}
		wanted, strategy := float64(definition.GetInstances()), definition.GetUpgradeStrategy()
		least := int(math.Ceil(wanted * strategy.GetMinimumHealthCapacity()))
		most := int(wanted * (1 + strategy.GetMaximumOverCapacity()))
		if len(definition.GetContainer().GetVolumes()) > 0 && least >= most {
			least = most - 1 // The next task needs the volumes of the previous one.
		}
		return least
	}
	return 0
}
