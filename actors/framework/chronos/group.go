package chronos

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/version"
)

// This file pauses, resumes and deletes the jobs of a group, when its apps are stopped, started and deleted.

// changeGroup returns the response to a request.
func (c *Chronos) changeGroup(s *framework.Session, msg *pb.ChangeGroup) proto.Message {
	var members []*job
	for _, name := range sortedKeys(c.jobs) {
		if j := c.jobs[name]; j.isIn(msg.Group) {
			members = append(members, j)
		}
	}
	switch msg.Action {
	case pb.ChangeGroup_PAUSE:
		return c.pause(members)
	case pb.ChangeGroup_RESUME:
		return c.resume(s, members)
	case pb.ChangeGroup_DELETE:
		return c.deleteGroup(s, msg.Group, members)
	}
	return refuse("unknown action %v", msg.Action)
}

func (j *job) isIn(group string) bool {
	return rights.Share{Group: group}.Contains(j.record.Job.Group())
}

func (c *Chronos) pause(members []*job) proto.Message {
	if outdated := version.Outdated(c.versions, version.PausedJobs.Level); outdated != "" && len(members) > 0 {
		return refuse("jobs can't be paused until the cluster is upgraded; upgrade %s", outdated)
	}
	changed := &pb.GroupChanged{}
	for _, j := range members {
		if j.isEnabled() {
			changed.Jobs = append(changed.Jobs, j.name())
		}
		if len(j.record.Runs) > 0 {
			changed.Running = append(changed.Running, j.name())
		}
		j.record.Paused = true
		c.markChanged(j)
	}
	return changed
}

func (c *Chronos) resume(s *framework.Session, members []*job) proto.Message {
	changed := &pb.GroupChanged{}
	for _, j := range members {
		if !j.record.Paused {
			continue
		}
		c.dropRetries(s, j)
		j.skipMissed(s.Now())
		if j.record.Paused = false; j.isEnabled() {
			changed.Jobs = append(changed.Jobs, j.name())
		}
		c.markChanged(j)
	}
	return changed
}

// deleteGroup refuses to delete the parent of a job in another group, because that job would inherit its schedule.
func (c *Chronos) deleteGroup(s *framework.Session, group string, members []*job) proto.Message {
	for _, j := range members {
		children := c.childrenOf(j.name())
		if at := slices.IndexFunc(children, func(child *job) bool { return !child.isIn(group) }); at >= 0 {
			other := "a job"
			if c.sees(children[at]) {
				other = fmt.Sprintf("job '%s'", children[at].name())
			}
			return refuse("%s of another group runs after job '%s'; change its parents first", other, j.name())
		}
	}
	changed := &pb.GroupChanged{}
	for _, j := range members {
		c.overriding(j.name(), func() *pb.Refused { return c.deleteJob(s, &pb.DeleteJob{Name: j.name()}) })
		changed.Jobs = append(changed.Jobs, j.name())
	}
	return changed
}
