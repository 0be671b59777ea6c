package apply

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
)

// savedCluster identifies the cluster of a saved plan. Names and addresses can't, because they differ between computers, and clusters can
// share them.
type savedCluster struct {
	// Name is only for messages.
	Name string `json:"name"`
	// Authority is the digest of the cluster's CA certificate. It is empty if the cluster has none, or the command bypasses the masters.
	Authority string `json:"authority,omitempty"`
	// Marathon is a framework ID. It is empty for a plan without apps and pods.
	Marathon string `json:"marathon,omitempty"`
}

// identify describes the cluster that would receive the changes. hasLeader is false if the command bypasses the masters.
func (p planner) identify(ctx context.Context, changes []change) (found savedCluster, hasLeader bool, err error) {
	hasApps := slices.ContainsFunc(changes, func(c change) bool { return c.Kind == app || c.Kind == pod })
	if hasApps {
		if found.Marathon, err = builtin.AfterStart(ctx, p.frameworkID); err != nil {
			return found, false, err
		}
	}
	var leader *cli.Endpoint
	if p.marathon.Configured().Address == "" && (hasApps || !p.chronos.HasAddress()) {
		leader, err = p.marathon.Cluster.Leader(ctx)
	}
	if leader != nil {
		var certificate []byte
		if certificate, err = leader.Read(ctx, "/join"); err == nil {
			found.Authority = hostnames.Digest(string(certificate))
		}
	}
	found.Name = cmp.Or(target.Name(target.Cluster), target.Name("marathon"), target.Name("chronos"))
	return found, leader != nil, unlessUnavailable(err)
}

func (p planner) frameworkID(ctx context.Context) (string, error) {
	var info struct{ FrameworkID string }
	err := p.marathon.Get(ctx, "/v2/info", &info)
	return info.FrameworkID, unlessUnavailable(err)
}

// unlessUnavailable ignores the response of a server that doesn't offer a path to the user.
func unlessUnavailable(err error) error {
	if slices.Contains([]int{http.StatusNotFound, http.StatusUnauthorized, http.StatusForbidden}, rest.StatusOf(err)) {
		return nil
	}
	return err
}

// checkCluster returns an error if a plan was saved for another cluster.
func (p planner) checkCluster(ctx context.Context, saved *savedPlan) error {
	planned := saved.Cluster
	if planned.Authority == "" && planned.Marathon == "" {
		return nil
	}
	present, hasLeader, err := p.identify(ctx, saved.changes())
	if err != nil {
		return err
	}
	if planned.Authority != "" && hasLeader && planned.Authority != present.Authority ||
		planned.Marathon != "" && present.Marathon != "" && planned.Marathon != present.Marathon {
		return cli.Refused(fmt.Errorf("the plan was saved for the cluster %s, but %s is another cluster; nothing was changed. "+
			"Select the plan's cluster with --context, or run `troupe plan` again", cli.Printable(planned.Name), present.Name))
	}
	return nil
}
