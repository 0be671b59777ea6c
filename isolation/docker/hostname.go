package docker

import (
	"context"
	"fmt"

	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// addHostname sets the host name that the container's named volumes require, unless it has another one.
func (ct *dockerContainer) addHostname(r *request) (err error) {
	if r.config.Hostname != "" || r.host.NetworkMode.IsHost() || r.host.NetworkMode.IsContainer() || r.host.UTSMode.IsHost() {
		return nil
	}
	if r.config.Hostname, err = ct.containerizer.options.Volumes.Hostname(ct.ctx, ct.order.GetContainer()); err != nil {
		return fmt.Errorf("find the host name in the container's volumes: %w", err)
	}
	return nil
}

// keepHostname gives the name of a recovered container of an earlier version to the next instances of its app.
func (ct *dockerContainer) keepHostname(ctx context.Context) {
	const length = 12 // The engine names a container after the beginning of its ID.
	network := ct.order.GetContainer().GetDocker().GetNetwork()
	if ct.state.Hostname != "" || len(ct.state.ID) < length || network == mesos.ContainerInfo_DockerInfo_HOST {
		return
	}
	options := &ct.containerizer.options
	if err := options.Volumes.KeepHostname(ctx, ct.order, ct.state.ID[:length]); err != nil {
		options.Log.Error().Err(err).Str("container", ct.key).Msg("failed to store the host name of a container; restart the agent before its app restarts")
	}
}
