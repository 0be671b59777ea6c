// Package preflight asks the cluster of a service, before a change, whether it can run what the user has defined.
package preflight

import (
	"context"
	"net/http"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/rights"
)

// timeout limits the queries of a check that is skipped if the cluster doesn't answer.
const timeout = 5 * time.Second

// leaderOf returns the leading master, or nil. A master at the default address doesn't count if the user has set the
// address of the service, which may belong to another cluster.
func leaderOf(ctx context.Context, service cli.Service) (*cli.Endpoint, error) {
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	leader, err := service.Cluster.Leader(ctx)
	if leader != nil || err != nil || service.Cluster == nil || service.Configured().Address != "" {
		return leader, err
	}
	service.Send(ctx, http.MethodGet, service.Sign, nil) // The search for the service includes the default address.
	return service.Cluster.Leader(ctx)
}

// get decodes a page of the leading master, and returns that master. It returns nil if there is no answer.
func get(ctx context.Context, service cli.Service, path string, into any) *cli.Endpoint {
	leader, _ := leaderOf(ctx, service)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if leader == nil || leader.Get(ctx, path, into) != nil {
		return nil
	}
	return leader
}

// Confines reports whether it is certain that the user's apps in a group are confined.
func Confines(ctx context.Context, service cli.Service, group string) bool {
	var own struct{ Levels map[string]rights.Level }
	return get(ctx, service, "/rights?grants=true", &own) != nil && rights.Levels(own.Levels).Confines(group)
}

// Hides reports whether the user is known to lack the permission to view a group. Lists then omit the group's objects.
func Hides(ctx context.Context, service cli.Service, group string) bool {
	var own struct{ Levels map[string]rights.Level }
	return get(ctx, service, "/rights?grants=true", &own) != nil && len(own.Levels) > 0 && rights.Levels(own.Levels).Level(group) < rights.Viewer
}
