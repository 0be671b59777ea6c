package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	"github.com/troupe-project/troupe/actors/simulation/internal/volumedisk"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// The checks of Members, in addition to that of setChecker:
//
//	writer    the volume of a member has at most one writer
//	data      a member gets only its own rows, and another volume only on request
//	founding  a volume that was added after a member had been healthy never gets the state new
//	restore   only a filled volume gets the state restored; after its first start, no member is launched on the volumes from before
//	hosts     Marathon never lists two members with their volumes on one host
//	stops     Marathon kills a member only with a grant of the master, on request, or after it was lost
//	recovery  after the faults, all members are healthy, and have the latest definition

type memberChecks struct {
	tasks map[string]*memberTaskState // by ID
	// lastVolume contains the persistence ID of the volume on which each member has last started. replaced contains the members that may
	// get another volume.
	lastVolume map[int32]string
	replaced   map[int32]bool
	// founded means that Marathon has listed a healthy member. isLate records for each listed generation whether it was added after
	// that.
	founded bool
	isLate  map[string]bool
	// filled maps each volume that a restore of the set has filled to the volumes that it replaces. When a member first starts on the
	// filled volume, outdated maps the replaced volumes to the number of tasks that were launched until then.
	filled   map[string][]string
	outdated map[string]int
	// disrupting means that a request that may kill members has no response yet.
	disrupting bool
}

// memberTaskState describes a task that Marathon has launched.
type memberTaskState struct {
	index         int // the number of earlier tasks
	number        int32
	state, update string // its variables
	started       bool
	mayBeKilled   bool
}

func newMemberWorkload(c *engine.Cluster) engine.Scenario {
	return &memberWorkload{cluster: c, memberChecks: memberChecks{
		tasks: map[string]*memberTaskState{}, lastVolume: map[int32]string{}, replaced: map[int32]bool{}, isLate: map[string]bool{},
		filled: map[string][]string{}, outdated: map[string]int{},
	}}
}

// disrupt allows Marathon to kill the present members because of a request. It returns the request.
func (w *memberWorkload) disrupt(request actors.Message) actors.Message {
	w.disrupting = true
	for _, task := range w.tasks { // any order: each is independent
		task.mayBeKilled = true
	}
	return request
}

// look checks Marathon's lists.
func (w *memberWorkload) look() {
	w.disrupting = false
	hosts, ready := map[string]string{}, map[int32]string{}
	for _, v := range w.volumes {
		if generation := fmt.Sprint(v.Name, "#", v.Generation); !w.founded {
			w.isLate[generation] = false
		} else if _, isKnown := w.isLate[generation]; !isKnown {
			w.isLate[generation] = true
		}
		if v.Member == nil || v.State != "ready" {
			continue
		}
		if other := hosts[v.Host]; other != "" {
			w.cluster.Fail("hosts", "%s and %s are both on %s", other, v.Name, v.Host)
		}
		hosts[v.Host], ready[v.GetMember()] = v.Name, v.AgentId
	}
	w.founded = w.founded || slices.ContainsFunc(w.app.GetTasks(), func(task *pb.Task) bool {
		return isHealthy(task) && ready[task.GetMember()] == task.GetSlaveId() && !w.replaced[task.GetMember()]
	})
}

func isHealthy(task *pb.Task) bool {
	return task.GetState() == "TASK_RUNNING" && len(task.HealthCheckResults) > 0 && task.HealthCheckResults[0].GetAlive()
}

// watch checks the writers once a second. Each new member appends its number to its volume.
func (w *memberWorkload) watch() {
	for _, h := range w.cluster.Agents {
		disk, writers := h.Machine.Disk(), map[string]string{}
		for _, user := range disk.Users() {
			if !strings.HasPrefix(nameOf(user.Volume), memberApp) {
				continue
			}
			if other := writers[user.Volume]; other != "" {
				w.cluster.Fail("writer", "%s and %s both write to %s on %s", other, user.Task, user.Volume, h.Hostname)
			}
			writers[user.Volume] = user.Task
			if task, v := w.tasks[user.Task], disk.Volumes()[user.Volume]; task != nil && !task.started {
				w.checkStart(task, user, v.Rows)
				task.started, v.Rows = true, append(v.Rows, int(task.number))
				disk.Volumes()[user.Volume] = v
			}
		}
	}
	w.cluster.World.After(time.Second, w.watch)
}

func (w *memberWorkload) checkStart(task *memberTaskState, user volumedisk.User, rows []int) {
	generation, _, _ := strings.Cut(user.Volume[strings.IndexByte(user.Volume, '#')+1:], "#")
	switch last := w.lastVolume[task.number]; {
	case slices.ContainsFunc(rows, func(writer int) bool { return writer != int(task.number) }):
		w.cluster.Fail("data", "member %d starts on %s, which has the rows of another member", task.number, user.Volume)
	case last != "" && last != user.Volume && !w.replaced[task.number]:
		w.cluster.Fail("data", "member %d starts on %s instead of %s", task.number, user.Volume, last)
	case task.state == "new" && w.isLate[nameOf(user.Volume)+"#"+generation]:
		w.cluster.Fail("founding", "member %d may found a second database on %s", task.number, user.Volume)
	case task.state == "restored" && w.filled[user.Volume] == nil:
		w.cluster.Fail("restore", "member %d starts as restored on %s, which no restore has filled", task.number, user.Volume)
	case w.outdated[user.Volume] > 0 && task.index >= w.outdated[user.Volume]:
		w.cluster.Fail("restore", "member %d starts on %s, which is from before the restore of its set", task.number, user.Volume)
	}
	for _, former := range w.filled[user.Volume] {
		w.outdated[former] = cmp.Or(w.outdated[former], len(w.tasks))
	}
	w.lastVolume[task.number] = user.Volume
}

// Check checks that the members have recovered.
func (w *memberWorkload) Check(func(time.Duration) error) error {
	app, running := w.app.GetApp(), slices.Collect(w.cluster.Tasks)
	numbers := map[int32]bool{}
	for _, task := range w.app.GetTasks() {
		if isHealthy(task) && slices.Contains(running, task.GetId()) && w.tasks[task.GetId()].update == app.Env[updateVariable].GetStringValue() {
			numbers[task.GetMember()] = true
		}
	}
	running = slices.DeleteFunc(running, func(id string) bool { return w.tasks[id] == nil })
	if app == nil || len(numbers) != int(app.GetMembers()) || len(running) != len(numbers) || len(w.app.Deployments) > 0 {
		return w.cluster.Violation("recovery", "%d of %d members are healthy and updated after the faults, and %d run; the tasks are %v, and the volumes %v",
			len(numbers), app.GetMembers(), len(running), w.app.GetTasks(), w.volumes)
	}
	return nil
}

// Record implements actors.Recorder.
func (w *memberWorkload) Record(life actors.Life) actors.Tape {
	if life.Kind != marathon.Kind {
		return nil
	}
	return launchTape{memberWorkload: w}
}

// launchTape follows Marathon's launches and kills.
type launchTape struct {
	actors.Silence
	*memberWorkload
}

// Received implements actors.Tape.
func (t launchTape) Received(_ actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	allow := func(id string) {
		if task := t.tasks[id]; task != nil {
			task.mayBeKilled = true
		}
	}
	switch msg := msg.(type) {
	case *wire.StopsDecided:
		for _, decision := range msg.Decisions {
			if decision.Granted {
				allow(decision.TaskId)
			}
		}
	case *schedulerv1.Event:
		if status := msg.GetUpdate().GetStatus(); status.GetState().IsTerminal() || status.GetState() == mesos.TaskState_TASK_UNKNOWN {
			allow(status.GetTaskId().GetValue())
		}
	}
}

// Sent implements actors.Tape.
func (t launchTape) Sent(_ actors.PID, msg actors.Message) {
	call, _ := msg.(*schedulerv1.Call)
	if id := call.GetKill().GetTaskId().GetValue(); t.tasks[id] != nil && !t.tasks[id].mayBeKilled {
		t.cluster.Fail("stops", "Marathon kills member %d, the task %s, without a grant", t.tasks[id].number, id)
	}
	for _, operation := range call.GetAccept().GetOperations() {
		for _, info := range operation.GetLaunch().GetTaskInfos() {
			values := variablesOf(info)
			if values["MARATHON_APP_ID"] != memberApp {
				continue
			}
			number, _ := strconv.Atoi(values["TROUPE_MEMBER"])
			t.tasks[info.TaskId.GetValue()] = &memberTaskState{
				index: len(t.tasks), number: int32(number), state: values["TROUPE_MEMBER_STATE"], update: values[updateVariable], mayBeKilled: t.disrupting,
			}
		}
	}
}
