package chronos

import (
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/actors"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	marathonpb "github.com/troupe-project/troupe/messages/marathon"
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

// authorize is the table of permissions: it lists each request with the level and the job that it requires. Receive
// checks it before any handler runs. A request that isn't listed is refused.
func (c *Chronos) authorize(msg actors.Message) *pb.Refused {
	switch msg := msg.(type) {
	case *pb.FindJobs: // A list omits the jobs that the sender may not view.
		return c.requireFor(rights.Viewer, msg.Name)
	case *pb.PlanJobs: // The plan has a refusal for each job that the sender may not view.
		return nil
	case *marathonpb.FindHistory:
		return c.require(rights.Viewer, msg.Group)
	case *marathonpb.DeleteHistory:
		return c.require(rights.Deployer, msg.Group)
	case *pb.ChangeGroup:
		return c.require(rights.Deployer, msg.Group)
	case *pb.FindRevision:
		return c.require(rights.Viewer, msg.Group)
	case *pb.PrepareRevision: // Its handler checks each job.
		return c.require(rights.Deployer, msg.Group)
	case *pb.PutJob:
		return c.authorizeJob(msg.Job, rights.Deployer)
	case *pb.DeleteJob, *pb.RunJob, *pb.MarkSuccess, *pb.KillRuns, *pb.AddProgress:
		return c.requireFor(rights.Deployer, msg.(interface{ GetName() string }).GetName())
	case interface{ GetCaller() *local.Caller }:
		return &pb.Refused{Status: forbidden, Message: fmt.Sprintf("Not authorized: no permission is defined for the request %T", msg)}
	}
	return nil // Timers have no sender, and the gateway requires a level in / for requests without the field caller.
}

// requireFor treats a job that the sender may not view like one that doesn't exist.
func (c *Chronos) requireFor(level rights.Level, name string) *pb.Refused {
	switch j := c.jobs[name]; {
	case j == nil:
		return nil
	case !c.sees(j):
		return noSuchJob(name)
	default:
		return c.require(level, j.record.Job.Group())
	}
}

// authorizeJob checks a new definition. It requires the level in its group, and in that of the job that it replaces.
func (c *Chronos) authorizeJob(job *pb.Job, level rights.Level) *pb.Refused {
	if refused := c.require(level, job.Group()); refused != nil {
		if job.Group() == "/" {
			refused.Message += ". Put the job into a group with `troupe job add --group=GROUP`, or with its variable TROUPE_GROUP"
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
