package marathonapi

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Title returns the name of a domain with the path.
func Title(d *pb.DomainStatus) string {
	if len(d.Routes) == 0 {
		return d.Name
	}
	return d.Name + d.Routes[0].Path
}

// HasProblem reports whether a problem of a domain has this cause.
func HasProblem(d *pb.DomainStatus, cause string) bool {
	return slices.ContainsFunc(d.Problems, func(p *pb.DomainProblem) bool { return p.Cause == cause })
}

// IsPending reports whether a problem of a domain may end by itself soon.
func IsPending(d *pb.DomainStatus) bool {
	return slices.ContainsFunc(d.Problems, func(p *pb.DomainProblem) bool { return p.Pending })
}

// RenewCertificates orders a new certificate for a domain of an app, or for all its domains if domain is empty. It returns the domains with
// the certificates that they have before the renewal.
func (c Client) RenewCertificates(ctx context.Context, id, domain string) ([]*pb.DomainStatus, error) {
	suffix := "/renew"
	if domain != "" {
		suffix += "?domain=" + url.QueryEscape(domain)
	}
	started := &pb.RenewalsStarted{}
	err := c.Call(ctx, http.MethodPost, builtin.AppPath(id, suffix), nil, started)
	if rest.StatusOf(err) == http.StatusConflict {
		err = cli.Refused(err)
	}
	return started.Domains, err
}

// ForgetBalancers makes Marathon stop reporting problems of the load balancers on a host.
func (c Client) ForgetBalancers(ctx context.Context, host string) error {
	return c.Call(ctx, http.MethodDelete, "/v2/balancers/"+url.PathEscape(host), nil, nil)
}
