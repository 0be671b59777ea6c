package haproxy

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/cluster/bluegreen"
)

// servedApp is an app as clients see it, which includes the other apps of its blue-green deployment.
type servedApp struct {
	App
	others   []App
	draining map[string]bool // IDs of tasks that get no new requests
}

// checkTarget returns the path and query of the check. Bytes that are invalid in a URL or in HAProxy's configuration are
// escaped.
func checkTarget(c *healthCheck) string {
	path, _, _ := strings.Cut(c.Path, "#")
	var target strings.Builder
	target.WriteByte('/')
	for _, char := range []byte(strings.TrimPrefix(path, "/")) {
		if urlPath().Match([]byte{'/', char}) || char == '?' {
			target.WriteByte(char)
		} else {
			fmt.Fprintf(&target, "%%%02X", char)
		}
	}
	return target.String()
}

// server is an address of a task. Its name contains the whole address, so a server never changes its address.
type server struct {
	name, address string
	options       string
	checkPort     int  // port for health checks
	isDraining    bool // It gets no new requests.
}

// healthCheck returns Marathon's health check for a port, which HAProxy can also use. nil: there is none.
func (a *servedApp) healthCheck(index int) *healthCheck {
	for i := range a.HealthChecks {
		if check := &a.HealthChecks[i]; check.Protocol != "COMMAND" && check.Protocol != "IMAGE" && (check.PortIndex == index || check.Port != 0) {
			return check
		}
	}
	return nil
}

// isHTTP reports whether one of the app's health checks uses HTTP on the port.
func (a *servedApp) isHTTP(index int) bool {
	return slices.ContainsFunc(a.HealthChecks, func(check healthCheck) bool {
		return strings.Contains(check.Protocol, "HTTP") && check.PortIndex == index
	})
}

// servers returns the servers for a port, sorted by name.
func (a *servedApp) servers(index, checked int, healthy bool) (servers []server) {
	for i := range a.Tasks {
		if one := &a.Tasks[i]; a.IsUp(one, healthy) {
			if server, isThere := a.server(one, index); isThere {
				_, server.checkPort = a.Address(one, checked)
				servers = append(servers, server)
			}
		}
	}
	for i := range a.others {
		other := servedApp{App: a.others[i], draining: a.draining}
		servers = append(servers, other.servers(index, checked, healthy)...)
	}
	slices.SortFunc(servers, func(a, b server) int { return cmp.Compare(a.name, b.name) })
	return slices.CompactFunc(servers, func(a, b server) bool { return a.name == b.name })
}

func (a *servedApp) server(t *task, index int) (found server, isThere bool) {
	host, port := a.Address(t, index)
	address, err := netip.ParseAddr(host)
	if err != nil || address.Zone() != "" || port <= 0 || port > math.MaxUint16 {
		return found, false
	}
	name := host
	if host == t.HostAddress {
		name = t.Host + "_" + host
	}
	return server{
		name:       bluegreen.Name(name + "_" + strconv.Itoa(port)),
		address:    netip.AddrPortFrom(address, uint16(port)).String(),
		isDraining: a.draining[t.ID],
	}, true
}
