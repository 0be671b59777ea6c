package marathon

import (
	"cmp"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// The URL in autoscale can name an app. Marathon then connects to a ready instance of that app, without DNS.

// shortNameIn returns the host of a URL if it is the short name of an app; otherwise it is empty.
func shortNameIn(address string) string {
	parsed, err := url.Parse(address)
	if err != nil || strings.ContainsAny(parsed.Hostname(), ".:") || strings.EqualFold(parsed.Hostname(), "localhost") {
		return ""
	}
	return strings.ToLower(parsed.Hostname())
}

func validateLoadURL(p *problems, a *pb.App) {
	policy := a.GetAutoscale()
	if policy.Url == nil {
		if policy.PerInstance != nil {
			p.add("/autoscale/perInstance", "requires url")
		}
		return
	}
	if target := policy.GetPerInstance(); !(target > 0) || math.IsInf(target, 0) {
		p.add("/autoscale/perInstance", "expected the load that one instance can handle, a number above 0")
	}
	parsed, err := url.Parse(policy.GetUrl())
	if err == nil && parsed.Port() != "" {
		_, err = strconv.ParseUint(parsed.Port(), 10, 16)
	}
	switch {
	case err != nil || parsed.Scheme != "http" && parsed.Scheme != "https" || parsed.Hostname() == "":
		p.add("/autoscale/url", "expected a URL with http or https, such as http://web:8000/queue")
	case parsed.User != nil:
		p.add("/autoscale/url", "must not contain credentials, because everyone who can view the app can read them")
	case minimumOf(policy) == 0 && appid.Under(appid.Parent(a.GetId()), cmp.Or(shortNameIn(policy.GetUrl()), ".")) == a.GetId():
		p.add("/autoscale/min", "0 requires the url of another app: this app can't report its load without instances")
	}
}

// loadAddress returns the host:port for an app's URL; empty if the URL doesn't name an app.
func (m *Marathon) loadAddress(a *app) (string, error) {
	address := a.definition().GetAutoscale().GetUrl()
	name := shortNameIn(address)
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
	parsed, _ := url.Parse(address) // shortNameIn has parsed it.
	return ready[a.scaler.failedRounds%len(ready)].addressFor(parsed)
}

// appByShortName returns the app that a name means for a client on the network troupe. An app outside of that network is
// found in the client's group, or in the nearest group above it except the root.
func (m *Marathon) appByShortName(client *app, name string) *app {
	if id := m.resolveService(client.definition(), name); id != "" {
		return m.apps.Get(id)
	}
	for group := appid.Parent(client.id()); ; {
		if found := m.apps.Get(appid.Under(group, name)); found.definition() != nil && sharedNetwork(found.definition()) == nil {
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
	definition := withPorts(i.app.at(i.made.version), i.taskID)
	text := cmp.Or(target.Port(), map[string]string{"http": "80", "https": "443"}[target.Scheme])
	parsed, _ := strconv.ParseUint(text, 10, 16) // It was validated.
	number, ports := int32(parsed), portsOf(definition)
	at := slices.IndexFunc(ports, func(p port) bool { return p.container == number || p.declared == number || p.fixed == number })
	if at < 0 && target.Port() == "" && len(ports) > 0 {
		at = 0
	}
	switch {
	case at >= 0 && ports[at].published:
		return i.address(definition, nil, new(int32(at)), ""), nil
	case definition.Networks[0].GetMode() != modeContainer || len(i.addresses) == 0:
		return "", fmt.Errorf("%s has no port %d that Marathon can reach", i.app.id(), number)
	case at >= 0:
		number = ports[at].container
	}
	return i.address(definition, &number, nil, ""), nil
}
