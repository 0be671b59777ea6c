package access

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"strings"

	"github.com/troupe-project/troupe/messages/rights"
)

// A load balancer faces the internet, so its credential only reads Marathon's routes and certificates, which other
// credentials can't. It is derived from the credential of its host. Every host therefore has one without being given anything,
// and loses it when the host is revoked.

// The suffix distinguishes these principals from users of an identity provider.
const balancerPrefix, balancerSuffix = "lb+", "@troupe"

// routesPath is the resource of Marathon for balancers.
const routesPath = "v2/routes"

// ForBalancer returns the credential for a load balancer on the host that has this one, from which this one can't be
// recovered. The credential of a balancer is returned unchanged.
func (c Credential) ForBalancer() Credential {
	if _, is := balancerHost(c.Principal); is {
		return c
	}
	return Credential{balancerPrefix + c.Principal + balancerSuffix, hex.EncodeToString(authCode(sha256.New, []byte(c.Secret), "load balancer")[:20])}
}

// balancerHost returns the principal from which that of a balancer is derived.
func balancerHost(principal string) (host string, isBalancer bool) {
	host, hasPrefix := strings.CutPrefix(principal, balancerPrefix)
	host, hasSuffix := strings.CutSuffix(host, balancerSuffix)
	return host, hasPrefix && hasSuffix
}

// IsBalancer reports whether the principal is that of a load balancer.
func (p Principal) IsBalancer() bool {
	_, is := balancerHost(p.Name)
	return is
}

// AddBalancers accepts the credentials that ForBalancer derives from those of hosts. Call it before the first request.
func (c *Credentials) AddBalancers(isHost func(principal string) bool) {
	c.Add(func(principal string) (secret string, readOnly bool) {
		host, is := balancerHost(principal)
		if !is {
			return "", false
		}
		if secret, readOnly := c.lookUp(host); secret != nil && !readOnly && isHost(host) {
			return Credential{host, string(secret)}.ForBalancer().Secret, true
		}
		return hex.EncodeToString(random()), true // The name stays reserved.
	})
}

// protectFromBalancer passes the request of a balancer only to the endpoints at which Admit decides it.
func protectFromBalancer(endpoint string, next http.Handler, w http.ResponseWriter, r *http.Request) {
	_, below, _ := strings.Cut(r.URL.Path, "/services/")
	if service, _, _ := strings.Cut(below, "/"); endpoint == "/"+routesPath || endpoint == "/services" && service != "" {
		next.ServeHTTP(w, r)
		return
	}
	respond(w, http.StatusForbidden, errOnlyRoutes.Error())
}

var (
	//lint:ignore ST1005 Errors for clients of Mesos begin with a capital letter.
	errOnlyRoutes = errors.New("Not authorized: the credential of a load balancer only reads routes and certificates")
	//lint:ignore ST1005 Errors for clients of Mesos begin with a capital letter.
	errOnlyBalancers = errors.New("Not authorized: only load balancers read routes and certificates; see `troupe lb credential --help`")
)

// admitToRoutes decides requests for the routes, and all requests of balancers. decided is false for others.
func (g *Guard) admitToRoutes(r *http.Request, to Service, path string) (decided bool, err error) {
	parts := strings.FieldsFunc(path, func(c rune) bool { return c == '/' })
	forRoutes := strings.HasPrefix(strings.Join(parts, "/"), routesPath)
	host, isBalancer := balancerHost(Name(r))
	switch {
	case isBalancer && (!forRoutes || r.Method != http.MethodGet):
		return true, errOnlyRoutes
	case isBalancer: // ACLs that restrict a host also apply to its balancer.
		return true, rightsOf(g.authorizer(), Principal{Name: host}, []rights.Action{rights.RunTask, rights.TeardownFramework}).CheckControl(to.Principal)
	case forRoutes && !Of(r).IsZero():
		return true, errOnlyBalancers
	}
	return false, nil
}
