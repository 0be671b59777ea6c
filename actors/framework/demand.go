package framework

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/demands"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
)

// Demand describes tasks that find no room. The master stops tasks of preemptible frameworks for it, and keeps the room from these
// frameworks. The demand of a preemptible framework stops nothing: the master collects room until all its tasks fit together.
// The room arrives as ordinary offers. A confined framework has at most one demand, and none if it is preemptible.
type Demand struct {
	// Name identifies the demand while it lasts. Older demands come first. Role is one of the framework's roles; empty: its first one.
	Name, Role string
	// Resources are those of each task. CPUs, memory, disk space and GPUs count.
	Resources resources.Resources
	Tasks     int
	// Spread means that each task needs another agent. A Patient demand waits five minutes before it stops a task that has run
	// for more than an hour.
	Spread, Patient bool
	// Avoid contains the IDs of agents that wouldn't suit even if they were empty.
	Avoid []string
}

// SetPreemptible allows the master to stop the tasks of a framework for the demands of others, and returns info. They get at most
// 30 seconds, and end as TASK_KILLED.
func SetPreemptible(info *mesos.FrameworkInfo) *mesos.FrameworkInfo {
	info.Labels = withLabel(info.Labels, demands.PreemptibleLabel, "true")
	return info
}

// SetGang makes the master preempt a task only together with the framework's other tasks of this gang.
func SetGang(task *mesos.TaskInfo, gang string) {
	task.Labels = withLabel(task.Labels, demands.GangLabel, gang)
}

func withLabel(labels *mesos.Labels, key, value string) *mesos.Labels {
	return &mesos.Labels{Labels: append(slices.Clip(labels.GetLabels()), &mesos.Label{Key: &key, Value: &value})}
}

// Demands keeps the master informed of a scheduler's demands. The zero value is ready to use.
//
//	j.demands.Watch(s, len(j.waiting) > 0) // at the end of each turn
//
//	if j.demands.Due(msg) { // in Receive
//		j.demands.Report(s, j.listDemands())
//	}
type Demands struct {
	watching bool
	// reported is nil if the master has no demands. skipped counts the equal reports since it was sent.
	reported *schedulerv1.Call_Request
	skipped  int
}

const (
	demandsTimer    = "troupe.demands"
	demandsInterval = 500 * time.Millisecond
	// An unchanged report is repeated several times within the lease, which also informs a new master.
	maxSkipped = int(demands.Lease / demandsInterval / 6)
)

// Watch schedules the next report if tasks are waiting, or if the master still has demands.
func (d *Demands) Watch(s *Session, waiting bool) {
	if !d.watching && (waiting || d.reported != nil) {
		d.watching = true
		s.After(demandsInterval, &local.DeadlineDue{Deadlines: demandsTimer})
	}
}

// Due reports whether a message asks for a call of Report.
func (d *Demands) Due(msg actors.Message) bool {
	due, _ := msg.(*local.DeadlineDue)
	if due.GetDeadlines() != demandsTimer {
		return false
	}
	d.watching = false
	return true
}

// Report replaces the demands of the framework. Only the first 100 count.
func (d *Demands) Report(s *Session, list []Demand) {
	if len(list) == 0 && d.reported == nil {
		return
	}
	converted := make([]demands.Demand, len(list))
	for i, one := range list {
		converted[i] = demands.Demand(one)
	}
	request := demands.Encode(converted)
	if d.skipped++; d.skipped < maxSkipped && proto.Equal(request, d.reported) {
		return
	}
	s.framework.call(s, &schedulerv1.Call{Type: schedulerv1.Call_REQUEST.Enum(), Request: request})
	if d.reported, d.skipped = request, 0; len(list) == 0 {
		d.reported = nil
	}
}
