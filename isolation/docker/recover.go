package docker

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	types "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Recover takes over the containers of the previous agent, including terminated ones. It destroys containers that are
// not in known. It reads the runtime directory, because the engine may be unavailable. The engine is queried for each
// container later, and now only for those whose start was interrupted or whose process is missing.
func (c *Containerizer) Recover(ctx context.Context, known []*mesos.ContainerID) ([]*local.RecoveredContainer, error) {
	entries, err := os.ReadDir(filepath.Join(c.options.RuntimeDir, "docker"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	inspecting, cancel := context.WithTimeout(ctx, reconnectTimeout) // for all containers together
	defer cancel()
	var recovered []*local.RecoveredContainer
	for _, entry := range entries {
		ct := c.load(entry.Name())
		if ct == nil {
			continue
		}
		orphan := !slices.ContainsFunc(known, func(id *mesos.ContainerID) bool { return container.Key(id) == ct.key })
		if orphan {
			ct.waiter = func(*local.ContainerTerminated) {} // The result isn't needed.
		}
		c.mu.Lock()
		c.containers[ct.key] = ct
		c.mu.Unlock()
		switch {
		case !orphan:
			recovered = append(recovered, &local.RecoveredContainer{
				ContainerId: ct.id, Pid: ct.recoveredPID(inspecting), NetworkInfos: ct.state.networks()})
		case !c.options.KeepOrphans:
			c.options.Log.Info().Str("container", ct.key).Msg("destroying orphaned container")
			ct.destroy()
		}
		if len(ct.state.Addresses) > 0 {
			c.options.Guard.Recover(ct.guarded())
		}
		ct.killFormerExecs()
		go ct.supervise()
	}
	c.mu.Lock()
	c.recovered = true
	c.mu.Unlock()
	go c.removeUnknown()
	return recovered, nil
}

// recoveredPID returns 0 for a container that has exited, so that its executor reports that result instead of a later kill. The
// engine must confirm the exit, because the agent may not see its processes.
func (ct *dockerContainer) recoveredPID(ctx context.Context) uint32 {
	if ct.state.runs() {
		return ct.state.PID
	}
	var found client.ContainerInspectResult
	err := ct.containerizer.call(ctx, "inspect a container", func(ctx context.Context, api *client.Client) (err error) {
		found, err = api.ContainerInspect(ctx, ct.name(), client.ContainerInspectOptions{})
		return err
	})
	if err == nil && hasEnded(found.Container.State) {
		return 0
	}
	return ct.state.PID
}

// load restores a container from its runtime directory. It returns nil if the launch was interrupted before the
// container started.
func (c *Containerizer) load(name string) *dockerContainer {
	at := c.directoryOf(name)
	ct, err := c.restore(at)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			c.options.Log.Error().Err(err).Str("container", name).Msg("failed to read the state of a container; removing it from Docker")
		}
		at.remove()
		c.returnGPUs(&mesos.ContainerID{Value: &name})
		return nil
	}
	c.restoreGPUs(ct.id)
	return ct
}

func (c *Containerizer) restore(at directory) (*dockerContainer, error) {
	order, err := container.ReadOrder(string(at))
	if err != nil {
		return nil, err
	}
	started, err := at.state()
	if err != nil {
		return nil, err
	}
	ct := c.newContainer(order)
	ct.state, ct.running = started, true
	if started.ID == "" {
		err = ct.findStarted()
	}
	return ct, err
}

// findStarted completes the state of a container whose start was interrupted. It returns fs.ErrNotExist if the
// container didn't start.
func (ct *dockerContainer) findStarted() error {
	ctx, cancel := context.WithTimeout(ct.containerizer.life, reconnectTimeout)
	defer cancel()
	return ct.containerizer.call(ctx, "inspect a container", func(ctx context.Context, api *client.Client) error {
		found, err := api.ContainerInspect(ctx, ct.name(), client.ContainerInspectOptions{})
		switch {
		case errdefs.IsNotFound(err), err == nil && found.Container.State.Status == types.StateCreated:
			return fs.ErrNotExist
		case err != nil:
			return err
		}
		return ct.completeState(found.Container)
	})
}

// removeUnknown removes this agent's unknown containers from the engine. Terminated containers are removed after
// Options.RemoveDelay, and others immediately.
func (c *Containerizer) removeUnknown() {
	for _, item := range c.list("label", labelOwner+"="+c.owner) {
		id := idOf(item.Names)
		if id == "" || c.find(&mesos.ContainerID{Value: &id}) != nil {
			continue
		}
		switch {
		case item.State == types.StateExited:
			go c.removeLater(item.ID) // The delay starts again, which does no harm.
		case !c.options.KeepOrphans || item.State == types.StateCreated:
			c.options.Log.Info().Str("container", id).Msg("removing orphaned container")
			go c.remove(item.ID)
		}
	}
}

// list returns the containers that match a filter. It waits until the engine is available, and returns none after Close.
func (c *Containerizer) list(filter, value string) []types.Summary {
	for {
		var found client.ContainerListResult
		err := c.call(c.life, "list containers", func(ctx context.Context, api *client.Client) (err error) {
			found, err = api.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: client.Filters{}.Add(filter, value)})
			return err
		})
		if err == nil {
			return found.Items
		}
		select {
		case <-time.After(retryInterval):
		case <-c.life.Done():
			return nil
		}
	}
}

// idOf returns the container ID from the names in the engine. A container that is the target of a link also has a name
// of the form /OTHER/ALIAS.
func idOf(names []string) string {
	for _, name := range names {
		if id, ours := strings.CutPrefix(name, "/"+namePrefix); ours && !strings.Contains(id, "/") {
			return id
		}
	}
	return ""
}
