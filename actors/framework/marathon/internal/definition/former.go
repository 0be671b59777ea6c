package definition

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file completes definitions like earlier releases, which differed from Marathon in some cases. If a client
// requests an app from such a release again without changes, the definition stays the same and its tasks keep running.

// defineLegacy completes a client's definition.
func (s Settings) defineLegacy(before *pb.App, asked *pb.AppChange) *pb.App {
	given := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(asked.Fields, name) })
	}
	after := proto.CloneOf(asked.App)
	withoutPorts := given("portDefinitions", "ports")
	if before != nil && !asked.Whole {
		after = withFields(before, asked.App, asked.Fields)
		// An app without ports stays so until its network changes.
		withoutPorts = withoutPorts || !given("networks", "container", "ipAddress")
	}
	s.completeLegacy(after, withoutPorts)
	return after
}

// completeLegacy completes a definition. withoutPorts means that the client specified an empty list of ports.
func (s Settings) completeLegacy(a *pb.App, withoutPorts bool) {
	convertDeprecated(a)
	completeNetworks(a, withoutPorts, s.DefaultNetwork)
	for _, volume := range a.GetContainer().GetVolumes() {
		if volume.Persistent != nil {
			values.OrDefault(&volume.Persistent.Type, DiskRoot)
		}
	}
	s.addDefaults(a)
}

// withFields returns the app with these changed fields, given by their JSON names.
func withFields(before, change *pb.App, fields []string) *pb.App {
	after := proto.CloneOf(before)
	// Copied, since the fields are completed later and the client's request must not change.
	setFields(after, proto.CloneOf(change), fields)
	if change.GetPorts() != nil {
		after.PortDefinitions = nil
	}
	if change.GetUris() != nil {
		after.Fetch = nil
	}
	if change.GetContainer().GetDocker().GetNetwork() != "" || change.IpAddress != nil {
		after.Networks = nil
	}
	return after
}

func completeNetworks(a *pb.App, withoutPorts bool, defaultName string) {
	nameNetworks(a, defaultName)
	container := a.GetContainer()
	if container != nil {
		values.OrDefault(&container.Type, TypeMesos)
	}
	mode := a.Networks[0].GetMode()
	if mode == ModeHost {
		if len(a.PortDefinitions) == 0 && !withoutPorts {
			a.PortDefinitions = []*pb.PortDefinition{{Name: new("default")}}
		}
		completeDefinitions(a)
		completeMappings(container, mode) // Validation rejects them, which is easier if all fields are set.
		return
	}
	a.PortDefinitions = nil
	if mode == ModeBridge && container != nil && len(container.PortMappings) == 0 && !withoutPorts {
		container.PortMappings = []*pb.PortMapping{{Name: new("default")}}
	}
	completeMappings(container, mode)
}

// convertDeprecated converts deprecated fields to their replacements.
func convertDeprecated(a *pb.App) {
	for _, port := range a.Ports {
		a.PortDefinitions = append(a.PortDefinitions, &pb.PortDefinition{Port: new(port)})
	}
	for _, uri := range a.Uris {
		a.Fetch = append(a.Fetch, &pb.Artifact{Uri: new(uri), Extract: new(isArchive(uri))})
	}
	networkName := a.GetIpAddress().GetFields()["networkName"].GetStringValue()
	docker := a.GetContainer().GetDocker()
	switch {
	case len(a.Networks) > 0:
	case docker.GetNetwork() == "HOST":
		a.Networks = []*pb.Network{{Mode: new(ModeHost)}}
	case docker.GetNetwork() == "BRIDGE":
		a.Networks = []*pb.Network{{Mode: new(ModeBridge)}}
	case docker.GetNetwork() == "USER", a.IpAddress != nil:
		a.Networks = []*pb.Network{{Mode: new(ModeContainer)}}
		if networkName != "" {
			a.Networks[0].Name = &networkName
		}
	}
	if docker != nil {
		a.Container.PortMappings = append(a.Container.PortMappings, docker.PortMappings...)
		docker.Network, docker.PortMappings = nil, nil
	}
	a.Ports, a.Uris, a.IpAddress = nil, nil, nil
}
