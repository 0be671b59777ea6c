package balancer

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// client is the origin of a request, which a trusted proxy in front may have reported.
type client struct {
	address netip.Addr
	secure  bool // It uses HTTPS.
	proxied bool
	// unknown means that a proxy has reported something other than an address. address is then that of the proxy.
	unknown bool
}

func (c client) String() string { return c.address.String() }

func (c client) scheme() string {
	if c.secure {
		return "https"
	}
	return "http"
}

// clientOf reads X-Forwarded-For from the right, because each proxy appends its peer to what that peer has claimed.
func (p *Proxy) clientOf(r *http.Request) client {
	c := client{address: parseAddress(r.RemoteAddr), secure: r.TLS != nil}
	if c.proxied = contains(p.trusted, c.address); !c.proxied {
		return c
	}
	for _, item := range slices.Backward(listOf(r.Header, "X-Forwarded-For")) {
		if item = strings.TrimSpace(item); item == "" {
			continue
		}
		address := parseAddress(item)
		if !contains(p.trusted, c.address) {
			break
		}
		if !address.IsValid() {
			c.unknown = true
			break
		}
		c.address = address
	}
	schemes := listOf(r.Header, "X-Forwarded-Proto")
	switch strings.ToLower(strings.TrimSpace(schemes[len(schemes)-1])) { // Traefik names the scheme of a WebSocket.
	case "http", "ws":
		c.secure = false
	case "https", "wss":
		c.secure = true
	}
	return c
}

// listOf returns the items in all lines of a header; at least an empty one.
func listOf(header http.Header, name string) []string {
	return strings.Split(strings.Join(header[name], ","), ",")
}

// parseAddress accepts an IP address with or without a port. Its result for other texts is not valid.
func parseAddress(text string) netip.Addr {
	withPort, err := netip.ParseAddrPort(text)
	address := withPort.Addr()
	if err != nil {
		address, _ = netip.ParseAddr(text)
	}
	return address.Unmap().WithZone("")
}

func contains(networks []netip.Prefix, address netip.Addr) bool {
	return slices.ContainsFunc(networks, func(network netip.Prefix) bool { return network.Contains(address) })
}
