package cli

import (
	"context"
	"errors"
	"slices"
	"time"
)

// imagesTimeout limits the queries of RequireImages.
const imagesTimeout = 5 * time.Second

// RequireImages returns an error if it is certain that no agent of the service's cluster can run container images. Masters
// don't know this, so it queries agents until one can.
func (s Service) RequireImages(ctx context.Context) error {
	leader, _ := s.leader(ctx)
	ctx, cancel := context.WithTimeout(ctx, imagesTimeout)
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
		if slices.ContainsFunc(SplitList(answer.Flags.Isolation+","+answer.Flags.Containerizers), func(name string) bool {
			return name == "docker/runtime" || name == "docker" || name == "auto"
		}) {
			return nil
		}
	}
	return errors.New("no agent can run container images: start the agents as root with --isolation=auto. For a local cluster, run `sudo troupe local --all`")
}
