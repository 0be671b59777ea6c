// Package egress is the policy for requests that a daemon makes to an address that a limited user has chosen, such as the
// registry in the name of an image.
//
//	client := http.Client{Transport: policy.Transport(base)}
//
// Such requests never reach loopback, link-local addresses, the metadata services of clouds, containers, or Troupe's own ports.
// The policy applies to the address of each connection, so neither DNS nor a redirect can bypass it.
package egress

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// ErrForbidden is wrapped by the errors for addresses that the policy refuses.
var ErrForbidden = errors.New("not allowed for confined apps and jobs")

// Policy decides which addresses a limited user may choose. The zero value knows neither containers nor ports of Troupe.
type Policy struct {
	// IsTroupe reports whether an address is that of a daemon in the cluster, or a port that agents assign to tasks. If it
	// doesn't know, it returns true.
	IsTroupe func(context.Context, netip.AddrPort) bool
	// IsContainer reports whether an address leads to a container. Daemons reach those of all groups.
	IsContainer func(netip.Addr) bool
}

var (
	// metadata contains the metadata services of clouds that are not at a link-local address.
	metadata = []netip.Addr{netip.MustParseAddr("fd00:ec2::254"), netip.MustParseAddr("fd20:ce::254"), netip.MustParseAddr("100.100.100.200")}
	// nat64 contains addresses that end with the IPv4 address to which they lead.
	nat64 = netip.MustParsePrefix("64:ff9b::/96")
)

// checkAddress returns an error for addresses at which no port is allowed.
func checkAddress(address netip.Addr) error {
	plain := address.WithZone("").Unmap()
	if nat64.Contains(plain) {
		plain = netip.AddrFrom4([4]byte(plain.AsSlice()[12:]))
	}
	switch {
	case plain.IsLoopback(), plain.IsUnspecified(): // A connection to 0.0.0.0 goes to loopback.
		return fmt.Errorf("the loopback address %s is %w", address, ErrForbidden)
	case plain.IsLinkLocalUnicast():
		return fmt.Errorf("the link-local address %s is %w", address, ErrForbidden)
	case !plain.IsGlobalUnicast(), slices.Contains(metadata, plain):
		return fmt.Errorf("the address %s is %w", address, ErrForbidden)
	}
	return nil
}

// Check returns an error if the address is forbidden. It makes no connection to it.
func (p Policy) Check(ctx context.Context, to netip.AddrPort) error {
	if err := checkAddress(to.Addr()); err != nil {
		return err
	}
	if to = netip.AddrPortFrom(to.Addr().WithZone("").Unmap(), to.Port()); p.IsTroupe != nil && p.IsTroupe(ctx, to) {
		return fmt.Errorf("%s is a port of Troupe, which is %w", to, ErrForbidden)
	}
	if p.IsContainer != nil && p.IsContainer(to.Addr()) {
		return fmt.Errorf("%s is the address of a container, which is %w", to.Addr(), ErrForbidden)
	}
	return nil
}

// CheckLiteral returns an error if HOST[:PORT] is forbidden whatever DNS answers. Actors can call it.
func CheckLiteral(hostPort string) error {
	host, _ := split(hostPort)
	if name := strings.ToLower(strings.TrimSuffix(host, ".")); name == "localhost" || strings.HasSuffix(name, ".localhost") {
		return fmt.Errorf("the loopback address %s is %w", host, ErrForbidden)
	}
	if address, err := netip.ParseAddr(host); err == nil {
		return checkAddress(address)
	}
	if strings.IndexAny(host[strings.LastIndexByte(host, '.')+1:], "0123456789") == 0 && isNumeric(host) {
		return fmt.Errorf("the notation of the address %s is %w", host, ErrForbidden) // Other programs read 127.1 as 127.0.0.1.
	}
	return nil
}

// isNumeric reports whether all parts of a host are decimal, octal or hexadecimal numbers.
func isNumeric(host string) bool {
	return !slices.ContainsFunc(strings.Split(host, "."), func(part string) bool {
		_, err := strconv.ParseUint(part, 0, 32)
		return err != nil
	})
}

// split returns the port 0 if there is none.
func split(hostPort string) (host string, port uint16) {
	host, text, err := net.SplitHostPort(hostPort)
	if err != nil {
		return strings.Trim(hostPort, "[]"), 0
	}
	number, _ := strconv.ParseUint(text, 10, 16)
	return host, uint16(number)
}

// CheckHost checks HOST[:PORT] before another program connects to it, such as a proxy. That program resolves the name
// again, and may know names that this host doesn't, so a failed lookup is no error.
func (p Policy) CheckHost(ctx context.Context, hostPort string) error {
	if err := CheckLiteral(hostPort); err != nil {
		return err
	}
	host, port := split(hostPort)
	addresses, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for _, address := range addresses {
		if err := p.Check(ctx, netip.AddrPortFrom(address.Unmap(), port)); err != nil {
			return err
		}
	}
	return nil
}

const dialTimeout = 10 * time.Second

// Transport returns a transport with the settings of base that follows the policy. It shares no connections with base.
// The proxy of base can have any address, because the operator has chosen it.
func (p Policy) Transport(base *http.Transport) http.RoundTripper {
	t := transport{p, base.Clone(), base.Clone()}
	t.direct.Proxy = nil
	t.direct.DialContext = (&net.Dialer{Timeout: dialTimeout, ControlContext: func(ctx context.Context, _, address string, _ syscall.RawConn) error {
		to, err := netip.ParseAddrPort(address)
		if err != nil {
			return err
		}
		return p.Check(ctx, to)
	}}).DialContext
	return t
}

type transport struct {
	policy          Policy
	direct, proxied *http.Transport
}

func (t transport) RoundTrip(request *http.Request) (*http.Response, error) {
	if t.proxied.Proxy == nil {
		return t.direct.RoundTrip(request)
	}
	proxy, err := t.proxied.Proxy(request)
	if err == nil && proxy == nil {
		return t.direct.RoundTrip(request)
	}
	if err == nil {
		err = t.policy.CheckHost(request.Context(), request.URL.Host)
	}
	if err == nil {
		return t.proxied.RoundTrip(request)
	}
	if request.Body != nil {
		request.Body.Close()
	}
	return nil, err
}
