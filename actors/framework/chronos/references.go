package chronos

import (
	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/references"
)

// refer updates the references of a stored job.
func (c *Chronos) refer(job *pb.Job) {
	if c.config.PublishReferences {
		c.journal.Refer(job.Name, job.Group(), exposure.ReferencesOfJob(job))
	}
}

// restoreReferences publishes the references of all jobs after the stored state was loaded.
func (c *Chronos) restoreReferences(s *framework.Session) {
	if !c.config.PublishReferences {
		return
	}
	s.PublishReferences("/")
	for _, name := range sortedKeys(c.jobs) {
		c.refer(c.jobs[name].record.Job)
	}
}

// Disconnected implements framework.Disconnecting.
func (c *Chronos) Disconnected(*framework.Session, string) { c.connected = false }

// requireMaster refuses a job whose references need the master's confirmation while Chronos is disconnected. The job couldn't be stored
// until the next subscription, and all later requests would wait behind it.
func (c *Chronos) requireMaster(job *pb.Job) *pb.Refused {
	if c.config.PublishReferences && !c.connected && references.NeedConfirmation(c.journal.References(job.Name), []*references.Definition{exposure.ReferencesOfJob(job)}) {
		return &pb.Refused{
			Status: unavailable, Message: "The master must confirm the images, secrets and volumes of job '" + job.Name + "', but Chronos is not connected to it; see `troupe trouble`",
		}
	}
	return nil
}
