package imageaccess

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/troupe-project/troupe/messages/egress"
	"github.com/troupe-project/troupe/messages/pattern"
)

// Registries applies the policy of package egress to the pulls of confined containers. The registries that the agent has
// configured are exempt, with their token services and the targets of their redirects. The URLs of foreign layers are not,
// because the author of an image chooses them.
type Registries struct {
	Policy egress.Policy
	// Configured returns the registries in the agent's settings, as HOST[:PORT] or URLs.
	Configured func() []string
	// realms contains the token services of configured registries, by endpoint.
	realms sync.Map
}

// IsConfigured reports whether HOST[:PORT] is a registry in the agent's settings.
func (r *Registries) IsConfigured(host string) bool {
	return slices.ContainsFunc(r.Configured(), func(registry string) bool {
		if _, rest, isURL := strings.Cut(registry, "://"); isURL {
			registry = rest
		}
		registry, _, _ = strings.Cut(registry, "/")
		return registry != "" && strings.EqualFold(registry, host)
	})
}

// Check returns an error if confined containers can't use a registry whatever DNS answers. It makes no request.
func (r *Registries) Check(host string) error {
	if err := egress.CheckLiteral(host); err != nil && !r.IsConfigured(host) {
		return withRemedy(err, host)
	}
	return nil
}

// CheckHost is like Check, but also resolves the host.
func (r *Registries) CheckHost(ctx context.Context, host string) error {
	if r.IsConfigured(host) {
		return nil
	}
	return withRemedy(r.Policy.CheckHost(ctx, host), host)
}

func withRemedy(err error, host string) error {
	if !errors.Is(err, egress.ErrForbidden) {
		return err
	}
	return fmt.Errorf("%w; use another registry, or add %s to the agent's --insecure_registries or --docker_config", err, host)
}

// Transport returns the transport for the pulls of confined containers.
func (r *Registries) Transport(base *http.Transport) http.RoundTripper {
	return transport{r, base, r.Policy.Transport(base)}
}

type transport struct {
	*Registries
	exempt, guarded http.RoundTripper
}

func (t transport) RoundTrip(request *http.Request) (*http.Response, error) {
	if t.isExempt(request) {
		response, err := t.exempt.RoundTrip(request)
		if realm := realmOf(response); realm != nil {
			t.realms.Store(endpoint(realm), true)
		}
		return response, err
	}
	response, err := t.guarded.RoundTrip(request)
	if err != nil {
		return nil, withRemedy(err, request.URL.Host)
	}
	// The client refuses some of these addresses itself, with errors that callers couldn't recognize.
	location, _ := response.Location()
	for _, next := range []*url.URL{location, realmOf(response)} {
		if next == nil {
			continue
		}
		if err := t.Check(next.Host); err != nil {
			response.Body.Close()
			return nil, fmt.Errorf("%s refers to %s: %w", request.URL.Host, next.Host, err)
		}
	}
	return response, nil
}

func (t transport) isExempt(request *http.Request) bool {
	if _, isRealm := t.realms.Load(endpoint(request.URL)); isRealm || t.IsConfigured(request.URL.Host) {
		return true
	}
	redirect := request.Response
	return redirect != nil && redirect.Request != nil && t.isExempt(redirect.Request)
}

func endpoint(address *url.URL) string { return address.Host + address.Path }

var realmParameter = pattern.Of(`(?i)^bearer .*\brealm="([^"]+)"`)

// realmOf returns the token service that a response names; nil if there is none.
func realmOf(response *http.Response) *url.URL {
	if response == nil {
		return nil
	}
	for _, challenge := range response.Header.Values("WWW-Authenticate") {
		if match := realmParameter().FindStringSubmatch(challenge); match != nil {
			realm, _ := url.Parse(match[1])
			return realm
		}
	}
	return nil
}
