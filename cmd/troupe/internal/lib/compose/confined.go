package compose

import (
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
)

// This file adapts the apps of a Compose project that are confined, like those of a deployer. Marathon refuses most
// settings that they can't have. These functions handle those that would wait permanently, or that the file doesn't name.

// firstServicePort and lastServicePort are the default range that Marathon allows.
const firstServicePort, lastServicePort = 10_000, 20_000

func (p *Project) adaptConfined(offered resources.Ranges) (err error) {
	for _, one := range p.Apps {
		confined, isSet := one.Fields["confined"].(bool)
		if confined || !isSet && (field(p.existing.Apps[one.ID], "confined") == true || p.existing.Confined) {
			err = errors.Join(err, p.confine(one, offered))
		}
	}
	return err
}

// confine replaces the ports that are not among the agents' resources, and refuses what the conversion has added.
func (p *Project) confine(one App, offered resources.Ranges) (err error) {
	for _, mapping := range listAt(one.Fields, "container", "portMappings") {
		port, _ := field(mapping, "hostPort").(int)
		if port != 0 && offered != nil && !offered.Contains(resources.Ranges{{Begin: uint64(port), End: uint64(port)}}) {
			mapping.(object)["hostPort"] = 0
			p.note(one.place(), "%s gets any free port instead of %d, because it is confined; for a fixed address, use a port from %d to %d, or the label TROUPE_DOMAIN",
				one.ID, port, offered[0].Begin, offered[0].End)
		}
		if port, _ := field(mapping, "servicePort").(int); port != 0 && (port < firstServicePort || port > lastServicePort) {
			delete(mapping.(object), "servicePort")
			p.note(one.place(), "%s gets any free service port instead of %d, because it is confined; for a fixed one, use a port from %d to %d",
				one.ID, port, firstServicePort, lastServicePort)
		}
	}
	refuse := func(format string, args ...any) {
		err = errors.Join(err, fmt.Errorf("%s: %s is confined, so %s", one.place(), one.ID, fmt.Sprintf(format, args...)))
	}
	for _, volume := range listAt(one.Fields, "container", "volumes") {
		if source, _ := field(volume, "hostPath").(string); !path.IsAbs(source) && strings.Contains(source, "/") {
			refuse("it can't mount a part of a volume at %s; remove subpath, or use a folder that is not inside another mounted one", field(volume, "containerPath"))
		}
	}
	for _, network := range listAt(one.Fields, "networks") {
		if name, _ := field(network, "name").(string); strings.HasPrefix(name, routing.SharedPrefix) {
			refuse("it can't use the network of another service; remove network_mode, or ask an admin of / to apply the file")
		}
	}
	return err
}
