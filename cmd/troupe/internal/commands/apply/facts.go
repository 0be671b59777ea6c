package apply

import (
	"context"
	"sync"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/secretapi"
)

// facts are what the plan of a Compose project reads from a cluster. Their requests run at the same time, instead of taking a round trip
// each. A function waits for its result.
type facts struct {
	existing      func() (apps.Existing, error)
	volumes       func() ([]marathonapi.Volume, error)
	projectImages func() (apps.ProjectImages, error)
	// members are the project's apps with their tasks and images, by ID.
	members      func() (map[string]marathonapi.App, error)
	jobVariables func() (map[string]map[string]string, error)
	// agents fails if none of them runs images.
	agents func() (preflight.Agents, error)
	// These have no result if the user has named only Marathon.
	supportsContent func() (bool, error)
	logins          func() (map[string][]string, error)

	isConfined     func() bool
	missingNetwork func() error
}

func (p planner) requestFacts(ctx context.Context, group string) *facts {
	service := p.marathon.Service
	existing := cli.Ahead(func() (apps.Existing, error) { return builtin.AfterStart(ctx, p.marathon.Existing) })
	f := &facts{
		existing:      existing,
		volumes:       fromMarathon(existing, func() ([]marathonapi.Volume, error) { return p.marathon.Volumes(ctx) }),
		projectImages: fromMarathon(existing, func() (apps.ProjectImages, error) { return p.marathon.ProjectImages(ctx, group) }),
		members:       cli.Ahead(func() (map[string]marathonapi.App, error) { return p.marathon.API.AppsIn(ctx, group) }),
		jobVariables:  cli.Ahead(func() (map[string]map[string]string, error) { return p.chronos.Variables(ctx) }),
		agents: cli.Ahead(func() (preflight.Agents, error) {
			agents := preflight.ListAgents(ctx, service)
			return agents, agents.RequireImages(ctx)
		}),
		supportsContent: fromLeader(ctx, service, imageapi.SupportsContent),
		logins:          fromLeader(ctx, service, secretapi.Logins),
		isConfined:      sync.OnceValue(func() bool { return preflight.Confines(ctx, service, group) }),
		missingNetwork:  sync.OnceValue(func() error { return preflight.RequireNetwork(ctx, service) }),
	}
	go f.isConfined()
	go f.missingNetwork()
	return f
}

// fromMarathon repeats a failed request after existing has waited for a Marathon that was just started.
func fromMarathon[T any](existing func() (apps.Existing, error), request func() (T, error)) func() (T, error) {
	return cli.Ahead(func() (T, error) {
		result, err := request()
		if err == nil {
			return result, nil
		}
		if _, absent := existing(); absent != nil {
			return result, err
		}
		return request()
	})
}

func fromLeader[T any](ctx context.Context, service cli.Service, request func(context.Context, cli.Endpoint) (T, error)) func() (T, error) {
	return cli.Ahead(func() (result T, err error) {
		if leader := preflight.Leader(ctx, service); leader != nil {
			return request(ctx, *leader)
		}
		return result, nil
	})
}
