package preflight

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
)

const (
	// lookupTimeout is longer than the time that an agent waits for a registry.
	lookupTimeout = 20 * time.Second
	// lookupAgents is the maximum number of agents that are queried for one image.
	lookupAgents = 3
)

// ImageVolumes returns the paths that an image for the apps of a group declares with VOLUME. An agent that lacks the image
// queries its registry. The preferred agents, which probably have it, come first.
func (a Agents) ImageVolumes(ctx context.Context, image, group string, preferred []string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var candidates []agent
	for _, one := range a.list {
		if one.Active && slices.Contains(preferred, one.ID) {
			candidates = slices.Insert(candidates, 0, one)
		} else if one.Active {
			candidates = append(candidates, one)
		}
	}
	var first error
	for _, one := range candidates[:min(len(candidates), lookupAgents)] {
		paths, err := one.imageVolumes(ctx, a.access, url.Values{"image": {image}, "group": {group}, "lookup": {"true"}})
		if err == nil {
			return paths, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, cmp.Or(first, errors.New("no agent is available"))
}

// StoredImageVolumes is like Agents.ImageVolumes for an image that one agent has. It returns none if that fails.
func StoredImageVolumes(ctx context.Context, leader cli.Endpoint, agentID, image, group string) []string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // The result is only for a warning.
	defer cancel()
	var listed struct{ Slaves []agent }
	if leader.Get(ctx, "/slaves?slave_id="+url.QueryEscape(agentID), &listed) != nil || len(listed.Slaves) == 0 {
		return nil
	}
	paths, _ := listed.Slaves[0].imageVolumes(ctx, leader.Access, url.Values{"image": {image}, "group": {group}})
	return paths
}

func (one agent) imageVolumes(ctx context.Context, access cli.Access, query url.Values) ([]string, error) {
	endpoint, err := access.Agent(one.PID)
	if err != nil {
		return nil, err
	}
	var answer struct{ Volumes []string }
	if err := endpoint.Get(ctx, "/image-volumes?"+query.Encode(), &answer); err != nil {
		return nil, fmt.Errorf("agent on %s: %w", one.Hostname, err)
	}
	return answer.Volumes, nil
}

// Leader returns the leading master of the service's cluster, or nil.
func Leader(ctx context.Context, service cli.Service) *cli.Endpoint {
	leader, _ := leaderOf(ctx, service)
	return leader
}
