package chronos

import (
	"slices"

	"github.com/troupe-project/troupe/actors"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/rights"
)

// rights returns the permissions of the current request's sender.
func (c *Chronos) rights() rights.Set { return c.caller.GetRights() }

const forbidden = 403

// sees reports whether the sender of the current request may view a job.
func (c *Chronos) sees(j *job) bool { return c.rights().Level(j.record.Job.Group()) >= rights.Viewer }

func (c *Chronos) require(level rights.Level, group string) *pb.Refused {
	if err := c.rights().Require(level, group); err != nil {
		return &pb.Refused{Status: forbidden, Message: err.Error()}
	}
	return nil
}

// authorize checks a request for one job. A job that the sender may not view is treated like one that doesn't exist.
func (c *Chronos) authorize(msg actors.Message) *pb.Refused {
	if put, ok := msg.(*pb.PutJob); ok {
		return c.authorizeJob(put.Job, rights.Deployer)
	}
	request, named := msg.(interface{ GetName() string })
	if !named || c.jobs[request.GetName()] == nil {
		return nil
	}
	j := c.jobs[request.GetName()]
	if !c.sees(j) {
		return noSuchJob(j.name())
	}
	if _, reads := msg.(*pb.FindJobs); reads {
		return nil
	}
	return c.require(rights.Deployer, j.record.Job.Group())
}

// authorizeJob checks a new definition. It requires the level in its group, and in that of the job that it replaces.
func (c *Chronos) authorizeJob(job *pb.Job, level rights.Level) *pb.Refused {
	if refused := c.require(level, job.Group()); refused != nil {
		if job.Group() == "/" {
			refused.Message += ". The variable TROUPE_GROUP puts a job into a group"
		}
		return refused
	}
	var parents []string
	if before := c.jobs[job.GetName()]; before != nil {
		if !c.sees(before) {
			return &pb.Refused{Status: forbidden, Message: "Not authorized: another group has a job '" + job.GetName() + "'; choose another name"}
		}
		if refused := c.require(level, before.record.Job.Group()); refused != nil {
			return refused
		}
		parents = before.record.Job.Parents
	}
	for _, name := range job.GetParents() {
		if parent := c.jobs[name]; parent != nil && !c.sees(parent) && !slices.Contains(parents, name) {
			return &pb.Refused{Status: forbidden, Message: "Not authorized: the parent '" + name + "' belongs to another group"}
		}
	}
	return nil
}
