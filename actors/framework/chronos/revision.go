package chronos

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/calls"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/consequence"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/version"
)

// The jobs of a Compose project change with its revision. A client prepares them, and Chronos applies them when the master reports the
// commit. They stay for rollbacks while the master lists the revision. The jobs of other files are prepared in the same way, and each
// changes with a step; see step.go.

const (
	keyRevision    = "chronos/revision"
	revisionFormat = 1
	// maxRevisionBytes applies to each top-level group, except for the admins of /. An empty revision counts as minRevisionBytes.
	maxRevisionBytes, minRevisionBytes = 32 << 20, 4 << 10
)

func keyOf(r *pb.RevisionRecord) string { return keyRevision + r.Group + "@" + r.Key }

func (c *Chronos) revision(group, key string) *pb.RevisionRecord {
	return ordered.First(c.revisions.Get(group), func(r *pb.RevisionRecord) bool { return r.Key == key })
}

func noSuchRevision(group string) *pb.Refused {
	return refuse("Chronos doesn't have the jobs of this revision of %s; apply its files", group)
}

// prepareRevision returns the response to a request.
func (c *Chronos) prepareRevision(s *framework.Session, msg *pb.PrepareRevision) proto.Message {
	r := &pb.RevisionRecord{
		Format: revisionFormat, Group: msg.Group, Key: msg.Key, Jobs: slices.Clone(msg.Jobs), Remove: msg.Remove, Author: c.caller, Unlisted: s.Now().UnixMilli(),
		ForSteps: msg.ForSteps,
	}
	prepared := &pb.RevisionPrepared{}
	if msg.Restores != "" {
		var refused *pb.Refused
		if r.Jobs, refused = c.restoredJobs(msg); refused != nil {
			return refused
		}
	}
	if refused := c.admitRevision(s, r); refused != nil {
		return refused
	}
	var puts []*pb.PutJob
	for _, job := range r.Jobs {
		puts = append(puts, putOf(job))
	}
	for n, planned := range c.planned(s, puts) {
		if planned.Refused != "" {
			return refuse("%s", planned.Refused)
		}
		if r.Jobs[n] = proto.CloneOf(planned.After); !proto.Equal(planned.Before, planned.After) {
			prepared.Changes = append(prepared.Changes, planned)
		}
	}
	c.addRevision(s, r)
	c.keepRevision(r)
	return prepared
}

func putOf(job *pb.Job) *pb.PutJob { return &pb.PutJob{Job: job, Dependent: len(job.Parents) > 0} }

func (c *Chronos) admitRevision(s *framework.Session, r *pb.RevisionRecord) (refused *pb.Refused) {
	unsupported := version.CheckMaster(c.versions, "revisions of projects")
	check := references.CheckRevision
	if r.ForSteps {
		check = references.CheckStepKey
	}
	switch err := check(r.Group, r.Key); {
	case err != nil:
		return refuse("%v", err)
	case unsupported != nil && len(c.versions.GetServers()) > 0:
		return refuse("%v", unsupported)
	case c.revision(r.Group, r.Key).GetNumber() != 0:
		return refuse("the revision of %s with the key %s has already started", r.Group, r.Key)
	}
	for _, job := range r.Jobs {
		if job.Group() != r.Group && !r.ForSteps {
			return refuse("job '%s' is not in the group %s of the revision", job.Name, r.Group)
		}
		refused = cmp.Or(refused, c.authorize(putOf(job)))
	}
	for _, name := range r.Remove {
		refused = cmp.Or(refused, c.authorize(&pb.DeleteJob{Name: name}))
	}
	for _, share := range c.rights().Shares(rights.Deployer, r.Group) {
		size := proto.Size(r)
		for group, all := range c.revisions.All() {
			for _, other := range all {
				if share.Contains(group) && !isObsolete(s, other, nil) {
					size += max(proto.Size(other), minRevisionBytes)
				}
			}
		}
		if size > share.Limit(maxRevisionBytes) {
			return &pb.Refused{Status: unprocessable, Message: fmt.Sprintf("the jobs in the revisions of %s exceed the limit of %d MB; "+
				"those of deleted projects and of revisions that never started expire after a day", share.Group, share.Limit(maxRevisionBytes)>>20)}
		}
	}
	return refused
}

// restoredJobs returns the jobs of a rollback, or refuses it. A job that belongs to another group now stays there.
func (c *Chronos) restoredJobs(msg *pb.PrepareRevision) (jobs []*pb.Job, refused *pb.Refused) {
	earlier := c.revision(msg.Group, msg.Restores)
	restored := earlier.GetJobs()
	if msg.Recorded {
		isLater := func(r *pb.RevisionRecord) bool { return r.Committed && r.Key > msg.Restores }
		restored = ordered.First(c.revisions.Get(msg.Group), isLater).GetFormer()
	} else if !earlier.GetCommitted() {
		return nil, noSuchRevision(msg.Group)
	}
	var all []*consequence.Consequence
	for _, job := range restored {
		latest := c.stored(job.Name)
		if job = proto.CloneOf(job); latest == nil || latest.Group() == msg.Group {
			job.Disabled = cmp.Or(latest, job).Disabled
			jobs, all = append(jobs, job), append(all, rollbackConsequences(latest, job)...)
		}
	}
	acceptance := msg.Acceptance
	if msg.Force {
		acceptance = acceptance.Forced(all)
	}
	if missing := acceptance.Missing(all); missing != nil {
		return nil, &pb.Refused{Status: 409, Code: calls.CodeUnaccepted, Message: consequence.Explain(missing), Consequences: missing}
	}
	return jobs, nil
}

// rollbackConsequences compares a job with its earlier definition. latest is nil if the job was deleted.
func rollbackConsequences(latest, earlier *pb.Job) []*consequence.Consequence {
	one := func(kind, text string) []*consequence.Consequence {
		return []*consequence.Consequence{consequence.New(kind, earlier.Name, "job %s %s", earlier.Name, text)}
	}
	writes := slices.ContainsFunc(dataVolumes(earlier), func(v *pb.Volume) bool { return v.Mode != "RO" })
	switch {
	case latest == nil && writes:
		return one(consequence.RevertImage, "was deleted, and writes again to files that may have changed since")
	case latest == nil:
	case !slices.EqualFunc(dataVolumes(latest), dataVolumes(earlier), func(a, b *pb.Volume) bool { return proto.Equal(a, b) }):
		return one(consequence.LeaveData, "gets its earlier volumes")
	case writes && latest.Container.Image != earlier.Container.Image:
		return one(consequence.RevertImage, "runs its earlier image on files that "+latest.Container.Image+" may have converted")
	}
	return nil
}

func dataVolumes(job *pb.Job) []*pb.Volume {
	return slices.DeleteFunc(slices.Clone(job.GetContainer().GetVolumes()), func(v *pb.Volume) bool {
		return v.Persistent == nil && v.External == nil && v.HostPath == ""
	})
}

// addRevision adds or replaces a record. Those of a group are sorted by key.
func (c *Chronos) addRevision(s *framework.Session, r *pb.RevisionRecord) {
	all := append(slices.DeleteFunc(c.revisions.Get(r.Group), func(other *pb.RevisionRecord) bool { return other.Key == r.Key }), r)
	slices.SortFunc(all, func(a, b *pb.RevisionRecord) int { return cmp.Compare(a.Key, b.Key) })
	c.revisions.Set(r.Group, all)
	s.WatchRevisions()
}

func (c *Chronos) restoreRevision(s *framework.Session, r *pb.RevisionRecord) error {
	if r.Format > revisionFormat {
		return fmt.Errorf("the revision has the format %d of a newer version; upgrade this instance", r.Format)
	}
	c.addRevision(s, r)
	c.referToRevision(r)
	return nil
}

func (c *Chronos) keepRevision(r *pb.RevisionRecord) {
	c.journal.Keep(keyOf(r), r)
	c.referToRevision(r)
}

// referToRevision keeps the images of a listed revision.
func (c *Chronos) referToRevision(r *pb.RevisionRecord) {
	needed := &references.Definition{Kind: images.Revision, Id: r.Group}
	for _, job := range slices.Concat(r.Jobs, r.Former) {
		if r.Unlisted == 0 && c.config.PublishReferences {
			needed.Images = append(needed.Images, exposure.ReferencesOfJob(job).Images...)
		}
	}
	c.journal.Refer(keyOf(r), r.Group, needed)
}

// Revised implements framework.Revising.
func (c *Chronos) Revised(s *framework.Session, projects []*references.Project, complete bool) {
	byGroup := map[string]*references.Project{}
	for _, project := range projects {
		byGroup[project.Group] = project
	}
	for group, all := range c.revisions.All() {
		project := byGroup[group]
		for _, r := range all {
			if project != nil || complete {
				c.followRevision(s, r, project.Find(r.Key))
			}
		}
		c.forgetRevisions(group, func(r *pb.RevisionRecord) bool { return isObsolete(s, r, project) })
	}
	c.takeSteps(s, projects, complete)
	c.settle(s)
}

// forgetRevisions removes the matching revisions of a project.
func (c *Chronos) forgetRevisions(group string, matches func(*pb.RevisionRecord) bool) {
	var kept []*pb.RevisionRecord
	for _, r := range c.revisions.Get(group) {
		if matches(r) {
			c.journal.Forget(keyOf(r))
		} else {
			kept = append(kept, r)
		}
	}
	if c.revisions.Set(group, kept); kept == nil {
		c.revisions.Delete(group)
	}
}

func isObsolete(s *framework.Session, r *pb.RevisionRecord, project *references.Project) bool {
	if r.ForSteps { // No later revision replaces it.
		project = nil
	}
	return r.Unlisted != 0 && project.IsObsolete(r.Key, s.Now().Sub(time.UnixMilli(r.Unlisted)))
}

// followRevision applies the master's entry for a revision; nil if it isn't listed.
func (c *Chronos) followRevision(s *framework.Session, r *pb.RevisionRecord, listed *references.Revision) {
	switch {
	case listed == nil && r.Unlisted == 0:
		r.Unlisted = s.Now().UnixMilli()
	case listed != nil && (r.Unlisted != 0 || listed.Committed && !r.Committed):
		if r.Unlisted, r.Number = 0, listed.Number; listed.Committed && !r.Committed {
			c.commit(s, r)
		}
	default:
		return
	}
	c.changed = true
	c.keepRevision(r)
}

// commit changes the jobs of a revision.
func (c *Chronos) commit(s *framework.Session, r *pb.RevisionRecord) {
	r.Refusals, r.Former = map[string]string{}, c.presentJobs(r)
	change := func(name string, job *pb.Job) {
		if slices.Contains(r.Overridden, name) {
			return
		}
		if refused := c.changePrepared(s, r, name, job); refused != nil {
			r.Refusals[name] = refused.Message
		}
	}
	for _, job := range r.Jobs {
		change(job.Name, job)
	}
	for _, name := range r.Remove {
		change(name, nil)
	}
	r.Committed, r.Author = true, nil
}

// changePrepared gives a job its prepared definition, or removes it if that is nil. It has the permissions of the author. The preparation
// has checked the versions of the servers.
func (c *Chronos) changePrepared(s *framework.Session, r *pb.RevisionRecord, name string, job *pb.Job) (refused *pb.Refused) {
	versions := c.versions
	c.caller, c.versions = r.Author, nil
	switch j, removal := c.jobs[name], (&pb.DeleteJob{Name: name}); {
	case job == nil && j != nil:
		if refused = c.authorize(removal); refused == nil {
			refused = c.deleteJob(s, removal)
		}
	case job != nil && (j == nil || !proto.Equal(definitionOf(authorizedPart(j.record)), job)):
		put := putOf(proto.CloneOf(job))
		put.Job.Confined = new(job.GetConfined()) // The preparation has decided this.
		if refused = c.authorize(put); refused == nil {
			refused = c.putJob(s, put)
		}
	}
	c.caller, c.versions = nil, versions
	return refused
}

// presentJobs returns the definitions of the project's jobs that a revision names, parents first.
func (c *Chronos) presentJobs(r *pb.RevisionRecord) (jobs []*pb.Job) {
	names := slices.Clone(r.Remove)
	for _, job := range r.Jobs {
		names = append(names, job.Name)
	}
	var add func(name string)
	add = func(name string) {
		at, job := slices.Index(names, name), c.stored(name)
		if at < 0 || job == nil || job.Group() != r.Group {
			return
		}
		names = slices.Delete(names, at, at+1)
		for _, parent := range job.Parents {
			add(parent)
		}
		jobs = append(jobs, definitionOf(job))
	}
	for _, name := range slices.Clone(names) {
		add(name)
	}
	return jobs
}

// overriding handles the request for a single job, and keeps prepared revisions from undoing it. A job that is only disabled or enabled
// still gets its new definition.
func (c *Chronos) overriding(name string, handle func() *pb.Refused) *pb.Refused {
	before := c.stored(name)
	if refused := handle(); refused != nil {
		return refused
	}
	after := c.stored(name)
	for all := range c.revisions.Values() {
		for _, r := range all {
			prepared := ordered.First(r.Jobs, func(job *pb.Job) bool { return job.Name == name })
			switch {
			case r.Refusals[name] != "":
				delete(r.Refusals, name)
			case r.Committed, prepared == nil && !slices.Contains(r.Remove, name), slices.Contains(r.Overridden, name):
				continue
			case before == nil || after == nil || !onlyPauses(before, after):
				r.Overridden = append(r.Overridden, name)
			case prepared != nil:
				prepared.Disabled = after.Disabled
			}
			c.keepRevision(r)
		}
	}
	return nil
}

// stored returns nil if a job doesn't exist.
func (c *Chronos) stored(name string) *pb.Job {
	if j := c.jobs[name]; j != nil {
		return j.record.Job
	}
	return nil
}

// findRevision returns the response to a request.
func (c *Chronos) findRevision(msg *pb.FindRevision) proto.Message {
	r := c.revision(msg.Group, msg.Key)
	if r == nil {
		return noSuchRevision(msg.Group)
	}
	found := &pb.RevisionFound{Committed: r.Committed, Overridden: slices.Clone(r.Overridden), Refusals: maps.Clone(r.Refusals)}
	for _, job := range r.Jobs {
		if latest := c.stored(job.Name); latest == nil || latest.Group() != r.Group || !proto.Equal(definitionOf(latest), job) {
			found.Modified = append(found.Modified, job.Name)
		}
	}
	return found
}

// revisionTroubles reports the jobs that the last commit of a project couldn't change.
func (c *Chronos) revisionTroubles() (found []*trouble.Trouble) {
	for group, all := range c.revisions.All() {
		var last *pb.RevisionRecord
		for _, r := range all {
			if r.Committed && r.Unlisted == 0 {
				last = r
			}
		}
		for _, name := range sortedKeys(last.GetRefusals()) {
			found = append(found, &trouble.Trouble{
				Kind: "revision_incomplete", Group: group, Affected: []string{"job " + name}, AffectedCount: 1,
				Text: fmt.Sprintf("project %s is partly applied: job %s lacks revision %d: %s. Apply the file again", group, name, last.Number, last.Refusals[name]),
				Step: reason.Do(reason.ListRevisions, group),
			})
		}
	}
	return found
}
