package admission

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// ExecutorLabels returns the labels of an executor with those of its framework's group. The agent confines its container by them.
func ExecutorLabels(labels *mesos.Labels, framework *mesos.FrameworkInfo) *mesos.Labels {
	if group := secrets.FrameworkGroup(framework); group != "" {
		labels = secrets.Scope{Group: group}.AddTo(labels)
	}
	if secrets.IsConfined(framework.Labels) {
		labels = withLabel(labels, rights.ConfinedLabel, "true")
	}
	return labels
}

// checkExecutor applies the rules for the container of a confined task to that of its executor.
func (c *checker) checkExecutor(executor *mesos.ExecutorInfo) {
	if executor.GetType() != mesos.ExecutorInfo_CUSTOM || !secrets.IsConfined(executor.Labels) { // Only confined frameworks have the label.
		c.report("/executor", errExcluded)
		return
	}
	if c.Task.Container != nil {
		c.report("/container", errors.New("a confined task with an executor runs in the executor's container; remove its own"))
	}
	if need := resources.New(executor.Resources...); need.CPUs() == 0 || need.Mem() == 0 {
		c.report("/executor/resources", errors.New("a confined executor must request both cpus and mem"))
	}
	if slices.ContainsFunc(appid.Infixes, func(part string) bool { return strings.Contains(executor.ExecutorId.GetValue(), part) }) {
		c.report("/executor/executorId", fmt.Errorf("it can't contain any of %q, which are reserved for apps", appid.Infixes))
	}
	for i, volume := range executor.Container.GetVolumes() {
		// The master resolves named volumes, and counts their writers, only for the containers of tasks.
		if volume.GetSource().GetType() != mesos.Volume_Source_SECRET || volume.Source.DockerVolume != nil || volume.HostPath != nil {
			c.report(fmt.Sprintf("/executor/container/volumes(%d)", i), errors.New("a confined executor can mount only secrets and files"))
		}
	}
	own := checker{Request: Request{Task: &mesos.TaskInfo{Resources: executor.Resources, Labels: executor.Labels}}, group: c.group}
	own.checkContainer(executor.Container)
	for _, violation := range own.violations {
		c.report("/executor"+violation.Path, violation.Err)
	}
}
