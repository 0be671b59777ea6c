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

// storedHistory lists the jobs in the revisions of a group and its subgroups.
func (c *Chronos) storedHistory(group string) *marathonpb.HistoryFound {
	var names []string
	for project, all := range c.revisions.All() {
		if !(rights.Share{Group: group}).Contains(project) {
			continue
		}
		for _, r := range all {
			for _, job := range r.Jobs {
				names = append(names, job.Name)
			}
		}
	}
	return &marathonpb.HistoryFound{Names: slices.Compact(slices.Sorted(slices.Values(names)))}
}

// deleteHistory removes those revisions of a group and its subgroups that the master doesn't list.
func (c *Chronos) deleteHistory(s *framework.Session, group string) {
	for project := range c.revisions.All() {
		if (rights.Share{Group: group}).Contains(project) {
			c.forgetRevisions(project, func(r *pb.RevisionRecord) bool { return r.Unlisted != 0 })
		}
	}
	c.journal.Answer(s, c.storedHistory(group))
}
