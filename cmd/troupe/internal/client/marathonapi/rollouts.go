package marathonapi

import (
	"context"
	"net/url"
	"slices"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Rollout is the progress of an app's update. It includes the releases and canaries for which the deployment waits, which can belong to
// other apps.
type Rollout struct {
	Ready, Failures int
	Releases        []*pb.Run
	Canaries        []Canaries
	PromotionAt     string
	Abort           *pb.Abort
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

// Aborts returns the known aborts, oldest first; nil if they can't be read.
func (c Client) Aborts(ctx context.Context) (all []*pb.Abort) {
	c.Get(ctx, "/v2/deployments?aborted=true", &all)
	return slices.DeleteFunc(all, func(a *pb.Abort) bool { return a.GetDeploymentId() == "" }) // Other versions return deployments instead.
}

// Runs returns the runs of an app; with an empty ID, those of all apps. The original Marathon has none.
func (c Client) Runs(ctx context.Context, id string) ([]*pb.Run, error) {
	path := "/v2/runs"
	if id != "" {
		path += "?appId=" + url.QueryEscape(id)
	}
	found := &pb.RunsFound{}
	err := c.Get(ctx, path, found)
	return found.Runs, err
}
