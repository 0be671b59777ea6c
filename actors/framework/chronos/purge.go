package chronos

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/chronos"
	marathonpb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
)

// The revisions of a deleted project keep the definitions of its jobs for a day. A purge removes them with the same requests as the
// history of its apps.

// storedHistory lists the jobs of a group and its subgroups in all revisions.
func (c *Chronos) storedHistory(group string) *marathonpb.HistoryFound {
	var names []string
	for all := range c.revisions.Values() {
		for _, r := range all {
			names = append(names, jobsIn(r, group)...)
		}
	}
	return &marathonpb.HistoryFound{Names: slices.Compact(slices.Sorted(slices.Values(names)))}
}

// jobsIn returns the names of a record's jobs in a group and its subgroups. The record of steps can have jobs of any group.
func jobsIn(r *pb.RevisionRecord, group string) (names []string) {
	for _, job := range slices.Concat(r.Jobs, r.Former) {
		if (rights.Share{Group: group}).Contains(job.Group()) {
			names = append(names, job.Name)
		}
	}
	return names
}

// deleteHistory removes those revisions of a group and its subgroups that the master doesn't list.
func (c *Chronos) deleteHistory(s *framework.Session, group string) {
	for project := range c.revisions.All() {
		c.forgetRevisions(project, func(r *pb.RevisionRecord) bool {
			return r.Unlisted != 0 && ((rights.Share{Group: group}).Contains(project) || jobsIn(r, group) != nil)
		})
	}
	c.journal.Answer(s, c.storedHistory(group))
}
