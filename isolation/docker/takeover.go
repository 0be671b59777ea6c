package docker

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/cgroups"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// The Docker containers of mesos-agent are managed by their executors, which the Mesos containerizer takes over. This
// containerizer only inspects and removes them. They are named mesos-ID, or mesos-AGENT.ID before Mesos 1.4.

// mesosContainer is a running Docker container of mesos-agent.
type mesosContainer struct {
	state state
	// startTime distinguishes the first process from later ones with the same ID.
	startTime uint64
	groups    *cgroups.ExternalGroups // nil if the cgroups weren't found
}

// ProcessFromMesos returns the first process in the Docker container that mesos-agent started for an executor.
func (c *Containerizer) ProcessFromMesos(ctx context.Context, id *mesos.ContainerID) (uint32, error) {
	found, err := c.findFromMesos(ctx, id)
	if err != nil {
		return 0, err
	}
	return found.state.PID, nil
}

// MeasureFromMesos adds the usage of the Docker container that mesos-agent started for an executor to statistics.
func (c *Containerizer) MeasureFromMesos(ctx context.Context, id *mesos.ContainerID, statistics *mesos.ResourceStatistics) error {
	found, err := c.findFromMesos(ctx, id)
	if err != nil {
		return err
	}
	return c.measure(ctx, found.state, found.groups, statistics)
}

// RemoveFromMesos removes the Docker container that mesos-agent started for an executor.
func (c *Containerizer) RemoveFromMesos(id *mesos.ContainerID) {
	for _, item := range c.list("name", id.GetValue()) {
		c.remove(item.ID)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.fromMesos, container.Key(id))
}

// findFromMesos returns a running container of mesos-agent. It asks the engine only once for each first process.
func (c *Containerizer) findFromMesos(ctx context.Context, id *mesos.ContainerID) (*mesosContainer, error) {
	if c == nil {
		return nil, errors.New("this agent doesn't use Docker; start it with --containerizers=docker,mesos")
	}
	c.mu.Lock()
	found := c.fromMesos[container.Key(id)]
	c.mu.Unlock()
	if found != nil {
		if first, err := process.ReadStat(int(found.state.PID)); err == nil && first.StartTime == found.startTime {
			return found, nil
		}
	}
	started, err := c.inspectFromMesos(ctx, id)
	if err != nil {
		return nil, err
	}
	first, err := process.ReadStat(int(started.PID))
	if err != nil {
		return nil, fmt.Errorf("%w: %s", container.ErrUnknownContainer, container.Key(id))
	}
	found = &mesosContainer{state: started, startTime: first.StartTime}
	found.groups, _ = cgroups.FindExternalGroups(c.options.Cgroups, started.PID) // Otherwise the engine measures it.
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fromMesos[container.Key(id)] = found
	return found, nil
}

// inspectFromMesos returns the state of a container of mesos-agent. Its PID is 0 if the container isn't running.
func (c *Containerizer) inspectFromMesos(ctx context.Context, id *mesos.ContainerID) (started state, err error) {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	err = c.call(ctx, "inspect a container", func(ctx context.Context, api *client.Client) error {
		running, err := api.ContainerList(ctx, client.ContainerListOptions{Filters: client.Filters{}.Add("name", id.GetValue())})
		if err != nil {
			return err
		}
		for _, item := range running.Items {
			if strings.HasSuffix(idOf(item.Names), id.GetValue()) { // The executor's own container ends with ".executor".
				found, err := api.ContainerInspect(ctx, item.ID, client.ContainerInspectOptions{})
				if err == nil {
					started = stateOf(found.Container)
				}
				return err
			}
		}
		return nil
	})
	return started, err
}
