package docker

import (
	"context"
	"math"
	"time"

	"github.com/containerd/errdefs"
	types "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/internal/lowmemory"
	"github.com/troupe-project/troupe/isolation/internal/upload"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// await blocks until the container has exited, even if the engine is unavailable in between. It returns an error only
// if the agent is shutting down.
func (ct *dockerContainer) await() (*local.ContainerTerminated, error) {
	c := ct.containerizer
	for {
		wait := c.engine.api.Load().ContainerWait(c.life, ct.name(), client.ContainerWaitOptions{})
		select {
		case <-wait.Result:
		case <-wait.Error:
		case <-c.life.Done():
			return nil, errClosed
		}
		// Inspect the container even after an error, because the container may not exist.
		var found client.ContainerInspectResult
		err := c.call(c.life, "inspect a container", func(ctx context.Context, api *client.Client) (err error) {
			found, err = api.ContainerInspect(ctx, ct.name(), client.ContainerInspectOptions{})
			return err
		})
		switch {
		case errdefs.IsNotFound(err):
			return &local.ContainerTerminated{WaitStatus: unknownStatus, Message: "the container was removed from Docker"}, nil
		case err == nil && hasEnded(found.Container.State):
			if err := ct.keepUpload(); c.life.Err() != nil && err != nil {
				return nil, errClosed // The next agent continues.
			} else if err != nil {
				container.WriteMessage(ct.order, upload.Failure+err.Error())
			}
			c.ledger.Touch(found.Container.Image)
			return ct.resultOf(found.Container.State), nil
		}
		select {
		case <-time.After(retryInterval):
		case <-c.life.Done():
			return nil, errClosed
		}
	}
}

// keepUpload copies the results of a batch job to its sandbox. There is no time limit, because they can be large.
func (ct *dockerContainer) keepUpload() error {
	if !upload.IsKept(ct.order.GetLabels()) {
		return nil
	}
	return ct.containerizer.engine.do(ct.containerizer.life, func(ctx context.Context, api *client.Client) error {
		diff, err := api.ContainerDiff(ctx, ct.name(), client.ContainerDiffOptions{})
		changed := map[string]bool{}
		for _, change := range diff.Changes {
			changed[change.Path] = change.Kind != types.ChangeDelete
		}
		if err != nil || !changed["/"+upload.Folder] {
			return err
		}
		copied, err := api.CopyFromContainer(ctx, ct.name(), client.CopyFromContainerOptions{SourcePath: "/" + upload.Folder})
		if err != nil {
			return err
		}
		defer copied.Content.Close()
		return upload.Extract(copied.Content, changed, ct.order.GetSandbox())
	})
}

func hasEnded(state *types.State) bool { return !state.Running && !state.Paused && !state.Restarting }

// resultOf returns the result of a container. An exceeded memory limit is ignored if the container succeeded, because
// it handled the loss of the killed process.
func (ct *dockerContainer) resultOf(state *types.State) *local.ContainerTerminated {
	end := &local.ContainerTerminated{WaitStatus: int32(state.ExitCode&0xff) << 8, Message: state.Error}
	if state.ExitCode == 0 {
		return end
	}
	if state.OOMKilled && math.IsInf(ct.order.GetLimits()["mem"], 0) {
		end.Message, end.Cause = lowmemory.HostMessage, termination.HostMemory
		return end
	}
	select {
	case why := <-ct.exceeded:
		end.Message, end.Cause, end.Reasons = why.Message, why.Cause, []mesos.TaskStatus_Reason{why.Reason}
		end.Limitation = &mesos.TaskResourceLimitation{Resources: why.Resources}
	default:
		if state.OOMKilled { // The limit was exceeded while no agent was running.
			end.Message, end.Reasons = "Memory limit exceeded", []mesos.TaskStatus_Reason{mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY}
		}
	}
	return end
}

// removeLater removes a terminated container after Options.RemoveDelay.
func (c *Containerizer) removeLater(name string) {
	select {
	case <-time.After(c.options.RemoveDelay):
		c.remove(name)
	case <-c.life.Done():
	}
}

// remove removes a container from the engine by its name or its ID there.
func (c *Containerizer) remove(name string) {
	err := c.call(c.life, "remove a container", func(ctx context.Context, api *client.Client) error {
		_, err := api.ContainerRemove(ctx, name, client.ContainerRemoveOptions{Force: true, RemoveVolumes: true})
		return err
	})
	if err != nil && !errdefs.IsNotFound(err) && c.life.Err() == nil {
		c.options.Log.Warn().Err(err).Str("container", name).Msg("failed to remove a container")
	}
}
