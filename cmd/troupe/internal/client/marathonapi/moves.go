package marathonapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/messages/text"
)

// Moves is the response of /v2/moves.
type Moves struct {
	Moves       []Move
	Rebalancing []string
	Moved       map[string]int
}

// Move is an instance that is leaving its host, or that would have to leave it.
type Move struct{ TaskID, AppID, Host, State, Reason string }

func (m Move) String() string {
	return cli.Printable(fmt.Sprintf("%s on %s: %s", m.AppID, target.Host(m.Host), text.FirstLine(m.Reason)))
}

// IsStuck reports whether waiting for the move is pointless.
func (m Move) IsStuck() bool { return m.State == "pinned" || m.State == "blocked" }

// Moves lists the leaving instances, or all instances on some agents.
func (c Client) Moves(ctx context.Context, agents []string) (found Moves, err error) {
	err = c.Get(ctx, "/v2/moves?"+url.Values{"agentId": agents}.Encode(), &found)
	return found, cmp.Or(c.Unsupported(err, "can't move instances"), err)
}

// MoveFrom begins to replace the instances on some agents. Call Moves first: a Marathon that lacks that route would kill the instances
// instead.
func (c Client) MoveFrom(ctx context.Context, agents []string) error {
	return c.Call(ctx, http.MethodPost, "/v2/tasks/delete?replace=true&minRunningTime="+MinRunningTime, map[string][]string{"agentIds": agents}, nil)
}

// Rebalance begins to spread the instances of an app, a pod or a group. The field Moves of the result lists the apps that Marathon skips,
// with the reasons.
func (c Client) Rebalance(ctx context.Context, id string) (begun Moves, err error) {
	err = c.Call(ctx, http.MethodPost, "/v2/moves/rebalance"+escaped(id)+"?minRunningTime="+MinRunningTime, nil, &begun)
	return begun, err
}
