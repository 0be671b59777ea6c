package docker

import (
	"fmt"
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
