package container

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/routing"
)

// namedFile exists in the runtime directory of a container that has passed withHostname, unlike those of earlier versions.
const namedFile = "named"

// lacksHostname reports whether a container with persistent volumes would be named after its ID.
func lacksHostname(order *local.LaunchContainer) bool {
	info := order.GetContainer()
	return info.GetHostname() == "" && joinsNetwork(info) && routing.SharedWith(info) == "" &&
		slices.ContainsFunc(info.GetVolumes(), func(volume *mesos.Volume) bool {
			_, ok := namedvolume.MountOf(volume)
			return ok
		})
}

// withHostname returns the order with the host name that its named volumes require, if any.
func (ct *container) withHostname(order *local.LaunchContainer) (*local.LaunchContainer, error) {
	if !lacksHostname(order) {
		return order, nil
	}
	name, err := ct.containerizer.options.Volumes.Hostname(ct.ctx, order.GetContainer())
	if err != nil {
		return nil, fmt.Errorf("find the host name in the container's volumes: %w", err)
	}
	if name != "" {
		order = proto.CloneOf(order)
		order.Container.Hostname = &name
	}
	return order, host.WriteFile(ct.directory.file(namedFile), nil, 0o600)
}

// keepHostname gives the name of a recovered container of an earlier version to the next instances of its app.
func (ct *container) keepHostname(ctx context.Context) {
	if ct.hasEnded() || !lacksHostname(ct.order) || ct.directory.has(namedFile) {
		return
	}
	options := &ct.containerizer.options
	if err := options.Volumes.KeepHostname(ctx, ct.order, ct.id.GetValue()); err != nil {
		options.Log.Error().Err(err).Str("container", ct.key).Msg("failed to store the host name of a container; restart the agent before its app restarts")
	}
}
