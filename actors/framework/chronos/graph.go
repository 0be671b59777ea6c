package chronos

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/chronos"
)

// link adds a job to the children of its parents, and unlink removes it.
func (c *Chronos) link(j *job) {
	for _, parent := range j.record.Job.Parents {
		if c.children[parent] == nil {
			c.children[parent] = map[string]bool{}
		}
		c.children[parent][j.name()] = true
	}
}

func (c *Chronos) unlink(j *job) {
	for _, parent := range j.record.Job.Parents {
		if delete(c.children[parent], j.name()); len(c.children[parent]) == 0 {
			delete(c.children, parent)
		}
	}
}

// childrenOf returns the jobs that run after a job, sorted by name.
func (c *Chronos) childrenOf(name string) []*job {
	var children []*job
	for _, child := range sortedKeys(c.children[name]) {
		children = append(children, c.jobs[child])
	}
	return children
}

// cycle returns a path from a job to itself through these parents; empty if there is none.
func (c *Chronos) cycle(name string, parents []string) string {
	from := map[string]string{} // the child from which each job was reached
	queue := slices.Clone(parents)
	for _, parent := range parents {
		from[parent] = name
	}
	for ; len(queue) > 0; queue = queue[1:] {
		if queue[0] == name {
			way := []string{name}
			for at := from[name]; at != name; at = from[at] {
				way = append(way, at)
			}
			return strings.Join(append(way, name), " -> ")
		}
		if j := c.jobs[queue[0]]; j != nil {
			for _, parent := range j.record.Job.Parents {
				if _, seen := from[parent]; !seen {
					from[parent] = queue[0]
					queue = append(queue, parent)
				}
			}
		}
	}
	return ""
}

// fireChildren starts the jobs whose parents have all succeeded since the job's last run. A parent that is running
// again must succeed again, since only its latest run counts.
func (c *Chronos) fireChildren(s *framework.Session, parent *job) {
	now := s.Now().UnixMilli()
	for _, child := range c.childrenOf(parent.name()) {
		r := child.record
		if r.Successes == nil {
			r.Successes = map[string]int32{}
		}
		r.Successes[parent.name()]++
		isMissing := slices.ContainsFunc(r.Job.Parents, func(name string) bool {
			other := c.jobs[name]
			return r.Successes[name] == 0 || other != nil && other != parent && other.isActive()
		})
		waits := slices.ContainsFunc(r.Wishes, func(wish *pb.Wish) bool { return wish.Attempt == 0 && !wish.ByHand })
		if !isMissing && child.isEnabled() && !waits {
			r.Wishes = append(r.Wishes, &pb.Wish{Due: now})
		}
		c.markChanged(child)
	}
}

// isActive reports whether the job is running, waiting to run or waiting for a retry.
func (j *job) isActive() bool {
	return slices.ContainsFunc(j.record.Runs, func(run *pb.Run) bool { return !j.isUnreachable(run) }) ||
		slices.ContainsFunc(j.record.Wishes, func(wish *pb.Wish) bool { return wish.ByHand || j.isEnabled() })
}

// deleteJob deletes a job and kills its runs. Its children then depend on its parents, or inherit the future runs of its
// schedule if there are none.
func (c *Chronos) deleteJob(s *framework.Session, msg *pb.DeleteJob) *pb.Refused {
	j := c.jobs[msg.Name]
	if j == nil {
		return noSuchJob(msg.Name)
	}
	for _, child := range c.childrenOf(msg.Name) {
		c.unlink(child)
		r := child.record
		r.Job = proto.CloneOf(r.Job)
		r.Job.Parents = slices.DeleteFunc(r.Job.Parents, func(parent string) bool { return parent == msg.Name })
		for _, parent := range j.record.Job.Parents {
			if !slices.Contains(r.Job.Parents, parent) {
				r.Job.Parents = append(r.Job.Parents, parent)
			}
		}
		delete(r.Successes, msg.Name)
		if len(r.Job.Parents) == 0 {
			r.Job.Schedule, r.Job.ScheduleTimeZone = j.record.Job.Schedule, j.record.Job.ScheduleTimeZone
			r.Next, r.Left = j.record.Next, j.record.Left
			child.skipMissed(s.Now())
		}
		c.link(child)
		c.markChanged(child)
	}
	for _, run := range j.record.Runs {
		delete(c.runs, run.TaskId)
		c.requestKill(s, run)
		c.kill(s, run.TaskId)
	}
	c.notify(s, j, "", "Your job '%s' was deleted!", msg.Name)
	c.unlink(j)
	delete(c.jobs, msg.Name)
	c.waiting.Delete(msg.Name)
	c.journal.Forget(keyJob + msg.Name)
	c.journal.Refer(msg.Name, "")
	c.keepLevel(msg.Name, nil)
	c.reviewClaims(msg.Name, nil)
	return nil
}
