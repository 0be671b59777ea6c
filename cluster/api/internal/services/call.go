package services

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"syscall"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/rest"
)

// responseTimeout is the timeout for the beginning of a service's response. Marathon answers within 30 seconds.
const responseTimeout = 40 * time.Second

const dialTimeout = 10 * time.Second

// keptConnections is the number of idle connections to a service. A change of the routes ends the requests of all load balancers
// at once, and each of them sends the next one.
const keptConnections = 1000

// maxResponse limits the response of a service.
const maxResponse = 1 << 30

// NewTransport returns the transport for requests to services, with the TLS settings for agents. It doesn't connect
// to link-local addresses, where clouds provide the credentials of their machines.
func NewTransport(toAgents http.RoundTripper) http.RoundTripper {
	transport, ok := toAgents.(*http.Transport)
	if !ok { // the program has replaced it
		return http.DefaultTransport
	}
	transport = transport.Clone()
	transport.Proxy = nil
	transport.MaxIdleConns, transport.MaxIdleConnsPerHost = 0, keptConnections
	transport.DialContext = (&net.Dialer{Timeout: dialTimeout, Control: func(_, address string, _ syscall.RawConn) error {
		if to, err := netip.ParseAddrPort(address); err != nil || to.Addr().Unmap().IsLinkLocalUnicast() {
			return errors.New("link-local addresses are not allowed")
		}
		return nil
	}}).DialContext
	return transport
}

// Ask reads a resource of a connected service, with the service's own principal.
func (d *Directory) Ask(ctx context.Context, name, path string, into proto.Message) error {
	body, err := d.Call(ctx, name, http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(body, into)
}

// Call is like Ask for any request. See rest.Client.Open for its body.
func (d *Directory) Call(ctx context.Context, name, method, path string, request any) ([]byte, error) {
	return d.call(ctx, nil, name, method, path, request)
}

// CallFor is like Call with the permissions of a client, whose request is r.
func (d *Directory) CallFor(r *http.Request, name, method, path string, request any) ([]byte, error) {
	return d.call(r.Context(), r, name, method, path, request)
}

// authorize adds the credentials for a service to a header: those of a client, or the service's own if client is nil.
func (d *Directory) authorize(header http.Header, client *http.Request, to access.Service, path string) error {
	if client != nil {
		admitted, done, err := d.Access.Admit(client, to, path)
		if err != nil {
			return err
		}
		defer done()
		return d.Access.Forward(admitted, &http.Request{Header: header}, to.Principal)
	}
	if token, ok := d.Access.ForService(to.Principal); ok {
		header.Set("Authorization", "Bearer "+token)
	}
	return nil
}

func (d *Directory) call(ctx context.Context, from *http.Request, name, method, path string, request any) ([]byte, error) {
	for _, fact := range d.View.ConnectedFrameworks() {
		info := fact.GetFramework()
		if info.GetName() != name || info.GetWebuiUrl() == "" || d.KindOf(info) == "" {
			continue
		}
		client := rest.Client{URL: info.GetWebuiUrl(), Header: http.Header{}, Limit: maxResponse, HTTP: &http.Client{
			Transport: d.Transport, Timeout: responseTimeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		}}
		to := access.Service{Name: name, Principal: info.GetPrincipal(), Groups: true}
		if err := d.authorize(client.Header, from, to, path); err != nil {
			return nil, err
		}
		var body []byte
		if _, err := client.Call(ctx, method, path, request, &body); err != nil {
			return nil, fmt.Errorf("ask %s: %w", name, err)
		}
		return body, nil
	}
	return nil, fmt.Errorf("%s is not connected, or its principal is not in --service_principals of the masters", name)
}
