package marathonapi

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
)

// Domain is the state of a domain of an app.
type Domain struct {
	Name, URL, Expires, Directory string
	Certificate, RenewalError     string
	Problems                      []DomainProblem
	Routes                        []Route
}

// Title returns the name with the path.
func (d Domain) Title() string {
	if len(d.Routes) == 0 {
		return d.Name
	}
	return d.Name + d.Routes[0].Path
}

// Has reports whether a problem has this cause.
func (d Domain) Has(cause string) bool {
	return slices.ContainsFunc(d.Problems, func(p DomainProblem) bool { return p.Cause == cause })
}

// IsPending reports whether a problem may end by itself soon.
func (d Domain) IsPending() bool {
	return slices.ContainsFunc(d.Problems, func(p DomainProblem) bool { return p.Pending })
}

// DomainProblem is a reason why a domain doesn't work.
type DomainProblem struct {
	Cause, Text, Advice string
	Pending             bool
}

// Route contains the rules for the requests to a domain, for some versions of its app.
type Route struct {
	Path, Redirect, Password, Allow string
	StripPath, Denied               bool
	Versions                        []string
}

// RenewCertificates orders a new certificate for a domain of an app, or for all its domains if domain is empty. It returns the domains with
// the certificates that they have before the renewal.
func (c Client) RenewCertificates(ctx context.Context, id, domain string) ([]Domain, error) {
	suffix := "/renew"
	if domain != "" {
		suffix += "?domain=" + url.QueryEscape(domain)
	}
	var started struct{ Domains []Domain }
	err := c.Call(ctx, http.MethodPost, builtin.AppPath(id, suffix), nil, &started)
	if rest.StatusOf(err) == http.StatusConflict {
		err = cli.Refused(err)
	}
	return started.Domains, err
}

// ForgetBalancers makes Marathon stop reporting problems of the load balancers on a host.
func (c Client) ForgetBalancers(ctx context.Context, host string) error {
	return c.Call(ctx, http.MethodDelete, "/v2/balancers/"+url.PathEscape(host), nil, nil)
}
