// Package report contains code for all executors that send status updates to an agent. Each update has an ID, and is
// stored and repeated until the agent acknowledges it.
package report

import (
	"bytes"
	"slices"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
)

// Stamp sets the ID and the time of a status.
func Stamp(ctx actors.Context, status *mesos.TaskStatus) {
	status.Uuid, status.Timestamp = actors.NewUUID(ctx), new(float64(ctx.Now().UnixNano())/1e9)
}

// Missed returns the tasks and updates that the agent may have missed. Each subscription contains them.
func Missed(tasks []*mesos.TaskInfo, updates []*mesos.TaskStatus) *executorv1.Call_Subscribe {
	missed := &executorv1.Call_Subscribe{UnacknowledgedTasks: tasks}
	for _, status := range updates {
		missed.UnacknowledgedUpdates = append(missed.UnacknowledgedUpdates, &executorv1.Call_Update{Status: status})
	}
	return missed
}

// Acknowledge removes an acknowledged update. It returns nil if the ID is unknown.
func Acknowledge(updates []*mesos.TaskStatus, uuid []byte) (status *mesos.TaskStatus, left []*mesos.TaskStatus) {
	i := slices.IndexFunc(updates, func(s *mesos.TaskStatus) bool { return bytes.Equal(s.GetUuid(), uuid) })
	if i < 0 {
		return nil, updates
	}
	status = updates[i]
	return status, slices.Delete(updates, i, i+1)
}
