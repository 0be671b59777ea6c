package marathonapi

import (
	"context"
	"net/url"
	"slices"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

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
