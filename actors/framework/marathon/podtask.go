package marathon

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/termination"
)

// launchPod creates and launches an instance of a pod.
func (m *Marathon) launchPod(s *framework.Session, q *demand, offer *mesos.Offer, found placement.Share) *mesos.Offer_Operation {
	i := m.newInstance(s, q, offer, found.Ports, "")
	operation := m.groupOf(s, q, i, offer, found.Taken, found.Ports, 1)
	m.add(q.app, i)
	m.keepInstance(i)
	return operation
}

// groupOf returns the launch of the nth run of a pod instance's tasks, and adds them to its record.
func (m *Marathon) groupOf(
	s *framework.Session, q *demand, i *instance, offer *mesos.Offer, taken resources.Resources, ports []int32, n int,
) *mesos.Offer_Operation {
	group, record := m.tasks.Pod(m.launchOf(q, i, offer, taken, ports), n), i.change()
	group.Executor.FrameworkId = s.FrameworkID()
	for _, task := range group.TaskGroup.Tasks {
		record.Containers = append(record.Containers, &pb.ContainerRecord{
			Name: task.Name, TaskId: task.TaskId.Value, State: new(i.state.String()), Since: i.staged.text(),
		})
	}
	return &mesos.Offer_Operation{Type: mesos.Offer_Operation_LAUNCH_GROUP.Enum(), LaunchGroup: group}
}

// followContainer handles an update of one task of an instance. The instance is running when all its tasks are, and has
// ended when all have ended.
func (m *Marathon) followContainer(s *framework.Session, i *instance, status *mesos.TaskStatus) {
	containers := i.record.Containers
	at := slices.IndexFunc(containers, func(c *pb.ContainerRecord) bool { return c.GetTaskId() == status.GetTaskId().GetValue() })
	if at < 0 {
		return
	}
	if stateOf(containers[at]).IsTerminal() && !status.GetState().IsTerminal() {
		return // The update is outdated. The instance would otherwise wait for a container that has already ended.
	}
	done := status.GetState() == mesos.TaskState_TASK_FINISHED
	if state := status.GetState().String(); containers[at].GetState() != state {
		containers[at] = &pb.ContainerRecord{
			Name: containers[at].Name, TaskId: containers[at].TaskId, State: &state, Since: new(timestamp(s)), Message: status.Message,
			Termination: termination.Of(status),
		}
		if done {
			m.endCheck(i, at)
		}
	}
	if status.Healthy != nil && !done {
		if n, checked := m.checkOf(i, at); checked {
			m.processCheck(s, i, n, failureOf(status), i.hasRetriesLeft(status))
		}
	}
	m.sendTaskEvent(s, i, status)
	whole := proto.CloneOf(status)
	whole.Healthy, whole.TaskId = nil, &mesos.TaskID{Value: new(i.taskID)}
	which := decisive(containers)
	whole.State, whole.Message, whole.Labels = stateOf(which).Enum(), which.Message, which.Termination.Labels()
	m.follow(s, i, whole)
}

// checkOf returns the index of the container's health check in the list of all checks.
func (m *Marathon) checkOf(i *instance, at int) (n int32, checked bool) {
	definition, _ := m.checksOf(i)
	for _, before := range definition.Pod.Containers[:at] {
		if before.HealthCheck != nil {
			n++
		}
	}
	return n, definition.Pod.Containers[at].HealthCheck != nil
}

// endCheck removes the health state of a container that has finished successfully.
func (m *Marathon) endCheck(i *instance, at int) {
	if n, checked := m.checkOf(i, at); checked {
		delete(i.record.Health, n)
		made := *i.made
		made.healthChecks--
		i.made = &made
	}
}

func stateOf(c *pb.ContainerRecord) mesos.TaskState {
	return mesos.TaskState(mesos.TaskState_value[c.GetState()])
}

// decisive returns the container that determines the state of the instance.
func decisive(containers []*pb.ContainerRecord) *pb.ContainerRecord {
	rank := func(c *pb.ContainerRecord) int {
		switch state := stateOf(c); {
		case state == mesos.TaskState_TASK_UNREACHABLE, state == mesos.TaskState_TASK_UNKNOWN:
			return 5
		case state == mesos.TaskState_TASK_STAGING, state == mesos.TaskState_TASK_STARTING:
			return 4
		case !state.IsTerminal():
			return 3
		case state != mesos.TaskState_TASK_FINISHED && state != mesos.TaskState_TASK_KILLED:
			return 2 // The other containers were killed because of it.
		case state == mesos.TaskState_TASK_KILLED:
			return 1
		}
		return 0
	}
	return slices.MaxFunc(containers, func(a, b *pb.ContainerRecord) int { return rank(a) - rank(b) })
}
