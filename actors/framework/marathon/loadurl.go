package marathon

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// The URL in autoscale can name an app. Marathon then connects to a ready instance of that app, without DNS.

// loadAddress returns the host:port for an app's URL; empty if the URL doesn't name an app.
func (m *Marathon) loadAddress(a *app) (string, error) {
	address := a.definition().GetAutoscale().GetUrl()
	name := definition.ShortNameIn(address)
	if name == "" {
		return "", nil
	}
	source := m.appByShortName(a, name)
	if source == nil {
		return "", fmt.Errorf("%s can reach no app with the name %s", a.id(), name)
	}
	ready := slices.DeleteFunc(slices.Clone(source.instances), func(i *instance) bool { return !i.ready() })
	if len(ready) == 0 {
		return "", fmt.Errorf("%s has no ready instance", source.id())
	}
	parsed, _ := url.Parse(address) // definition.ShortNameIn has parsed it.
	return ready[a.scaler.failedRounds%len(ready)].addressFor(parsed)
}

// appByShortName returns the app that a name means for a client on the network troupe. An app outside of that network is
// found in the client's group, or in the nearest group above it except the root.
func (m *Marathon) appByShortName(client *app, name string) *app {
	if id := m.resolveService(client.definition(), name); id != "" {
		return m.apps.Get(id)
	}
	for group := appid.Parent(client.id()); ; {
		if found := m.apps.Get(appid.Under(group, name)); found.definition() != nil && definition.SharedNetwork(found.definition()) == nil {
			return found
		}
		if group = appid.Parent(group); group == "/" {
			return nil
		}
	}
}

// addressFor returns the address of an instance for the port of a URL. On the agent itself, only the app's own ports
// can be reached.
func (i *instance) addressFor(target *url.URL) (string, error) {
	def := definition.WithPorts(i.app.at(i.made.version), i.taskID)
	text := cmp.Or(target.Port(), map[string]string{"http": "80", "https": "443"}[target.Scheme])
	parsed, _ := strconv.ParseUint(text, 10, 16) // It was validated.
	number, ports := int32(parsed), definition.PortsOf(def)
	at := slices.IndexFunc(ports, func(p definition.Port) bool {
		return p.Container == number || p.Declared == number || p.Fixed == number
	})
	if at < 0 && target.Port() == "" && len(ports) > 0 {
		at = 0
	}
	switch {
	case at >= 0 && ports[at].Published:
		return i.address(def, nil, new(int32(at)), ""), nil
	case def.Networks[0].GetMode() != definition.ModeContainer || len(i.addresses) == 0:
		return "", fmt.Errorf("%s has no port %d that Marathon can reach", i.app.id(), number)
	case at >= 0:
		number = ports[at].Container
	}
	return i.address(def, &number, nil, ""), nil
}
