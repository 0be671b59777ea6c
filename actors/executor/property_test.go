package executor

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
)

// This test launches groups, lets containers start, fail and end, kills tasks, lets checks fail and advances the clock,
// in random order. Each task must go through the states described in doc.go, groups must end together, and the executor
// must end when it is idle.
func TestRandomOrderOfStates(t *testing.T) {
	hosttest.Long(t)
	for seed := range 300 {
		for _, kind := range []actors.Kind{Command, Default} {
			t.Run(fmt.Sprintf("%s/%d", kind, seed), func(t *testing.T) {
				h := newHost(t, kind, actors.NewDice(fmt.Sprint(kind, seed)), seed%10 == 0)
				for range 60 {
					h.step()
				}
				h.finish()
			})
		}
	}
}

// host simulates a machine with random processes.
type host struct {
	t        *testing.T
	kind     actors.Kind
	dice     *actors.Dice
	rt       *actortest.Runtime
	launched int

	// Requested containers, and those with a running process, in order.
	ordered, alive []*mesos.ContainerID
	probes         []uint64
	// Unacknowledged updates, and all states of each task.
	updates []*mesos.TaskStatus
	states  map[string][]mesos.TaskState
	groups  [][]string
}

// newHost creates an executor. With images, it is saved to an image and restored after every turn.
func newHost(t *testing.T, kind actors.Kind, dice *actors.Dice, images bool) *host {
	config := &local.ExecutorConfig{}
	if err := prototext.Unmarshal([]byte(usual), config); err != nil {
		t.Fatal(err)
	}
	h := &host{t: t, kind: kind, dice: dice, rt: actortest.New(self, newExecutor(kind, config)), states: map[string][]mesos.TaskState{}}
	if images {
		h.rt.ThroughImages(func() actors.Actor { return newExecutor(kind, config) })
	}
	h.take(h.rt.Start())
	if kind == Default {
		h.take(h.rt.Receive(containers, &local.ContainerLaunched{ContainerId: config.GetContainerId()}))
		h.ordered = nil
	}
	h.tell(&executorv1.Event{Type: executorv1.Event_SUBSCRIBED.Enum(), Subscribed: &executorv1.Event_Subscribed{
		FrameworkInfo: &mesos.FrameworkInfo{Capabilities: []*mesos.FrameworkInfo_Capability{
			{Type: mesos.FrameworkInfo_Capability_TASK_KILLING_STATE.Enum()}}}}})
	return h
}

func (h *host) tell(event *executorv1.Event) { h.take(h.rt.Receive(agent, event)) }

// step performs a random action.
func (h *host) step() {
	switch h.dice.Intn(9) {
	case 0:
		h.launch()
	case 1, 2:
		h.start(h.dice.Intn(8) == 0)
	case 3:
		if len(h.alive) > 0 && h.dice.Intn(3) == 0 {
			h.end(h.dice.Intn(len(h.alive)), int32(h.dice.Intn(2))<<8)
		}
	case 4:
		if h.launched > 0 && h.dice.Intn(3) == 0 {
			h.kill(fmt.Sprintf("t%d", 1+h.dice.Intn(h.launched)))
		}
	case 5, 6:
		h.probe()
	case 7:
		h.take(h.rt.Advance(time.Duration(h.dice.Intn(5000)) * time.Millisecond))
	case 8:
		h.acknowledge()
	}
}

func (h *host) launch() {
	if h.rt.Stopped() || h.kind == Command && h.launched > 0 {
		return
	}
	var infos []*mesos.TaskInfo
	var ids []string
	for range 1 + h.dice.Intn(3) {
		h.launched++
		ids = append(ids, fmt.Sprintf("t%d", h.launched))
		infos = append(infos, h.task(ids[len(ids)-1]))
		if h.kind == Command {
			break
		}
	}
	h.groups = append(h.groups, ids)
	if h.kind == Command {
		h.tell(&executorv1.Event{Type: executorv1.Event_LAUNCH.Enum(), Launch: &executorv1.Event_Launch{Task: infos[0]}})
		return
	}
	h.tell(&executorv1.Event{Type: executorv1.Event_LAUNCH_GROUP.Enum(),
		LaunchGroup: &executorv1.Event_LaunchGroup{TaskGroup: &mesos.TaskGroupInfo{Tasks: infos}}})
}

// task returns a random task, with or without checks and a time limit.
func (h *host) task(id string) *mesos.TaskInfo {
	info := &mesos.TaskInfo{TaskId: &mesos.TaskID{Value: &id}}
	if h.dice.Intn(2) == 0 {
		info.Check = &mesos.CheckInfo{Type: mesos.CheckInfo_TCP.Enum(), DelaySeconds: proto.Float64(0)}
	}
	if h.dice.Intn(2) == 0 {
		info.HealthCheck = &mesos.HealthCheck{Type: mesos.HealthCheck_TCP.Enum(), GracePeriodSeconds: proto.Float64(1), ConsecutiveFailures: proto.Uint32(2)}
	}
	if h.dice.Intn(4) == 0 {
		info.MaxCompletionTime = &mesos.DurationInfo{Nanoseconds: proto.Int64(int64(20 * time.Second))}
	}
	return info
}

func (h *host) start(fails bool) {
	if len(h.ordered) == 0 {
		return
	}
	id := h.ordered[0]
	h.ordered = h.ordered[1:]
	if fails {
		h.take(h.rt.Receive(containers, &local.ContainerLaunchFailed{ContainerId: id, Message: "no"}))
		return
	}
	h.alive = append(h.alive, id)
	h.take(h.rt.Receive(containers, &local.ContainerLaunched{ContainerId: id, Pid: 1}))
}

func (h *host) end(i int, status int32) {
	id := h.alive[i]
	h.alive = append(h.alive[:i:i], h.alive[i+1:]...)
	h.take(h.rt.Receive(containers, &local.ContainerTerminated{ContainerId: id, WaitStatus: status}))
}

func (h *host) kill(task string) {
	h.tell(&executorv1.Event{Type: executorv1.Event_KILL.Enum(), Kill: &executorv1.Event_Kill{
		TaskId: &mesos.TaskID{Value: &task}}})
}

func (h *host) probe() {
	if len(h.probes) > 0 {
		probe := h.probes[0]
		h.probes = h.probes[1:]
		h.take(h.rt.Receive(checks, &local.CheckCompleted{Correlation: probe, TcpConnected: h.dice.Intn(2) == 0}))
	}
}

func (h *host) acknowledge() {
	if len(h.updates) > 0 {
		status := h.updates[0]
		h.updates = h.updates[1:]
		h.tell(&executorv1.Event{Type: executorv1.Event_ACKNOWLEDGED.Enum(),
			Acknowledged: &executorv1.Event_Acknowledged{TaskId: status.GetTaskId(), Uuid: status.GetUuid()}})
	}
}

// take handles the effects of the executor. A process may ignore SIGTERM; a container without a process is destroyed by
// it.
func (h *host) take(effects actortest.Effects) {
	for _, call := range actortest.SentOf[*executorv1.Call](effects) {
		if status := call.GetUpdate().GetStatus(); status != nil {
			h.updates = append(h.updates, status)
			h.record(status.GetTaskId().GetValue(), status.GetState())
		}
	}
	for _, order := range actortest.SentOf[*local.LaunchContainer](effects) {
		h.ordered = append(h.ordered, order.GetContainerId())
	}
	for _, order := range actortest.SentOf[*local.RunCheck](effects) {
		h.probes = append(h.probes, order.GetCorrelation())
	}
	for _, order := range actortest.SentOf[*local.KillContainer](effects) {
		h.signal(order)
	}
}

func (h *host) signal(order *local.KillContainer) {
	for i, id := range h.ordered {
		if proto.Equal(id, order.GetContainerId()) {
			h.ordered = append(h.ordered[:i:i], h.ordered[i+1:]...)
			h.take(h.rt.Receive(containers, &local.ContainerLaunchFailed{ContainerId: id, Message: "destroyed"}))
			return
		}
	}
	for i, id := range h.alive {
		if proto.Equal(id, order.GetContainerId()) && (order.GetSignal() == sigkill || h.dice.Intn(2) == 0) {
			h.end(i, order.GetSignal())
			return
		}
	}
}

// record checks the order of states.
func (h *host) record(task string, state mesos.TaskState) {
	states := h.states[task]
	last := mesos.TaskState_TASK_STAGING
	if len(states) > 0 {
		last = states[len(states)-1]
	}
	rank := map[mesos.TaskState]int{
		mesos.TaskState_TASK_STAGING: 0, mesos.TaskState_TASK_STARTING: 1, mesos.TaskState_TASK_RUNNING: 2,
		mesos.TaskState_TASK_KILLING: 3, mesos.TaskState_TASK_FINISHED: 4, mesos.TaskState_TASK_FAILED: 4, mesos.TaskState_TASK_KILLED: 4,
	}
	again := state == last && state == mesos.TaskState_TASK_RUNNING
	if rank[state] <= rank[last] && !again || len(states) == 0 && state != mesos.TaskState_TASK_STARTING {
		h.t.Fatalf("task %s changed from %v to %v", task, last, state)
	}
	h.states[task] = append(states, state)
}

// finish kills the remaining tasks and checks the result.
func (h *host) finish() {
	h.take(h.rt.Advance(0)) // Tasks that exceeded max_completion_time are killed by a separate timer.
	for _, group := range h.groups {
		h.judgeLiving(group)
	}
	for i := range h.launched {
		h.kill(fmt.Sprintf("t%d", i+1))
	}
	for len(h.ordered) > 0 {
		h.start(false)
	}
	h.take(h.rt.Advance(10 * time.Second))
	for len(h.updates) > 0 {
		h.acknowledge()
	}
	if h.launched > 0 && !h.rt.Stopped() {
		h.t.Errorf("the executor has not ended; states %v, alive %v", h.states, h.alive)
	}
	for _, group := range h.groups {
		h.judge(group)
	}
}

// judgeLiving checks that no task of a group continues after another one has failed or was killed.
func (h *host) judgeLiving(group []string) {
	dying, living := false, false
	for _, task := range group {
		switch state := h.states[task][len(h.states[task])-1]; state {
		case mesos.TaskState_TASK_FAILED, mesos.TaskState_TASK_KILLED:
			dying = true
		case mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING:
			living = true
		}
	}
	if dying && living {
		h.t.Errorf("a task still runs after another one of its group failed or was killed: %v of %v", h.states, group)
	}
}

// judge checks an ended group: all tasks have ended, and either all or none were reported as RUNNING.
func (h *host) judge(group []string) {
	ran := 0
	for _, task := range group {
		states := h.states[task]
		if states[len(states)-1] == mesos.TaskState_TASK_RUNNING {
			h.t.Errorf("task %s never ended: %v", task, states)
		}
		if len(states) > 1 && states[1] == mesos.TaskState_TASK_RUNNING {
			ran++
		}
	}
	if ran != 0 && ran != len(group) {
		h.t.Errorf("%d of %d tasks of a group were reported as running", ran, len(group))
	}
}
