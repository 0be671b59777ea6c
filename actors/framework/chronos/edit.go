package chronos

import (
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/internal/merge"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/rights"
)

// putEdit changes a job to a definition that was made from an earlier one, in a form or an editor. Others may have changed the job since.
func (c *Chronos) putEdit(s *framework.Session, msg *pb.PutJob) *pb.Refused {
	name := msg.Job.GetName()
	if refused := c.authorizeJob(msg.Job, rights.Deployer); refused != nil { // Even in a plan, conflicts tell about hidden values.
		return refused
	}
	if msg.Base.Name != name {
		return refuse("an edit can't rename the job '%s' to '%s'", msg.Base.Name, name)
	}
	if c.jobs[name] == nil {
		return outdated(name, "was deleted during your edit")
	}
	merged, err := merge.Edit(c.withDefaults(msg.Base), c.withDefaults(msg.Job), definitionOf(c.jobs[name].record.Job))
	if err != nil {
		return outdated(name, err.Error())
	}
	return c.putJob(s, putOf(merged))
}

const preconditionFailed = 412

func outdated(name, reason string) *pb.Refused {
	return &pb.Refused{Status: preconditionFailed, Message: "job '" + name + "' " + reason}
}

// withDefaults returns a completed copy of a client's definition.
func (c *Chronos) withDefaults(job *pb.Job) *pb.Job {
	job = definitionOf(job)
	_ = c.complete(job, len(job.Parents) > 0) // Only the result of the merge must be valid. A former parent may be gone.
	return job
}
