package container

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/text"
)

// Recover takes over the containers of the previous agent. It destroys containers that are not in known, except for
// those that clients of the API have started alone or in a known container. A known container that has terminated is returned
// with the PID 0, and the first Wait receives its result. Call Recover once before any launch. It blocks on disk access.
func (c *Containerizer) Recover(ctx context.Context, known []*mesos.ContainerID) ([]*local.RecoveredContainer, error) {
	return c.recoverSelected(ctx, func([]*container) []*mesos.ContainerID { return known })
}

// StopAll is an alternative to Recover for a host that shuts down. It stops all containers of the previous agent with
// their signal and grace period, and removes what isolators have created for them. Their results are discarded,
// because an interrupted job can exit with 0. The next agent reports them like after a power failure.
func (c *Containerizer) StopAll(ctx context.Context) error {
	var all []*container
	_, err := c.recoverSelected(ctx, func(found []*container) (ids []*mesos.ContainerID) {
		all = found
		for _, ct := range found {
			ids = append(ids, ct.id)
		}
		return ids
	})
	if err != nil {
		return err
	}
	for _, ct := range all {
		if !ct.isPod() && !ct.hasEnded() {
			c.mu.Lock()
			ct.abandoned = true
			c.mu.Unlock()
			err = errors.Join(err, ct.signal(syscall.SIGTERM, ct.id.GetParent() == nil)) // as the built-in executors do
			ct.killAfterGrace()
		}
	}
	for _, ct := range slices.Backward(all) { // Nested containers follow their parent.
		if ct.isPod() {
			ct.destroy(nil)
		}
		select {
		case <-ct.gone:
		case <-ct.reportedEarly:
		case <-ctx.Done():
			return fmt.Errorf("container %s is still running: %w", ct.key, context.Cause(ctx))
		}
	}
	return err
}

// recoverSelected is Recover with a function that selects the known containers.
func (c *Containerizer) recoverSelected(ctx context.Context, known func(found []*container) []*mesos.ContainerID) ([]*local.RecoveredContainer, error) {
	if err := c.restore(); err != nil {
		return nil, err
	}
	if err := c.createMissingIsolators(nil); err != nil {
		return nil, err
	}
	c.reportFormerSandboxes()
	c.removeCommandDirectories()
	found := c.scan(nil)
	wanted := map[string]bool{}
	for _, id := range known(found) {
		wanted[Key(id)] = true
	}
	unrestored := map[*container]error{}
	for _, isolator := range slices.Concat(c.options.Isolators, c.former) {
		found := filterByIsolator(isolator, found)
		var processes []Processes
		for _, ct := range found {
			if ct.running != nil && ct.running.FirstPID != 0 {
				processes = append(processes, ct.running.processes(ct.id))
			}
		}
		if err := isolator.Recover(ctx, processes); err != nil {
			return nil, fmt.Errorf("isolator %s: recover: %w", isolator.Name(), err)
		}
		if restorer, ok := isolator.(Restorer); ok {
			for _, ct := range found {
				if err := restorer.Restore(ct.order); err != nil {
					unrestored[ct] = fmt.Errorf("isolator %s: recover %s: %w", isolator.Name(), ct.key, err)
				}
			}
		}
	}
	if err := c.keep(ctx, found); err != nil {
		return nil, err
	}
	c.mu.Lock()
	for _, ct := range found {
		ct.state = Running
		c.containers[ct.key] = ct
	}
	c.mu.Unlock()
	c.closeTaskFiles(found)

	var recovered []*local.RecoveredContainer
	for _, ct := range found {
		isFromAPI := ct.isStandalone() || ct.id.GetParent() != nil && ct.order.GetTaskId() == nil // Only executors specify a task.
		if isFromAPI {
			ct.markStartedByAPI()
		}
		switch {
		case wanted[ct.key]:
			recovered = append(recovered, &local.RecoveredContainer{
				ContainerId: ct.id, Pid: ct.status().GetExecutorPid(), NetworkInfos: ct.networks, CgroupInfo: c.marks(ct.id)})
		case ct.isStandalone() || isFromAPI && wanted[Key(Outermost(ct.id))]:
			wanted[ct.key] = true // The containers in it follow.
			if !ct.order.GetCheckpoint() {
				ct.killAfterGrace() // Its shim has sent SIGTERM when the previous agent exited.
			}
		default:
			if !ct.hasEnded() {
				c.options.Log.Info().Str("container", ct.key).Msg("destroying orphaned container")
			}
			ct.destroy(nil)
		}
		if err := unrestored[ct]; err != nil { // The agent must start anyway, for the other containers.
			c.options.Log.Error().Err(err).Msg("failed to recover a container")
			if !ct.hasEnded() {
				ct.failUpdate(err)
			}
		}
		go ct.supervise()
	}
	return recovered, nil
}

// keep passes the known containers to the isolators, which clean up after all others.
func (c *Containerizer) keep(ctx context.Context, found []*container) error {
	for _, isolator := range slices.Concat(c.options.Isolators, c.former) {
		if reconciler, ok := isolator.(Reconciler); ok {
			var known []*local.LaunchContainer
			for _, ct := range filterByIsolator(isolator, found) {
				known = append(known, ct.order)
			}
			if err := reconciler.Keep(ctx, known); err != nil {
				return fmt.Errorf("isolator %s: clean up: %w", isolator.Name(), err)
			}
		}
	}
	for _, ct := range found {
		ct.findNetworks()
	}
	return nil
}

// hasEnded reports whether a recovered container had terminated before. Its result may not have been reported.
func (ct *container) hasEnded() bool { return !ct.isPod() && ct.running.FirstPID == 0 }

// scan reads the runtime directories of all containers in parent, or of all containers if parent is nil.
func (c *Containerizer) scan(parent *mesos.ContainerID) []*container {
	folder := filepath.Join(string(c.directoryOf(parent)), containersFolder)
	entries, err := os.ReadDir(folder)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		c.options.Log.Error().Err(err).Msg("failed to list the containers of the previous agent")
	}
	var found []*container
	for _, entry := range entries {
		name := entry.Name()
		id := &mesos.ContainerID{Value: &name, Parent: parent}
		if ct := c.load(id); ct != nil {
			found = append(found, ct)
		}
		found = append(found, c.scan(id)...)
	}
	return found
}

// load restores a container from its runtime directory. It returns nil if there is no container. This is the case for
// the parent of nested containers if it was never launched, and for a launch that was interrupted before the shim
// started it.
func (c *Containerizer) load(id *mesos.ContainerID) *container {
	at := c.directoryOf(id)
	order, err := at.order()
	if errors.Is(err, os.ErrNotExist) {
		// If the agent was killed before it stored the order, only temporary files can be left.
		partial, _ := fs.Glob(os.DirFS(string(at)), launchFile+text.Temporary+"*")
		for _, name := range partial {
			os.Remove(at.file(name))
		}
		os.Remove(string(at)) // This fails if there are nested containers.
		return nil
	}
	if err != nil {
		c.options.Log.Error().Err(err).Str("container", Key(id)).Msg("launch file of a container is damaged")
		order = &local.LaunchContainer{Command: &mesos.CommandInfo{}}
	}
	order.ContainerId = id
	ct := c.newContainer(order)
	ct.ownIsolators, ct.inDocker = c.isolatorsOf(at), at.has(dockerFile)
	if ct.isPod() {
		ct.adoptPause()
		return ct
	}
	state, err := at.state()
	if errors.Is(err, os.ErrNotExist) {
		state, err = at.resolveLaunch()
	}
	if errors.Is(err, os.ErrNotExist) && !ct.inDocker { // See TakeOverDocker.
		ct.cleanUp() // Isolators may have prepared the container.
		at.remove()
		return nil
	}
	former := &running{State: state}
	if former.isFromMesos() && state.BootID == c.bootID {
		ct.trackMesosProcesses(state)
	}
	if err == nil {
		ct.running, err = adoptShim(state, c.bootID, at)
	}
	if err == nil {
		ct.preserveExitFile(ct.running)
	} else {
		// The shim has exited after writing the exit status, was killed, or the machine was rebooted.
		if _, ended := at.exit(); !ended && !former.isFromMesos() && state.BootID == c.bootID {
			former.killOrphans()
		}
		ct.running = &running{directory: at, ended: func() {}}
		var why Limitation
		if host.ReadJSON(at.file(limitationFile), &why) == nil {
			ct.destroyed, ct.limitation = true, &why
		}
	}
	return ct
}
