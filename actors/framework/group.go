package framework

import (
	"errors"

	"github.com/troupe-project/troupe/actors/internal/admission"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// InGroup returns a copy of a task that belongs to a group, or the reasons why the master would refuse it. A confined task gets
// the restrictions and permissions of a deployer's task. InGroup is for frameworks that serve several groups, whose principal
// must be in --service_principals of the masters. Other frameworks use SetGroup.
func InGroup(task *mesos.TaskInfo, group string, confined bool) (*mesos.TaskInfo, error) {
	owner, author := SetGroup(&mesos.FrameworkInfo{}, group), rights.Set(nil)
	if confined {
		owner.Labels = withLabel(owner.Labels, rights.ConfinedLabel, "true")
		author = rights.Levels(map[string]rights.Level{group: rights.Deployer})
	}
	task, err := admission.Complete(task, owner)
	if err != nil {
		return nil, err
	}
	return admitted(task, author)
}

// admitted returns the task, or its violations.
func admitted(task *mesos.TaskInfo, author rights.Set) (_ *mesos.TaskInfo, err error) {
	for _, violation := range admission.Check(admission.Request{Task: task, Author: author}) {
		err = errors.Join(err, violation.Err)
	}
	if err != nil {
		return nil, err
	}
	return task, nil
}
