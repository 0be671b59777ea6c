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

// levelOf returns the level that a job requires of Chronos; 0 if any version will do.
func levelOf(job *pb.Job) int32 {
	if hasNamedVolumes(job) || hasSecretsOrFiles(job) || job.GetConfined() {
		return int32(version.JobFields.Level)
	}
	return 0
}

// checkLevel refuses fields that a server doesn't support. A job that already uses one can still be changed.
func (c *Chronos) checkLevel(job *pb.Job, existing *job) *pb.Refused {
	if c.versions == nil || levelOf(job) == 0 || existing != nil && levelOf(existing.record.Job) > 0 {
		return nil
	}
	if err := version.JobFields.Check(c.versions); err != nil {
		return refuse("job '%s': %v", job.Name, err)
	}
	return nil
}

// isOutdated reports whether an agent must be upgraded for the runs of a job.
func (c *Chronos) isOutdated(job *pb.Job, agent string) bool {
	return c.versions != nil && version.Level(version.OfAgent(c.versions, agent)) < int(levelOf(job))
}

// keepLevel stores or removes the entry of a job after its definition has changed; job is nil if it was deleted.
func (c *Chronos) keepLevel(name string, job *pb.Job) {
	switch level := levelOf(job); {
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
