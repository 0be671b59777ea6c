package container

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/routing"
)

// namedFile exists in the runtime directory of a container that has passed withHostname. An agent of 0.4.0 that recovers
// a container without it gives the container's ID to the later instances of its app.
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
