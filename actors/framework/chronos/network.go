package chronos

import (
	"slices"

	pb "github.com/troupe-project/troupe/messages/chronos"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
)

// A run on the network "troupe" is only a client: it reaches apps by name, and has no name itself.

const noRouterText = "no router or free address on the network " + routing.Name

// networkGroups returns the groups of a job on the network "troupe"; nil if it is not on that network.
func networkGroups(job *pb.Job) []string {
	network := routing.Joined(container(job))
	if network == nil {
		return nil
	}
	label := ""
	for _, one := range network.GetLabels().GetLabels() {
		if one.GetKey() == routing.GroupsLabel {
			label = one.GetValue()
		}
	}
	return routing.Groups(label, job.Group())
}

// checkNetwork refuses new network groups that are invalid.
func checkNetwork(job *pb.Job, existing *job) *pb.Refused {
	groups, had := networkGroups(job), []string(nil)
	if existing != nil {
		had = networkGroups(existing.record.Job)
	}
	if slices.Equal(groups, had) {
		return nil
	}
	if err := routing.CheckGroups(groups); err != nil {
		return refuse("network of job '%s': %v", job.Name, err)
	}
	return nil
}

// joinNetwork completes the container of a run for the network "troupe".
func (c *Chronos) joinNetwork(task *mesos.TaskInfo, job *pb.Job) *mesos.TaskInfo {
	for _, container := range []*mesos.ContainerInfo{task.Container, task.GetExecutor().GetContainer()} {
		if joined := routing.Joined(container); joined != nil && c.network.Enabled() {
			routing.Describe(joined, networkGroups(job), "", "")
		}
	}
	return task
}
