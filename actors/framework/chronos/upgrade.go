package chronos

import (
	"errors"

	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/version"
)

// keyLevel is the prefix of an additional entry for each job that needs a level of version.Features. An instance of an
// earlier version then refuses to lead, instead of running the job without the fields that it doesn't know.
const keyLevel = "chronos/level/"

// checkLevel refuses fields that a server doesn't support.
func (c *Chronos) checkLevel(job *pb.Job, existing *job) (refused *pb.Refused) {
	var before *pb.Job
	if existing != nil {
		before = existing.record.Job
	}
	version.Job.Check(c.versions, before, job, func(_ string, err error) { refused = refuse("job '%s': %v", job.Name, err) })
	return refused
}

// isOutdated reports whether an agent must be upgraded for the runs of a job.
func (c *Chronos) isOutdated(job *pb.Job, agent string) bool {
	return c.versions != nil && version.Level(version.OfAgent(c.versions, agent)) < version.Job.Level(job, version.Agents)
}

// keepLevel stores or removes the entry of a job after its definition has changed; job is nil if it was deleted.
func (c *Chronos) keepLevel(name string, job *pb.Job) {
	switch level := int32(version.Job.Level(job, version.Servers)); {
	case level == c.levels.Get(name):
	case level == 0:
		c.levels.Delete(name)
		c.journal.Forget(keyLevel + name)
	default:
		c.levels.Set(name, level)
		c.journal.Keep(keyLevel+name, wrapperspb.Int32(level))
	}
}

// restoreLevel handles an entry of keepLevel.
func (c *Chronos) restoreLevel(name string, level int32) error {
	if int(level) > version.Level(version.Reported()) {
		return errors.New("the job uses a feature of a newer version; upgrade this instance")
	}
	c.levels.Set(name, level)
	return nil
}
