package marathonapi

import (
	"context"
	"slices"

	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// IsAtGate reports whether a deployment waits for a release or canaries.
func IsAtGate(d *pb.Deployment) bool {
	return slices.ContainsFunc(d.GetCurrentActions(), func(a *pb.Action) bool {
		return a.GetAction() == pb.ReleaseAction || a.GetAction() == pb.CanaryAction
	})
}

// Deployments returns the changes in progress.
func (c Client) Deployments(ctx context.Context) (all []*pb.Deployment, err error) {
	err = c.Get(ctx, "/v2/deployments", &all)
	return all, err
}

// Deployment returns a deployment in progress; nil if it has ended, or can't be read.
func (c Client) Deployment(ctx context.Context, id string) *pb.Deployment {
	all, _ := c.Deployments(ctx)
	return ordered.First(all, func(d *pb.Deployment) bool { return d.GetId() == id })
}
