package marathonapi

import (
	"context"
	"net/url"
	"slices"
)

// Rollout is the progress of an app's update. It includes the releases and canaries for which the deployment waits, which can belong to
// other apps.
type Rollout struct {
	Ready, Failures int
	Releases        []struct{ TaskID, Host string }
	Canaries        []Canaries
	PromotionAt     string
	Abort           *Abort
}

// IsAtGate reports whether the deployment waits for a release or canaries. Ready and Failures then refer to old instances.
func (r Rollout) IsAtGate() bool { return len(r.Releases)+len(r.Canaries) > 0 }

// AwaitsPromotion reports whether only `troupe app promote` continues the deployment.
func (r Rollout) AwaitsPromotion() bool {
	return len(r.Canaries) > 0 && r.PromotionAt == "" && !slices.ContainsFunc(r.Canaries, Canaries.AreIncomplete)
}

// Canaries are the first new instances of an app.
type Canaries struct{ Instances, Ready int }

// AreIncomplete reports whether some canaries aren't ready.
func (c Canaries) AreIncomplete() bool { return c.Ready < c.Instances }

// Abort is the reason why a deployment was undone.
type Abort struct{ DeploymentID, AppID, Reason, TaskID, Timestamp string }

// Aborts returns the known aborts, oldest first; nil if they can't be read.
func (c Client) Aborts(ctx context.Context) (all []Abort) {
	c.Get(ctx, "/v2/deployments?aborted=true", &all)
	return slices.DeleteFunc(all, func(a Abort) bool { return a.DeploymentID == "" }) // Other versions return deployments instead.
}

// Run is a release or a one-off command.
type Run struct {
	ID, AppID, DeploymentID, State, Message, TaskID, Host, EndedAt string
	Active                                                         bool
}

// Runs returns the runs of an app; with an empty ID, those of all apps. The original Marathon has none.
func (c Client) Runs(ctx context.Context, id string) ([]Run, error) {
	path := "/v2/runs"
	if id != "" {
		path += "?appId=" + url.QueryEscape(id)
	}
	var found struct{ Runs []Run }
	err := c.Get(ctx, path, &found)
	return found.Runs, err
}
