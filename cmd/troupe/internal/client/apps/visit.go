package apps

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// The cluster can't see what lies between it and its visitors, such as DNS, a provider's firewall or a CDN. `troupe why` therefore
// requests the URLs of an app from the user's computer.

const (
	visitTimeout = 5 * time.Second
	maxRedirects = 10
)

var errRedirects = errors.New("endless redirects")

// visit is the result of a request. It is empty for a wildcard or a TCP port.
type visit struct {
	outcome string
	advice  string // empty if the request has succeeded
}

// explainDomains adds the problems that Marathon knows, and requests the URLs without any.
func explainDomains(ctx context.Context, e *explain.Explanation, all []*pb.DomainStatus) {
	visits := make([]visit, len(all))
	var requests sync.WaitGroup
	for n, d := range all {
		if len(d.Problems) == 0 && !strings.HasPrefix(d.Name, "*") && d.IsHTTP() {
			requests.Go(func() { visits[n] = visitURL(context.WithoutCancel(ctx), d.Url, all) }) // ctx has the timeout for Marathon.
		}
	}
	requests.Wait()
	var working []string
	for n, d := range all {
		for _, problem := range d.Problems {
			e.Because(problem.Cause, d.Subject(strings.TrimPrefix(marathonapi.Title(d), d.Name))+": "+problem.Text, problem.Advice)
		}
		switch v := visits[n]; {
		case v.advice != "":
			e.Because("visit_failed", "a request from this computer to "+d.Url+" has failed: "+v.outcome, v.advice)
		case v.outcome != "":
			working = append(working, d.Url+" ("+v.outcome+" from this computer)")
		case len(d.Problems) == 0:
			working = append(working, d.Url)
		}
	}
	if len(working) > 0 {
		e.Summary += " It is served at " + strings.Join(working, ", ") + "."
	}
}

// visitURL requests a URL without credentials. It follows redirects only among the app's domains, because their target is chosen by
// the app and not by the user.
func visitURL(ctx context.Context, address string, domains []*pb.DomainStatus) visit {
	cookies, _ := cookiejar.New(nil) // It never fails.
	client := &http.Client{
		Timeout: visitTimeout, Jar: cookies,
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: dialAsBrowser, DisableKeepAlives: true},
		CheckRedirect: func(next *http.Request, earlier []*http.Request) error {
			if !slices.ContainsFunc(domains, func(d *pb.DomainStatus) bool { return strings.EqualFold(d.Name, next.URL.Hostname()) }) {
				return http.ErrUseLastResponse
			}
			if len(earlier) >= maxRedirects {
				return errRedirects
			}
			return nil
		},
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return failedVisit(err)
	}
	response, err := client.Do(request)
	if err != nil {
		return failedVisit(err)
	}
	response.Body.Close()
	v := visit{outcome: "status " + response.Status}
	if response.StatusCode >= http.StatusInternalServerError {
		v.advice = "Look for the cause in the app's output, and in the logs of any proxy or CDN in front of the cluster."
	}
	return v
}

func failedVisit(err error) visit {
	if wrapped, is := errors.AsType[*url.Error](err); is {
		err = wrapped.Err
	}
	const path = "Check that the domain points to hosts with a load balancer, and that the provider's firewall admits the ports 80 and 443."
	switch _, isLookup := errors.AsType[*net.DNSError](err); {
	case errors.Is(err, errRedirects):
		return visit{err.Error(), "A proxy or CDN in front of the cluster must connect to it by HTTPS. An app that redirects to HTTPS must trust X-Forwarded-Proto."}
	case isLookup:
		return visit{err.Error(), "Check the A and AAAA records of the domain."}
	case isUntrusted(err):
		return visit{err.Error(), "Check that the domain points to this cluster, and that this computer trusts the authority of its certificate."}
	case os.IsTimeout(err):
		return visit{"no response within " + visitTimeout.String(), path + " Otherwise, the app is slow."}
	}
	return visit{err.Error(), path}
}

// dialAsBrowser resolves the names below localhost to this computer, as browsers do and some resolvers don't.
func dialAsBrowser(ctx context.Context, network, address string) (net.Conn, error) {
	if host, port, _ := net.SplitHostPort(address); strings.HasSuffix(host, ".localhost") {
		address = net.JoinHostPort("127.0.0.1", port)
	}
	return (&net.Dialer{}).DialContext(ctx, network, address)
}
