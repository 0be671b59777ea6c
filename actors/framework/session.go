package framework

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// Session gives a scheduler access to its context and to the calls of the scheduler API while it handles one message.
// Calls are dropped while there is no connection to the master. This is safe: offers are no longer valid then,
// reconciliation reports the state of all tasks, and Kill and Finish take effect after the next subscription.
type Session struct {
	actors.Context
	framework *Framework
	// refusal is the status of the call that Refusing is notified of.
	refusal uint32
}

func (f *Framework) session(ctx actors.Context) *Session { return &Session{Context: ctx, framework: f} }

// call sends a call with the framework's ID to the master.
func (f *Framework) call(ctx actors.Context, call *schedulerv1.Call) {
	if !f.link.subscribed {
		return
	}
	call.FrameworkId = f.info.Id
	f.send(ctx, f.link.master, call)
}

// Send sends msg to another actor once all changes that the scheduler stores in this turn are durable. Calls to the
// master wait in the same way. Context.Send doesn't wait.
func (s *Session) Send(to actors.PID, msg actors.Message) { s.framework.send(s.Context, to, msg) }

// Reply sends msg to the sender of the current message, if it has one. It waits like Send.
func (s *Session) Reply(msg actors.Message) {
	if from := s.Sender(); !from.IsZero() {
		s.Send(from, msg)
	}
}

// FrameworkID returns nil before the first subscription.
func (s *Session) FrameworkID() *mesos.FrameworkID { return s.framework.info.Id }

// Denied reports, during Refusing.Refused, whether the master has refused the credential or its permissions. After a denied
// SUBSCRIBE, the framework keeps trying unless the scheduler calls Finish.
func (s *Session) Denied() bool { return isDenial(s.refusal) }

func isDenial(status uint32) bool { return status == statusUnauthorized || status == statusForbidden }

// After delivers the message to the scheduler's Receive method (see Receiving) after the given time, unless Cancel
// cancels the timer.
func (s *Session) After(wait time.Duration, msg actors.Message) actors.Timer {
	return s.Context.After(wait, msg)
}

// Launch accepts an offer and runs the tasks on it. It fills in the agent IDs. Unused resources become available to
// others immediately. Launch modifies the tasks; don't use them again. The ID of an ended task can be reused, beginning
// with the first offer after the terminal update.
func (s *Session) Launch(offer *mesos.Offer, tasks ...*mesos.TaskInfo) {
	s.Accept([]*mesos.Offer{offer}, 0, &mesos.Offer_Operation{
		Type:   mesos.Offer_Operation_LAUNCH.Enum(),
		Launch: &mesos.Offer_Operation_Launch{TaskInfos: tasks},
	})
}

// LaunchGroup accepts an offer and runs the tasks as a group under the executor: all of them or none.
func (s *Session) LaunchGroup(offer *mesos.Offer, executor *mesos.ExecutorInfo, tasks ...*mesos.TaskInfo) {
	s.Accept([]*mesos.Offer{offer}, 0, &mesos.Offer_Operation{
		Type: mesos.Offer_Operation_LAUNCH_GROUP.Enum(),
		LaunchGroup: &mesos.Offer_Operation_LaunchGroup{
			Executor: executor, TaskGroup: &mesos.TaskGroupInfo{Tasks: tasks},
		},
	})
}

// Accept accepts offers from one agent and applies the operations in order. The remaining resources are not offered to
// this framework again for the duration `refuse`; zero means that they can be offered again immediately.
func (s *Session) Accept(offers []*mesos.Offer, refuse time.Duration, operations ...*mesos.Offer_Operation) {
	if len(offers) == 0 {
		return
	}
	agent := offers[0].GetAgentId()
	for _, operation := range operations {
		for _, task := range launched(operation) {
			task.AgentId = agent
			s.framework.tasks.launch(task.GetTaskId().GetValue(), agent)
		}
	}
	accept := &schedulerv1.Call_Accept{OfferIds: offerIDs(offers), Operations: operations, Filters: filters(refuse)}
	if err := codec.CheckRequired(accept); err != nil {
		s.giveUp(accept, err)
		return
	}
	s.framework.call(s, &schedulerv1.Call{Type: schedulerv1.Call_ACCEPT.Enum(), Accept: accept})
}

// giveUp handles operations that lack required fields. Such a call can't be encoded, so it would never reach the
// master. The offers are declined, and each task ends as if the master had rejected it as invalid.
func (s *Session) giveUp(accept *schedulerv1.Call_Accept, missing error) {
	s.Log().Error().Err(missing).Msg("an operation on an offer lacks required fields")
	s.decline(&schedulerv1.Call_Decline{OfferIds: accept.GetOfferIds()})
	for _, operation := range accept.GetOperations() {
		for _, task := range launched(operation) {
			s.Send(s.Self(), &schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{
				Status: &mesos.TaskStatus{
					TaskId: task.GetTaskId(), AgentId: task.GetAgentId(), State: mesos.TaskState_TASK_ERROR.Enum(),
					Reason: mesos.TaskStatus_REASON_TASK_INVALID.Enum(), Message: new(missing.Error()),
				},
			}})
		}
	}
}

func launched(operation *mesos.Offer_Operation) []*mesos.TaskInfo {
	if operation.GetType() == mesos.Offer_Operation_LAUNCH_GROUP {
		return operation.GetLaunchGroup().GetTaskGroup().GetTasks()
	}
	return operation.GetLaunch().GetTaskInfos()
}

// Decline declines offers for the master's default of five seconds.
func (s *Session) Decline(offers ...*mesos.Offer) {
	s.decline(&schedulerv1.Call_Decline{OfferIds: offerIDs(offers)})
}

// DeclineFor declines offers. Their resources are not offered to the framework again for the duration `refuse`.
func (s *Session) DeclineFor(refuse time.Duration, offers ...*mesos.Offer) {
	s.decline(&schedulerv1.Call_Decline{OfferIds: offerIDs(offers), Filters: filters(refuse)})
}

func (s *Session) decline(decline *schedulerv1.Call_Decline) {
	if len(decline.OfferIds) > 0 {
		s.framework.call(s, &schedulerv1.Call{Type: schedulerv1.Call_DECLINE.Enum(), Decline: decline})
	}
}

// Suppress stops offers for these roles, or for all roles of the framework if none are given. The next subscription
// resets this.
func (s *Session) Suppress(roles ...string) {
	s.framework.link.used = true
	s.framework.suppress(roles, true)
	s.framework.call(s, &schedulerv1.Call{
		Type: schedulerv1.Call_SUPPRESS.Enum(), Suppress: &schedulerv1.Call_Suppress{Roles: roles},
	})
}

// Revive requests offers again and removes all filters of earlier Suppress and Decline calls.
func (s *Session) Revive(roles ...string) {
	s.framework.suppress(roles, false)
	s.framework.call(s, &schedulerv1.Call{
		Type: schedulerv1.Call_REVIVE.Enum(), Revive: &schedulerv1.Call_Revive{Roles: roles},
	})
}

// TakePart changes the roles of the framework. More than one role requires the capability MULTI_ROLE. Suppressed roles
// receive no offers.
func (s *Session) TakePart(roles, suppressed []string) {
	info := proto.CloneOf(s.framework.info) // The current value was sent.
	info.Role, info.Roles = nil, roles
	s.framework.info = info
	s.framework.call(s, &schedulerv1.Call{
		Type: schedulerv1.Call_UPDATE_FRAMEWORK.Enum(), UpdateFramework: &schedulerv1.Call_UpdateFramework{FrameworkInfo: info, SuppressedRoles: suppressed},
	})
}

// Kill kills a task. It can safely be repeated: the result is an update, even if the task is unknown. The framework
// repeats it if the task is still active after the next subscription. It doesn't store kills for its next run.
func (s *Session) Kill(taskID string) {
	kill := &schedulerv1.Call_Kill{TaskId: &mesos.TaskID{Value: &taskID}}
	if !s.framework.link.subscribed {
		s.Adopt(taskID, nil)
	}
	if known := s.framework.tasks.find(taskID); known != nil {
		kill.AgentId = known.agent
		// A new master may drop the kill of a task that it hasn't reported yet.
		known.killed, known.killDue = true, known.asked
	}
	s.framework.call(s, &schedulerv1.Call{Type: schedulerv1.Call_KILL.Enum(), Kill: kill})
}

// Adopt adds a task from an earlier run that the scheduler remembers but the framework doesn't. If it is called in
// Restored or Subscribed, the framework asks the master about the task, so an update follows even if the task no longer
// exists. The agent can be nil if it is unknown. Adopt doesn't change a known task.
func (s *Session) Adopt(taskID string, agent *mesos.AgentID) { s.framework.tasks.add(taskID, agent) }

// Forget removes a task that the scheduler has given up because its agent doesn't return. The framework doesn't ask the
// master about it any more. If the task returns, an update follows, as for every unknown task, even if the framework was
// disconnected in the meantime.
func (s *Session) Forget(taskID string) {
	s.framework.tasks.live.Delete(taskID)
	s.framework.stops.byTask.Delete(taskID)
}

// Reconcile asks the master for all tasks of the framework, and again after 15 minutes. The framework also does this
// after each subscription. The answers arrive as updates, also for tasks that the scheduler doesn't know. After a second,
// the framework asks about each task that is active, or whose end only the master has reported, if there was no answer.
// It repeats this until the master has reported the location of the task, not only that it is unreachable.
func (s *Session) Reconcile() {
	if s.framework.link.subscribed {
		s.framework.reconcileAll(s)
	}
}

// Acknowledge acknowledges a status update. Call it only if explicit acknowledgments are enabled.
func (s *Session) Acknowledge(status *mesos.TaskStatus) {
	if len(status.GetUuid()) == 0 {
		return
	}
	s.framework.call(s, &schedulerv1.Call{
		Type: schedulerv1.Call_ACKNOWLEDGE.Enum(),
		Acknowledge: &schedulerv1.Call_Acknowledge{
			AgentId: status.GetAgentId(), TaskId: status.GetTaskId(), Uuid: status.GetUuid(),
		},
	})
}

// SendMessage sends data to an executor. Delivery is not guaranteed.
func (s *Session) SendMessage(agent *mesos.AgentID, executor *mesos.ExecutorID, data []byte) {
	s.framework.call(s, &schedulerv1.Call{
		Type:    schedulerv1.Call_MESSAGE.Enum(),
		Message: &schedulerv1.Call_Message{AgentId: agent, ExecutorId: executor, Data: data},
	})
}

// JoinNetwork asks the master which agents accept tasks on the network "troupe". The scheduler receives the response,
// wire.NetworkJoined.
func (s *Session) JoinNetwork(request *wire.JoinNetwork) {
	if f := s.framework; f.link.subscribed {
		request.FrameworkId = f.info.GetId().GetValue()
		f.send(s, f.link.master, request)
	}
}

// SyncVolumes exchanges the state of named volumes with the master. The scheduler receives the response,
// wire.VolumesSynced.
func (s *Session) SyncVolumes(request *wire.SyncVolumes) {
	if f := s.framework; f.link.subscribed {
		request.FrameworkId = f.info.GetId().GetValue()
		f.send(s, f.link.master, request)
	}
}

func offerIDs(offers []*mesos.Offer) []*mesos.OfferID {
	ids := make([]*mesos.OfferID, len(offers))
	for i, offer := range offers {
		ids[i] = offer.GetId()
	}
	return ids
}

func filters(refuse time.Duration) *mesos.Filters {
	seconds := refuse.Seconds()
	return &mesos.Filters{RefuseSeconds: &seconds}
}
