package marathonapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// IsStuck reports whether waiting for a move is pointless.
func IsStuck(m *pb.Move) bool { return m.State == "pinned" || m.State == "blocked" }

// Moves lists the leaving instances, or all instances on some agents.
func (c Client) Moves(ctx context.Context, agents []string) (*pb.MovesFound, error) {
	found := &pb.MovesFound{}
	err := c.Get(ctx, "/v2/moves?"+url.Values{"agentId": agents}.Encode(), found)
	return found, cmp.Or(c.Unsupported(err, "can't move instances"), err)
}

// MoveFrom begins to replace the instances on some agents. Call Moves first: a Marathon that lacks that route would kill the instances
// instead.
func (c Client) MoveFrom(ctx context.Context, agents []string) error {
	return c.Call(ctx, http.MethodPost, "/v2/tasks/delete?replace=true&minRunningTime="+MinRunningTime, map[string][]string{"agentIds": agents}, nil)
}

// Rebalance begins to spread the instances of an app, a pod or a group. The field Moves of the result lists the apps that Marathon skips,
// with the reasons.
func (c Client) Rebalance(ctx context.Context, id string) (*pb.MovesFound, error) {
	begun := &pb.MovesFound{}
	err := c.Call(ctx, http.MethodPost, "/v2/moves/rebalance"+escaped(id)+"?minRunningTime="+MinRunningTime, nil, begun)
	return begun, err
}
