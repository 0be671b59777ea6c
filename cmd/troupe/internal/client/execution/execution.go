// Package execution contains the scheduler with which `troupe execute` and `troupe local` run their tasks.
package execution

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/text"
)

// Execution is the scheduler of `troupe execute`. It runs each task on the first suitable offer, or a group on the
// first offer that is sufficient for all of its tasks. It prints the same messages as mesos-execute, and finishes when
// all tasks have ended.
type Execution struct {
	Out       io.Writer
	Role      string
	Tasks     []*mesos.TaskInfo
	Group     bool
	Networks  []string
	KillAfter time.Duration
	// Quiet disables the messages. Watch receives every update with the task's offer.
	Quiet bool
	Watch func(s *framework.Session, offer *mesos.Offer, status *mesos.TaskStatus)
	// Waiting is notified of the progress; it can be nil.
	Waiting *Waiting
	// UsesToken means that the credential is a token. The masters share these, so a denial can't be due to the settings of one.
	UsesToken bool
	// Started is called when all tasks are running or have ended; it can be nil.
	Started func()

	demands      framework.Demands
	unsuitable   map[string]bool // by agent ID; see noteSuitability
	volumes      framework.VolumeLocator
	LaunchOffers map[string]*mesos.Offer // on which the tasks were launched
	timed        map[string]bool         // tasks with a kill timer; "" for a group
	killed       map[string]bool         // tasks that were killed because of that timer
	ran          map[string]bool         // tasks that are running or have ended
	ended        int
	failed       error
	// Decisive is the last status of the first failed task or, if none failed, of the last task to end.
	Decisive *mesos.TaskStatus
}

// GroupExecutorID is the executor of a task group, which needs its own resources.
const GroupExecutorID = "default-executor"

var groupExecutorResources = sync.OnceValue(func() resources.Resources { return framework.MustParse("cpus:0.1;mem:32;disk:32") })

func (e *Execution) say(format string, args ...any) {
	if !e.Quiet {
		fmt.Fprintf(e.Out, format+"\n", args...)
	}
}

func (e *Execution) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) {
	e.Waiting.subscription("", false)
	if e.Waiting != nil {
		e.Waiting.framework.Store(s.FrameworkID().Value)
	}
	e.say("Subscribed with ID %s", s.FrameworkID().GetValue())
	if names := namedVolumes(e.Tasks); names != nil && len(e.LaunchOffers) < len(e.Tasks) {
		e.volumes.Locate(s, names...)
	}
	e.watchDemand(s)
}

// namedVolumes returns the volumes that tasks mount by name.
func namedVolumes(tasks []*mesos.TaskInfo) (names []string) {
	for _, task := range tasks {
		for _, volume := range task.GetContainer().GetVolumes() {
			if source := volume.GetSource().GetDockerVolume(); source.GetDriver() == "troupe.volume" && !slices.Contains(names, source.GetName()) {
				names = append(names, source.GetName())
			}
		}
	}
	return names
}

// Refused ends a job that the master rejected, for example because it is too large or the user has no permission, since
// it would never start.
func (e *Execution) Refused(s *framework.Session, call schedulerv1.Call_Type, reason string) {
	switch call {
	case schedulerv1.Call_SUBSCRIBE:
		e.Waiting.subscription(reason, s.Denied())
		if s.Denied() && len(e.LaunchOffers) == 0 { // Launched tasks must outlive a master with wrong settings.
			s.Finish("", fmt.Errorf("master rejected the subscription: %s", reason))
		} else if s.Denied() && e.UsesToken {
			s.Finish("", fmt.Errorf("%s any more: %s", NotAuthorized, reason))
		}
	case schedulerv1.Call_ACCEPT:
		s.Finish("", fmt.Errorf("master rejected the job: %s", reason))
	}
}

func (e *Execution) Offers(s *framework.Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		if len(e.LaunchOffers) == len(e.Tasks) || !e.suits(offer) || !e.launch(s, offer) {
			s.Decline(offer)
			e.noteSuitability(offer)
			if len(e.LaunchOffers) == len(e.Tasks) {
				s.Suppress()
			}
			continue
		}
		if len(e.LaunchOffers) == len(e.Tasks) {
			e.Waiting.end()
		}
	}
}

// suits reports whether the agent of an offer has the named volumes. If they can't be located, any agent suits, so that the master
// refuses the task with the reason.
func (e *Execution) suits(offer *mesos.Offer) bool {
	return e.volumes.Suits(offer) || e.volumes.Problem() != ""
}

// launch launches everything that fits on the offer: the whole group, or as many waiting tasks as possible.
func (e *Execution) launch(s *framework.Session, offer *mesos.Offer) bool {
	room := resources.New(offer.GetResources()...).Unallocate()
	if e.Group {
		own, ok := room.Find(groupExecutorResources())
		if !ok {
			return false
		}
		room = room.Subtract(own)
	}
	var tasks []*mesos.TaskInfo
	for _, task := range e.Tasks {
		if e.LaunchOffers[task.GetTaskId().GetValue()] != nil {
			continue
		}
		found, ok := room.Find(resources.New(task.GetResources()...))
		if !ok && e.Group {
			return false
		}
		if !ok {
			continue
		}
		room = room.Subtract(found)
		task = proto.CloneOf(task)
		task.Resources = found.Protos()
		tasks = append(tasks, task)
	}
	if len(tasks) == 0 {
		return false
	}
	if e.LaunchOffers == nil {
		e.LaunchOffers = map[string]*mesos.Offer{}
	}
	ids := make([]string, len(tasks))
	for i, task := range tasks {
		ids[i] = task.GetTaskId().GetValue()
		e.LaunchOffers[ids[i]] = offer
	}
	agent := offer.GetAgentId().GetValue()
	if !e.Group {
		s.Launch(offer, tasks...)
		for i, task := range tasks {
			name := task.GetName()
			if len(e.Tasks) > 1 {
				name = ids[i] // They have the same name.
			}
			e.say("Submitted task '%s' to agent '%s'", name, agent)
		}
		return true
	}
	s.LaunchGroup(offer, e.groupExecutor(s), tasks...)
	e.say("Submitted task group with tasks [ %s ] to agent '%s'", strings.Join(ids, ", "), agent)
	return true
}

func (e *Execution) groupExecutor(s *framework.Session) *mesos.ExecutorInfo {
	info := &mesos.ExecutorInfo{
		Type:        mesos.ExecutorInfo_DEFAULT.Enum(),
		ExecutorId:  &mesos.ExecutorID{Value: new(GroupExecutorID)},
		FrameworkId: s.FrameworkID(),
		Resources:   groupExecutorResources().Protos(),
	}
	if len(e.Networks) > 0 {
		info.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum()}
	}
	for _, network := range e.Networks {
		info.Container.NetworkInfos = append(info.Container.NetworkInfos, &mesos.NetworkInfo{Name: &network})
	}
	return info
}

func (e *Execution) Update(s *framework.Session, status *mesos.TaskStatus) {
	if e.Watch != nil {
		e.Watch(s, e.LaunchOffers[status.GetTaskId().GetValue()], status)
	}
	e.describe(status)
	state := status.GetState()
	if state == mesos.TaskState_TASK_RUNNING && e.KillAfter > 0 {
		e.setTime(s, status.GetTaskId().GetValue())
	}
	defer e.count(status)
	if !state.IsTerminal() {
		return
	}
	if e.failed == nil {
		e.Decisive = status
	}
	expected := state == mesos.TaskState_TASK_FINISHED || state == mesos.TaskState_TASK_KILLED && e.killed[status.GetTaskId().GetValue()]
	if e.ended++; !expected && e.failed == nil {
		e.failed = failure(status)
	}
	if e.ended == len(e.Tasks) {
		s.Finish("", e.failed)
	}
}

// failure describes the end of a task in one line.
func failure(status *mesos.TaskStatus) error {
	return fmt.Errorf("task '%s' ended as %v: %s", status.GetTaskId().GetValue(), status.GetState(), text.FirstLine(status.GetMessage()))
}

// count detects when the last task starts.
func (e *Execution) count(status *mesos.TaskStatus) {
	if e.Started == nil || status.GetState() != mesos.TaskState_TASK_RUNNING && !status.GetState().IsTerminal() {
		return
	}
	if e.ran == nil {
		e.ran = map[string]bool{}
	}
	if e.ran[status.GetTaskId().GetValue()] = true; len(e.ran) == len(e.Tasks) && e.ended < len(e.Tasks) {
		e.Started()
		e.Started = nil
	}
}

func (e *Execution) describe(status *mesos.TaskStatus) {
	e.say("Received status update %v for task '%s'", status.GetState(), status.GetTaskId().GetValue())
	if status.Message != nil {
		e.say("  message: '%s'", status.GetMessage())
	}
	if status.Source != nil {
		e.say("  source: %v", status.GetSource())
	}
	if status.Reason != nil {
		e.say("  reason: %v", status.GetReason())
	}
	if status.Healthy != nil {
		e.say("  healthy?: %v", status.GetHealthy())
	}
	if status.CheckStatus != nil {
		e.say("  check status: %s", checkText(status.GetCheckStatus()))
	}
	if limit := status.GetLimitation().GetResources(); len(limit) > 0 {
		e.say("  resource limit violation: %s", resources.New(limit...))
	}
}

// checkText formats the result of a check, if there is one: "COMMAND exit code 1".
func checkText(found *mesos.CheckStatusInfo) string {
	text := found.GetType().String()
	if command := found.GetCommand(); command != nil && command.ExitCode != nil {
		text += fmt.Sprintf(" exit code %d", command.GetExitCode())
	}
	if answer := found.GetHttp(); answer != nil && answer.StatusCode != nil {
		text += fmt.Sprintf(" status code %d", answer.GetStatusCode())
	}
	if tcp := found.GetTcp(); tcp != nil && tcp.Succeeded != nil {
		text += map[bool]string{true: " connection success", false: " connection failure"}[tcp.GetSucceeded()]
	}
	return text
}

// setTime starts the kill timer of a running task or its group.
func (e *Execution) setTime(s *framework.Session, task string) {
	if e.Group {
		task = ""
	}
	if e.timed[task] {
		return
	}
	if e.timed == nil {
		e.timed, e.killed = map[string]bool{}, map[string]bool{}
	}
	e.timed[task] = true
	s.After(e.KillAfter, wrapperspb.String(task))
}

// Receive handles the timers, and the responses about volumes.
func (e *Execution) Receive(s *framework.Session, due actors.Message) {
	e.volumes.Receive(s, due)
	if e.demands.Due(due) {
		e.reportDemand(s)
	}
	timer, isTimer := due.(*wrapperspb.StringValue)
	if !isTimer {
		return
	}
	for _, task := range e.Tasks {
		id := task.GetTaskId().GetValue()
		if which := timer.GetValue(); which == "" || which == id {
			e.say("Asked to kill task '%s' on agent '%s'", id, e.LaunchOffers[id].GetAgentId().GetValue())
			e.killed[id] = true
			s.Kill(id)
		}
	}
}

func (e *Execution) Ended(_ *framework.Session, reason string) {
	e.failed = fmt.Errorf("received an ERROR event: %s", reason)
}

// ExitStatusOf returns the exit status of a command from its task's last status, or 128 plus the number of the signal
// as in shells. ok is false if the command did not run.
func ExitStatusOf(status *mesos.TaskStatus) (code int, ok bool) {
	return termination.Of(status).ShellStatus()
}

// NotAuthorized begins the ERROR event for a framework without permission, also in Mesos. The event has no code.
const NotAuthorized = "Not authorized"
