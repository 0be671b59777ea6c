package operation

import (
	"slices"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Unrecorded returns one committed revision with the apps as they run before a request, so that a rollback can return to them. It returns
// nil if they have the current revision, or if the project is partly applied. An app that doesn't work keeps its entry.
//
// The key is the newest version of the apps. Versions and keys come from one sequence, so no client has prepared anything under it.
func (p Project) Unrecorded(request *pb.StartOperation, c Cluster) []*pb.Revision {
	if p.IsOpen() || p.uncommitted(c) != nil {
		return nil
	}
	asked, current := request.Revision, p.newest(isCommitted)
	r := &pb.Revision{Number: p.Last().GetNumber() + 1, State: pb.Revision_COMMITTED, Recorded: new(true)}
	ids := slices.Concat(asked.Apps, request.Remove)
	if r.Jobs = distinct(slices.Concat(asked.Jobs, asked.ChangedJobs)); current != nil {
		r.Jobs, r.ExactFiles = current.Jobs, current.ExactFiles
		for _, a := range current.Apps {
			ids = append(ids, a.Id)
		}
	}
	for _, id := range distinct(ids) {
		latest := c.Definition(id)
		if latest == nil {
			continue
		}
		a := &pb.RevisedApp{Id: id, Version: appOf(current, id).GetVersion()}
		if c.Condition(id) == Works {
			if !has(id, a.Version, c) {
				a.Changed, a.FormerVersion, r.Key = true, a.Version, max(r.Key, latest.GetVersion())
			}
			a.Version = latest.GetVersion()
		}
		a.Images = c.Images(c.Version(id, a.Version))
		r.Apps = append(r.Apps, a)
	}
	if r.StartedAt = r.Key; r.Key <= p.Last().GetKey() || r.Key >= asked.Key {
		return nil
	}
	return []*pb.Revision{r}
}
