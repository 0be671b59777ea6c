package master

import (
	"maps"
	"strings"

	"google.golang.org/protobuf/proto"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file limits the memory that confined tasks can occupy, on their agent and in the master.

// limitByQuota lowers the memory limit of a confined task to the limit in the quota of its role. The quota counts only
// requests, so the task could use any amount otherwise. A task without a limit is limited to its request. It modifies info,
// which must be the master's copy.
func (acc *acceptance) limitByQuota(info *mesos.TaskInfo) {
	limit := info.Limits["mem"]
	if limit == nil || !secrets.IsConfined(info.Labels) {
		return
	}
	top, _, _ := strings.Cut(acc.role, "/")
	quota := acc.m.quotaOf(top).GetLimits()["mem"]
	if quota == nil || limit.GetValue() <= quota.GetValue() {
		return
	}
	request := resources.New(info.Resources...).Mem().Float() // With reservations, it can exceed the quota.
	info.Limits = maps.Clone(info.Limits)
	info.Limits["mem"] = &mesos.Value_Scalar{Value: new(max(quota.GetValue(), request))}
}

// maxCompletedSize is the size up to which a completed confined task keeps its description. The master remembers a thousand
// completed tasks, which a single app that keeps failing can fill.
const maxCompletedSize = 16 << 10

// abridged returns a completed task, without the parts that a deployer can make large if it exceeds maxCompletedSize.
func abridged(task *mesos.Task) *mesos.Task {
	if !secrets.IsConfined(task.Labels) || proto.Size(task) <= maxCompletedSize {
		return task
	}
	task = copyTask(task)
	task.Discovery, task.Container, task.HealthCheck = nil, nil, nil
	kept := &mesos.Labels{}
	for _, label := range task.Labels.Labels {
		if label.GetKey() == secrets.GroupLabel || label.GetKey() == rights.ConfinedLabel { // Permissions depend on these.
			kept.Labels = append(kept.Labels, label)
		}
	}
	task.Labels = kept
	if len(task.GetUser()) > maxCompletedSize {
		task.User = nil
	}
	return task
}
