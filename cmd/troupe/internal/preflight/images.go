package preflight

import (
	"context"
	"errors"
	"slices"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
)

// RequireImages returns an error if it is certain that no agent of the service's cluster can run container images. Masters
// don't know this, so it queries agents until one can.
func RequireImages(ctx context.Context, service cli.Service) error {
	leader, _ := leaderOf(ctx, service)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var listed struct{ Slaves []struct{ PID string } }
	if leader == nil || leader.Get(ctx, "/slaves", &listed) != nil || len(listed.Slaves) == 0 { // The user may not see them.
		return nil
	}
	for _, one := range listed.Slaves {
		var answer struct {
			Flags struct{ Isolation, Containerizers string }
		}
		agent, err := leader.Access.Agent(one.PID)
		if err != nil || agent.Get(ctx, "/flags", &answer) != nil || answer.Flags.Isolation == "" {
			return nil
		}
		if slices.ContainsFunc(cli.SplitList(answer.Flags.Isolation+","+answer.Flags.Containerizers), func(name string) bool {
			return name == "docker/runtime" || name == "docker" || name == "auto"
		}) {
			return nil
		}
	}
	return errors.New("no agent can run container images: start the agents as root with --isolation=auto. For a local cluster, run `sudo troupe local --all`")
}
