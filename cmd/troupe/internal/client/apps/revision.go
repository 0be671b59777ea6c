package apps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/calls"
	chronospb "github.com/troupe-project/troupe/messages/chronos"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file reads the revisions of a project, and reports the outcome of one. The servers complete it without the command.

// Revision makes an operation start a revision; see pb.RevisionRequest.
type Revision struct {
	Group           string   `json:"group"`
	Key             string   `json:"key"`
	Apps            []string `json:"apps,omitempty"`
	Jobs            []string `json:"jobs,omitempty"`
	ChangedJobs     []string `json:"changedJobs,omitempty"`
	Secrets         []string `json:"secrets,omitempty"`
	AwaitedRemovals []string `json:"awaitedRemovals,omitempty"`
	Restores        uint32   `json:"restores,omitempty"`
	ExactFiles      bool     `json:"-"` // a parameter of the request
}

// ReadRevisions returns an empty result for the original Marathon.
func ReadRevisions(ctx context.Context, client marathonapi.Client, group, query string) (*pb.RevisionsFound, error) {
	found := &pb.RevisionsFound{}
	err := client.Get(ctx, "/v2/revisions"+(&url.URL{Path: group}).EscapedPath()+query, found)
	if rest.CodeOf(err) == calls.CodeUnknownPath {
		err = nil
	}
	return found, err
}

// RevisionWithKey returns nil if no revision has the key.
func RevisionWithKey(found *pb.RevisionsFound, key string) *pb.Revision {
	for _, r := range found.Revisions {
		if r.Key == key {
			return r
		}
	}
	return nil
}

// NewRevision returns the key for the next revision of a project; empty if it can have none, like the group /.
func (d Declared) NewRevision(ctx context.Context, group string) (string, error) {
	found, err := ReadRevisions(ctx, d.API, group, "?newKey=true")
	return found.Key, err
}

// LastRevision returns the key of a project's newest revision; empty if it has none.
func (d Declared) LastRevision(ctx context.Context, group string) (string, error) {
	found, err := ReadRevisions(ctx, d.API, group, "")
	if len(found.Revisions) == 0 {
		return "", err
	}
	return found.Revisions[0].Key, err
}

// IsPartlyApplied reports whether the last revision of a project is uncommitted, and apps differ from the current one.
func (d Declared) IsPartlyApplied(ctx context.Context, group string) (bool, error) {
	found, err := ReadRevisions(ctx, d.API, group, "")
	return len(found.Modified) > 0 && found.Revisions[0].State != pb.Revision_COMMITTED, err
}

// Conclude prints what has become of the jobs and secrets of a revision after its operation, and reports whether the revision is
// committed. verbs describes the change of each job, such as "created". hasFailed means that the caller reports a failure of apps.
func (f Rollouts) Conclude(ctx context.Context, out io.Writer, chronos jobs.Chronos, started *Revision, verbs map[string]string,
	hasFailed bool) (bool, error) {
	var r *pb.Revision
	err := f.Poll(ctx, "the commit of the revision", func() (bool, error) {
		found, err := ReadRevisions(ctx, f.API, started.Group, "")
		r = RevisionWithKey(found, started.Key)
		return r == nil || r.State != pb.Revision_DEPLOYING || *f.Detach || hasFailed, err
	})
	switch {
	case err != nil:
		return false, fmt.Errorf("the revision continues without this command; see `troupe app versions --group %s`: %w", started.Group, err)
	case r == nil && hasFailed: // Marathon has refused it.
		return false, nil
	case r == nil:
		return false, fmt.Errorf("the group %s was deleted meanwhile", started.Group)
	case r.State == pb.Revision_COMMITTED:
		return true, f.reportCommit(ctx, out, chronos, started, verbs)
	case r.State == pb.Revision_DEPLOYING || r.State == pb.Revision_PAUSED:
		when := map[bool]string{false: "when the apps have succeeded", true: "after the promotion"}[r.State == pb.Revision_PAUSED]
		for _, name := range started.Secrets {
			fmt.Fprintf(out, "secret %s: is changed %s\n", name, when)
		}
		for _, name := range started.ChangedJobs {
			fmt.Fprintf(out, "job %s: is %s %s\n", name, verbs[name], when)
		}
		return false, nil
	}
	return false, explainHeldBack(started, r, verbs, hasFailed)
}

// explainHeldBack returns the error for a revision that has failed or was replaced.
func explainHeldBack(started *Revision, r *pb.Revision, verbs map[string]string, hasFailed bool) error {
	var all []error
	reason := fmt.Sprintf("revision %d of %s has not succeeded", r.Number, started.Group)
	if r.State == pb.Revision_REPLACED {
		reason = fmt.Sprintf("a later revision of %s has replaced this one", started.Group)
	} else if !hasFailed {
		all = append(all, fmt.Errorf("%s; see `troupe trouble`", reason))
	}
	for _, name := range started.ChangedJobs {
		all = append(all, fmt.Errorf("job %s: not %s, because %s", name, verbs[name], reason))
	}
	for _, name := range started.Secrets {
		all = append(all, fmt.Errorf("secret %s: keeps its previous value for jobs and earlier versions. "+
			"If that value no longer works, set the new one: troupe secret set %[1]s", name))
	}
	if all == nil || hasFailed {
		return errors.Join(all...)
	}
	return cli.NotRunning(errors.Join(all...))
}

// reportCommit waits until Chronos has followed a commit.
func (f Rollouts) reportCommit(ctx context.Context, out io.Writer, chronos jobs.Chronos, started *Revision, verbs map[string]string) error {
	if len(started.ChangedJobs) == 0 {
		return nil
	}
	var found *chronospb.RevisionFound
	err := f.Poll(ctx, "Chronos", func() (_ bool, err error) {
		found, err = chronos.Revision(ctx, started.Group, started.Key)
		return found.Committed, err
	})
	if err != nil {
		return fmt.Errorf("the revision is committed, and its jobs change when Chronos is connected to the master: %w", err)
	}
	for _, name := range started.ChangedJobs {
		switch {
		case found.Refusals[name] != "":
			err = errors.Join(err, fmt.Errorf("job %s: not %s: %s", name, verbs[name], cli.Printable(found.Refusals[name])))
		case slices.Contains(found.Overridden, name):
			fmt.Fprintf(out, "job %s: keeps a later change by another command\n", name)
		default:
			fmt.Fprintf(out, "job %s: %s\n", name, verbs[name])
		}
	}
	return err
}

// Poll calls isDone until it returns true or an error, within the command's timeout.
func (f Rollouts) Poll(ctx context.Context, subject string, isDone func() (bool, error)) error {
	defer cli.ShowActivity(func() string { return "waiting for " + subject })()
	for began := time.Now(); ; {
		switch done, err := isDone(); {
		case done || err != nil:
			return err
		case *f.Timeout > 0 && time.Since(began) > *f.Timeout:
			return fmt.Errorf("waited %v for %s", *f.Timeout, subject)
		case !sleep.For(ctx, marathonapi.PollInterval):
			return context.Cause(ctx)
		}
	}
}
