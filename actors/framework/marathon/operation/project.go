package operation

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/references"
)

// A revision gives a Compose project one version, although its apps, jobs and secrets are on different servers. A client gets a key from
// Marathon, and prepares the secrets and jobs under this key, which has no effect. The operation that changes the apps then starts the
// revision. Marathon publishes a commit with its references after it is durable, and the masters and Chronos make their parts current.
// These invariants hold:
//
//   - Only the last revision of a project can be open, and only an open one can be committed.
//   - Keys increase with the numbers, so a key starts at most one revision.
//   - A revision is committed only after each app that it has changed has worked with its definition. This includes the apps that it
//     has inherited from uncommitted revisions.

const (
	// kept is the number of revisions that a project keeps. Its last two commits stay even if they are older.
	kept = 10
	// keyLifetime is much shorter than the time for which the other servers keep a part whose revision hasn't started.
	keyLifetime = time.Hour
)

// Condition is the state of an app's latest definition. The worst one has the highest value.
type Condition int

// The conditions of apps.
const (
	Works Condition = iota
	Deploying
	Paused
	Failing
)

// Project contains the revisions of a group. The methods that only read accept one without a record.
type Project struct{ *pb.ProjectRecord }

// Last returns the newest revision; nil if there is none.
func (p Project) Last() *pb.Revision {
	if all := p.GetRevisions(); len(all) > 0 {
		return all[len(all)-1]
	}
	return nil
}

// IsOpen reports whether the last revision can still be committed.
func (p Project) IsOpen() bool { return p.Last() != nil && p.Last().State < pb.Revision_FAILED }

func isCommitted(r *pb.Revision) bool { return r.GetState() == pb.Revision_COMMITTED }

// newest returns the newest matching revision; nil if there is none.
func (p Project) newest(matches func(*pb.Revision) bool) *pb.Revision {
	for _, r := range slices.Backward(p.GetRevisions()) {
		if matches(r) {
			return r
		}
	}
	return nil
}

func appOf(r *pb.Revision, id string) *pb.RevisedApp {
	return ordered.First(r.GetApps(), func(a *pb.RevisedApp) bool { return a.Id == id })
}

// Versions returns the versions of an app that the revisions name.
func (p Project) Versions(id string) (versions []string) {
	for _, r := range p.GetRevisions() {
		if a := appOf(r, id); a != nil {
			versions = append(versions, a.Version, a.FormerVersion)
		}
	}
	return versions
}

// NewRevision returns the revision that a request would start, before its operation has changed anything.
func (p Project) NewRevision(request *pb.StartOperation, c Cluster) (*pb.Revision, *pb.Refused) {
	if refused := p.check(request, c); refused != nil {
		return nil, refused
	}
	asked, last := request.Revision, p.Last()
	next := &pb.Revision{
		Number: last.GetNumber() + 1, Key: asked.Key, Author: request.Caller.GetPrincipal(), StartedAt: c.Now().UTC().Format(values.TimeFormat),
		Jobs: asked.Jobs, ChangedJobs: asked.ChangedJobs, Secrets: asked.Secrets, Restores: asked.Restores, AwaitedRemovals: asked.AwaitedRemovals,
	}
	isExact := asked.ExactFiles
	if next.Restores != 0 {
		isExact = p.numbered(next.Restores).GetExactFiles()
	}
	if isExact {
		next.ExactFiles = new(true)
	}
	for _, id := range distinct(asked.Apps) {
		a := &pb.RevisedApp{Id: id, Version: c.Definition(id).GetVersion()}
		if earlier := p.uncommittedChange(id, c); earlier != nil {
			a.Changed, a.FormerVersion, a.Awaited = true, earlier.FormerVersion, true
		}
		next.Apps = append(next.Apps, a)
	}
	return next, nil
}

// uncommittedChange returns the entry of the uncommitted revision whose definition an app has; nil if there is none. That needn't be the
// last revision, because an abort returns the app to the one before.
func (p Project) uncommittedChange(id string, c Cluster) *pb.RevisedApp {
	for _, r := range slices.Backward(p.GetRevisions()) {
		if isCommitted(r) {
			break
		}
		if a := appOf(r, id); hasMoved(a, c) && has(id, a.Version, c) {
			return a
		}
	}
	return nil
}

func (p Project) check(request *pb.StartOperation, c Cluster) *pb.Refused {
	asked, last := request.Revision, p.Last()
	if err := references.CheckRevision(asked.Group, asked.Key); err != nil {
		return refusal.Invalid("%v", err)
	}
	for _, id := range slices.Concat(asked.Apps, asked.AwaitedRemovals) {
		if !appid.Inside(id, asked.Group) {
			return refusal.Invalid("The app %s is not in the group %s of the revision", id, asked.Group)
		}
	}
	switch issued, _ := time.Parse(values.TimeFormat, asked.Key); {
	case asked.Key <= last.GetKey():
		return refusal.Outdated("Revision %d of %s has started meanwhile; run the command again", last.Number, asked.Group)
	case c.Now().Sub(issued) > keyLifetime:
		return refusal.Outdated("The prepared revision of %s has expired; run the command again", asked.Group)
	case !p.IsOpen() || last.State == pb.Revision_FAILING || request.Settings.GetForce():
		return nil
	}
	// A revision in progress is replaced only by one that continues it.
	for _, a := range last.Apps {
		if a.Awaited && !slices.Contains(asked.Apps, a.Id) && !slices.Contains(request.Remove, a.Id) {
			return refusal.Deploying("Revision %d of %s is still deploying %s; wait for it, or replace it with --force", last.Number, asked.Group, a.Id)
		}
	}
	return nil
}

// Baselines returns the versions to which a failure of the next revision returns its apps, as far as the current revision has shown that
// they work.
func (p Project) Baselines(next *pb.Revision, c Cluster) map[string]string {
	versions, current := map[string]string{}, p.newest(isCommitted)
	for _, a := range next.Apps {
		if version := cmp.Or(a.FormerVersion, a.Version); areAlike(c.Version(a.Id, version), c.Version(a.Id, appOf(current, a.Id).GetVersion()), c) {
			versions[a.Id] = version
		}
	}
	return versions
}

// With returns a copy of the project in which an operation has started the last of these revisions.
func (p Project) With(added []*pb.Revision, operationID string) Project {
	p = Project{proto.CloneOf(p.ProjectRecord)}
	for _, r := range added {
		p.start(r)
	}
	if added != nil {
		p.Last().OperationId = operationID
	}
	return p
}

// start adds the result of NewRevision, which replaces an open revision.
func (p Project) start(next *pb.Revision) {
	if last := p.Last(); last.GetState() == pb.Revision_FAILING {
		last.State = pb.Revision_FAILED
	} else if p.IsOpen() {
		last.State = pb.Revision_REPLACED
	}
	p.Revisions = append(p.Revisions, next)
	current := p.newest(isCommitted)
	former := p.newest(func(r *pb.Revision) bool { return isCommitted(r) && r != current })
	p.Revisions = slices.DeleteFunc(p.Revisions, func(r *pb.Revision) bool { return r.Number+kept <= next.Number && r != current && r != former })
}

// has reports whether an app differs from one of its versions at most in its size.
func has(id, version string, c Cluster) bool {
	return areAlike(c.Definition(id), c.Version(id, version), c)
}

func areAlike(a, b *pb.App, c Cluster) bool {
	return a != nil && b != nil && (a == b || definition.SameExceptSize(a, b) && slices.EqualFunc(c.Images(a), c.Images(b), isSameImage))
}

// isSameImage compares digests only if both are known.
func isSameImage(a, b string) bool {
	return strings.HasPrefix(a+"@", b+"@") || strings.HasPrefix(b, a+"@")
}

// hasMoved reports whether a changed app exists, and hasn't returned to its former version. a can be nil.
func hasMoved(a *pb.RevisedApp, c Cluster) bool {
	return a.GetChanged() && c.Definition(a.Id) != nil && !has(a.Id, a.FormerVersion, c)
}
