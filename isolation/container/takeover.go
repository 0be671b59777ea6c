package container

import (
	"errors"
	"fmt"
	"os"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// TakeOverProcess registers a process that mesos-agent started, with all its descendants, so that Recover finds it as a
// container. The container has no shim, so pid is also recorded as the shim's PID. The wait status will be read from
// statusFile. If statusFile is empty, the status will be unknown. If the process has exited, the remaining processes of
// the container are killed instead.
func (c *Containerizer) TakeOverProcess(order *local.LaunchContainer, pid int, statusFile string) error {
	id := order.GetContainerId()
	if err := checkID(id); err != nil {
		return err
	}
	at := c.directoryOf(id)
	if at.has(launchFile) {
		return nil // already registered
	}
	first, err := process.ReadStat(pid)
	if err != nil {
		c.killMesosProcesses(newMesosProcesses(order))
		return nil
	}
	if statusFile != "" && !at.has(shim.ExitFile) {
		err = errors.Join(at.make(), os.Symlink(statusFile, at.file(shim.ExitFile)))
	}
	if err = errors.Join(err, at.create(order)); err != nil {
		return fmt.Errorf("take over container %s: %w", Key(id), err)
	}
	state := shim.State{BootID: c.bootID, ShimPID: pid, ShimStart: first.StartTime, FirstPID: pid, FirstStart: first.StartTime}
	return at.write(shim.StateFile, state.Encode())
}

// TakeOverDocker is like TakeOverProcess for an executor with a Docker container. This container can outlive the
// executor, and is then removed by Options.RemoveFromDocker. If the executor has already exited, it is recorded without
// a state, and Recover finds it as a terminated container.
func (c *Containerizer) TakeOverDocker(order *local.LaunchContainer, pid int) error {
	if err := c.TakeOverProcess(order, pid, ""); err != nil {
		return err
	}
	at := c.directoryOf(order.GetContainerId())
	if !at.has(launchFile) {
		if err := at.create(order); err != nil {
			return fmt.Errorf("take over container %s: %w", Key(order.GetContainerId()), err)
		}
	}
	return at.write(dockerFile, nil)
}

// InDocker reports whether a container was registered by TakeOverDocker. Its processes are those of the executor, not
// those of the task.
func (c *Containerizer) InDocker(id *mesos.ContainerID) bool {
	ct, err := c.find(id)
	return err == nil && ct.inDocker
}

// removeFromDocker removes the Docker container of an executor that mesos-agent started.
func (ct *container) removeFromDocker() {
	if remove := ct.containerizer.options.RemoveFromDocker; remove != nil {
		remove(ct.id)
		return
	}
	ct.containerizer.options.Log.Error().Str("container", ct.key).
		Msgf("this agent doesn't use Docker, so a Docker container can remain; remove it: docker rm --force mesos-%s", ct.key)
}
