package marathon

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// listener is a client of the event stream.
type listener struct {
	pid           actors.PID
	remoteAddress string
	kinds         []string // types of events; empty means all
	balancer      string   // its host if it is a load balancer, otherwise empty
	groups        []string // whose service ports it serves
}

func (m *Marathon) addListener(s *framework.Session, msg *pb.Listen) {
	s.Watch(s.Sender())
	came := listener{s.Sender(), msg.GetRemoteAddress(), msg.GetEventTypes(), msg.GetBalancer(), msg.GetBalancerGroups()}
	m.listeners.Set(came.pid.Text(), came)
	m.ingress.StreamOpened(&m.journal, msg, frontendOf(msg))
	m.sendListenerEvent(s, "event_stream_attached", came)
}

// removeListener removes a disconnected listener.
func (m *Marathon) removeListener(s *framework.Session, pid string) {
	if m.listeners.Has(pid) {
		left := m.listeners.Get(pid)
		m.listeners.Delete(pid)
		m.ingress.StreamClosed(s.Now(), left.balancer)
		m.sendListenerEvent(s, "event_stream_detached", left)
	}
}

// fewListeners is the maximum number of listeners up to which all are notified of each other. With more, the number of
// events would grow quadratically.
const fewListeners = 100

// sendListenerEvent reports that a client has connected or disconnected: to the client itself, to listeners that
// requested such events and, if there are few listeners, to all.
func (m *Marathon) sendListenerEvent(s *framework.Session, kind string, of listener) {
	event := &pb.Event{EventType: &kind, Timestamp: new(timestamp(s)), RemoteAddress: &of.remoteAddress}
	few := m.listeners.Len() <= fewListeners
	for _, l := range m.listeners.All() {
		if slices.Contains(l.kinds, kind) || len(l.kinds) == 0 && (few || l.pid == of.pid) {
			m.journal.Send(l.pid, event)
		}
	}
}

// sendEvent sends an event to all listeners when the related change is durable.
func (m *Marathon) sendEvent(s *framework.Session, kind string, event *pb.Event) {
	event.EventType, event.Timestamp = &kind, new(timestamp(s))
	for _, l := range m.listeners.All() {
		if len(l.kinds) == 0 || slices.Contains(l.kinds, kind) {
			m.journal.Send(l.pid, event)
		}
	}
}

// sendUpdateEvents sends the events for a task update: the original one and the newer one for instances.
func (m *Marathon) sendUpdateEvents(s *framework.Session, i *instance, status *mesos.TaskStatus) {
	if m.listeners.Len() == 0 {
		return
	}
	if len(i.record.GetContainers()) == 0 {
		m.sendTaskEvent(s, i, status)
	}
	m.sendInstanceEvent(s, i, condition(status.GetState()))
}

func (m *Marathon) sendTaskEvent(s *framework.Session, i *instance, status *mesos.TaskStatus) {
	if m.listeners.Len() == 0 {
		return
	}
	task := i.task()
	m.sendEvent(s, "status_update_event", &pb.Event{
		SlaveId: task.SlaveId, TaskId: new(status.GetTaskId().GetValue()), TaskStatus: new(status.GetState().String()), Message: new(status.GetMessage()),
		AppId: task.AppId, Host: task.Host, IpAddresses: task.IpAddresses, Ports: slices.Clone(task.Ports), Version: task.Version,
	})
}

// sendInstanceEvent reports the new condition of an instance.
func (m *Marathon) sendInstanceEvent(s *framework.Session, i *instance, condition string) {
	if m.listeners.Len() == 0 {
		return
	}
	task := i.task()
	m.sendEvent(s, "instance_changed_event", &pb.Event{
		InstanceId: new(i.id()), RunSpecId: task.AppId, RunSpecVersion: task.Version, AgentId: task.SlaveId, Host: task.Host, Condition: &condition,
	})
}

// Conditions of instances that have no corresponding task state: the task is about to be launched, or it is unreachable
// and has been replaced.
const (
	provisioned         = "Provisioned"
	unreachableInactive = "UnreachableInactive"
)

// condition converts a task state to the condition of an instance: TASK_RUNNING becomes Running.
func condition(state mesos.TaskState) string {
	if state == mesos.TaskState_TASK_GONE_BY_OPERATOR || state == mesos.TaskState_TASK_LOST {
		state = mesos.TaskState_TASK_GONE
	}
	name := strings.ToLower(strings.TrimPrefix(state.String(), "TASK_"))
	return strings.ToUpper(name[:1]) + name[1:]
}

// sendUnknownTaskEvent reports the end of a task that belongs to no app.
func (m *Marathon) sendUnknownTaskEvent(s *framework.Session, status *mesos.TaskStatus) {
	task := status.GetTaskId().GetValue()
	app := appid.OfInstance(task)
	if app == "" {
		return
	}
	prefix := definition.FlatID(app) + appid.InstanceInfix
	unique, _, _ := strings.Cut(strings.TrimPrefix(task, prefix), ".")
	m.sendEvent(s, "unknown_instance_terminated_event", &pb.Event{
		InstanceId: new(prefix + unique), RunSpecId: &app, Condition: new(condition(status.GetState())),
	})
}

// sendHealthCheckEvents reports changed health checks of an app.
func (m *Marathon) sendHealthCheckEvents(s *framework.Session, before, after *pb.App) {
	for range before.GetHealthChecks() {
		m.sendEvent(s, "remove_health_check_event", &pb.Event{AppId: before.Id})
	}
	for _, check := range after.GetHealthChecks() {
		m.sendEvent(s, "add_health_check_event", &pb.Event{AppId: after.Id, Version: after.Version, HealthCheck: check})
	}
}

func (m *Marathon) sendHealthEvents(s *framework.Session, i *instance, alive bool) {
	task := i.task()
	m.sendEvent(s, "health_status_changed_event", &pb.Event{
		AppId: task.AppId, TaskId: task.Id, InstanceId: new(i.id()), Version: task.Version, Alive: &alive,
	})
	m.sendEvent(s, "instance_health_changed_event", &pb.Event{
		InstanceId: new(i.id()), RunSpecId: task.AppId, RunSpecVersion: task.Version, Healthy: &alive,
	})
}

// planOf returns nil if there are no listeners.
func (m *Marathon) planOf(d *pb.Deployment) *pb.Plan {
	if m.listeners.Len() == 0 {
		return nil
	}
	plan := proto.CloneOf(&pb.Plan{Id: d.Id, Version: d.Version, Steps: d.Steps})
	for _, step := range plan.Steps {
		named(step.Actions, d.AffectedPods)
	}
	return plan
}

func (m *Marathon) sendStepEvent(s *framework.Session, kind string, d *pb.Deployment) {
	if plan := m.planOf(d); plan != nil {
		m.sendEvent(s, kind, &pb.Event{Plan: plan, CurrentStep: plan.Steps[d.GetCurrentStep()-1]})
	}
}

// Disconnected informs clients that tasks can't be launched or killed at the moment.
func (m *Marathon) Disconnected(s *framework.Session, _ string) {
	m.connected, m.inventory.complete = false, false
	m.volumeTurn(s).RefuseDeferred("Marathon has lost its connection to the master")
	m.sendEvent(s, "scheduler_disconnected_event", &pb.Event{})
	m.settle(s)
}
