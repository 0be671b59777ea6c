package definition

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// ValidateRequest detects errors that are not visible in the normal form, such as deprecated fields that contradict
// their replacements.
func ValidateRequest(p *refusal.Problems, asked *pb.AppChange) {
	a := asked.GetApp()
	if a == nil || IsPod(a) {
		return
	}
	if len(a.Uris) > 0 && len(a.Fetch) > 0 {
		p.Add("/uris", "may not be set in conjunction with fetch, which replaces it")
	}
	number := func(port *pb.PortDefinition, number int32) bool { return port.GetPort() == number }
	if len(a.Ports) > 0 && slices.Contains(asked.Fields, "portDefinitions") && !slices.EqualFunc(a.PortDefinitions, a.Ports, number) {
		p.Add("/ports", "may not be set in conjunction with other portDefinitions, which replace it")
	}
	validateOlderNetwork(p, a)
	validateAddress(p, a)
	if slices.Contains(asked.Fields, "acceptedResourceRoles") && len(a.AcceptedResourceRoles) == 0 {
		p.Add("/acceptedResourceRoles", "expected a role; without this field, resources of all roles are accepted")
	}
}

func validateOlderNetwork(p *refusal.Problems, a *pb.App) {
	docker := a.GetContainer().GetDocker()
	mode, known := dockerModes[docker.GetNetwork()]
	switch {
	case docker.GetNetwork() == "":
	case !known:
		p.Add("/container/docker/network", "expected HOST, BRIDGE or USER, not '%s'", docker.GetNetwork())
	case len(a.Networks) > 0 && a.Networks[0].GetMode() != mode && (a.Networks[0].Mode != nil || mode != ModeContainer):
		p.Add("/container/docker/network", "may not be set in conjunction with other networks, which replace it")
	}
	same := func(a, b *pb.PortMapping) bool { return proto.Equal(a, b) }
	if mappings := a.GetContainer().GetPortMappings(); len(docker.GetPortMappings()) > 0 && len(mappings) > 0 && !slices.EqualFunc(mappings, docker.PortMappings, same) {
		p.Add("/container/docker/portMappings", "may not be set in conjunction with other container.portMappings, which replace it")
	}
}

func validateAddress(p *refusal.Problems, a *pb.App) {
	if a.IpAddress == nil {
		return
	}
	if len(a.Networks) > 0 {
		p.Add("/ipAddress", "may not be set in conjunction with networks, which replace it")
	}
	if len(a.Ports) > 0 || len(a.PortDefinitions) > 0 {
		p.Add("/ipAddress", "an app with its own address needs no host ports: use container.portMappings instead of ports or portDefinitions")
	}
	found := discoveredPorts(a.IpAddress)
	if len(found) == 0 {
		return
	}
	const at = "/ipAddress/discovery/ports"
	if container := a.Container; container != nil && (container.GetType() == TypeDocker || container.Type == nil && engineOf(container) == TypeDocker) {
		p.Add(at, "not supported for containers of type %s; use container.portMappings", TypeDocker)
	}
	if len(a.GetContainer().GetPortMappings()) > 0 {
		p.Add(at, "may not be set in conjunction with container.portMappings, which replace it")
	}
	for i, port := range found {
		if port.GetName() == "" {
			p.Add(fmt.Sprintf("%s(%d)/name", at, i), "expected the port's name")
		}
	}
}

// LongestID is the maximum length of app and group IDs. Task IDs begin with them and are used as directory names, so
// the rest is reserved for the unique part.
const LongestID = 190

// CheckLength checks the length of the ID of a new app or pod, or of a group if a is nil. Task IDs of pods also contain
// the name of a container.
func CheckLength(p *refusal.Problems, id string, a *pb.App) {
	most := LongestID
	for _, container := range a.GetPod().GetContainers() {
		most = min(most, LongestID-min(len(container.GetName()), longestName))
	}
	if len(id) > most {
		p.Add("/id", "expected at most %d characters, including all groups; got %d", most, len(id))
	}
}
