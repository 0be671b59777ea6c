package check

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/local"
)

// transport opens a new connection for each probe, without a proxy.
var transport = &http.Transport{
	Proxy:             nil,
	DialContext:       dial,
	DisableKeepAlives: true,
	// Only the complete transfer of the body matters, not its content.
	DisableCompression: true,
	TLSClientConfig:    &tls.Config{InsecureSkipVerify: true}, // Tasks often have self-signed certificates.
}

// visitor sends the headers of a probe's origin. A redirect to its domain stays at the task, because the domain leads to other instances.
type visitor struct{ probe *local.HTTPProbe }

// RoundTrip implements http.RoundTripper.
func (v visitor) RoundTrip(request *http.Request) (*http.Response, error) {
	scheme, domain, hasOrigin := strings.Cut(v.probe.GetOrigin(), "://")
	task := hostPort(v.probe.GetHost(), v.probe.GetPort())
	if hasOrigin && (request.URL.Host == task || strings.EqualFold(request.URL.Hostname(), domain)) {
		request = request.Clone(request.Context())
		request.URL.Scheme, request.URL.Host, request.Host = v.probe.GetScheme(), task, domain
		request.Header.Set("X-Forwarded-Proto", scheme)
	}
	return transport.RoundTrip(request)
}

// runHTTP returns the status code of the response, or 0 without a response. Like curl, it treats an incomplete body as
// a failure.
func runHTTP(ctx context.Context, probe *local.HTTPProbe) *local.CheckCompleted {
	if probe.GetScheme() != "http" && probe.GetScheme() != "https" {
		return &local.CheckCompleted{Error: fmt.Sprintf("unsupported HTTP check scheme '%s'", probe.GetScheme())}
	}
	address := probe.GetScheme() + "://" + hostPort(probe.GetHost(), probe.GetPort()) + probe.GetPath()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return &local.CheckCompleted{Error: err.Error()}
	}
	response, err := (&http.Client{Transport: visitor{probe}}).Do(request)
	if err != nil {
		return &local.CheckCompleted{Message: err.Error()}
	}
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return &local.CheckCompleted{Message: response.Status + ", but reading the body failed: " + err.Error()}
	}
	return &local.CheckCompleted{HttpStatus: uint32(response.StatusCode), Message: response.Status}
}

// runTCP reports whether a connection was established.
func runTCP(ctx context.Context, probe *local.TCPProbe) *local.CheckCompleted {
	connection, err := dial(ctx, "tcp", hostPort(probe.GetHost(), probe.GetPort()))
	if err != nil {
		return &local.CheckCompleted{Message: err.Error()}
	}
	connection.Close()
	return &local.CheckCompleted{TcpConnected: true}
}

// hostPort joins host and port, with brackets around IPv6 addresses.
func hostPort(host string, port uint32) string {
	return net.JoinHostPort(host, strconv.FormatUint(uint64(port), 10))
}

// networkKey is the context key of the file of the network namespace for the probe.
type networkKey struct{}

// dial connects in the network namespace of the context.
func dial(ctx context.Context, kind, address string) (connection net.Conn, err error) {
	file, _ := ctx.Value(networkKey{}).(string)
	if file == "" {
		return (&net.Dialer{}).DialContext(ctx, kind, address)
	}
	// A task can redirect to any name. If it has addresses of both families, a Dialer would race them on other threads, which
	// are in the host's namespace. The negative delay makes it try one after another.
	err = host.RunInNetwork(file, func() (err error) {
		connection, err = (&net.Dialer{FallbackDelay: -1}).DialContext(ctx, kind, address)
		return err
	})
	return connection, err
}
