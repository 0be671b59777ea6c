package chronos

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/trouble"
)

// An earlier version may have stored jobs that break the current rules. A leader checks all of them once, and reports each
// until it is corrected. A rule in package admission or confine.Fields is checked here without further steps.

// presentRules is the value of JobRecord.rules for new definitions of confined jobs.
const presentRules = 1

// audit returns the current rules that a stored job breaks.
func audit(record *pb.JobRecord) []*trouble.Trouble {
	job := record.Job
	found := confine.Audit{Object: "job " + job.Name}
	confine.Labels(job, nil, found.Report(confine.Ignored))
	if !job.GetConfined() {
		return found.Troubles
	}
	for i, volume := range job.GetContainer().GetVolumes() {
		if isUnauthorized(record, volume) {
			name := volumeName(job, volume)
			found.Report(confine.Stops)(volumePath(i), fmt.Errorf("the volume %s belongs to another group; remove it, or let a deployer of %s apply the job again", name, appid.Parent(name)))
		}
	}
	for _, violation := range violations(authorizedPart(record), job, nil) {
		found.Report(confine.Stops)(violation.Path, violation.Err)
	}
	confine.Fields(job, found.Report(confine.RefusesChanges))
	if record.Rules < presentRules {
		found.Report(confine.DependsOnAgent)("/container/image", confine.Registry(job.GetContainer().GetImage()))
	}
	return found.Troubles
}

// isUnauthorized reports whether a confined job has a volume of another group, and was stored without a check of its
// author's level there. Such a job doesn't start.
func isUnauthorized(record *pb.JobRecord, volume *pb.Volume) bool {
	job := record.Job
	return job.GetConfined() && record.Rules < presentRules && volume.Persistent != nil && appid.Parent(volumeName(job, volume)) != job.Group()
}

// authorizedPart returns a stored job without its unauthorized volumes. Applying the same definition adds them again.
func authorizedPart(record *pb.JobRecord) *pb.Job {
	unauthorized := func(volume *pb.Volume) bool { return isUnauthorized(record, volume) }
	if !slices.ContainsFunc(record.Job.GetContainer().GetVolumes(), unauthorized) {
		return record.Job
	}
	job := proto.CloneOf(record.Job)
	job.Container.Volumes = slices.DeleteFunc(job.Container.Volumes, unauthorized)
	return job
}

// outdatedTroubles reports the restored jobs that break a rule, and forgets those that were corrected or deleted.
func (c *Chronos) outdatedTroubles() (found []*trouble.Trouble) {
	c.outdated = slices.DeleteFunc(c.outdated, func(name string) bool {
		if c.jobs[name] == nil {
			return true
		}
		own := audit(c.jobs[name].record)
		found = append(found, own...)
		return len(own) == 0
	})
	return found
}
