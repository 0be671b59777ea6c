package certificates

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/messages/egress"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

const (
	checkTimeout = 10 * time.Second
	// maxAddresses is the number of a domain's addresses that are checked.
	maxAddresses = 16
)

// errWrongAnswer means that another server responds at an address.
var errWrongAnswer = errors.New("not as a load balancer of this cluster")

// check requests a challenge from all addresses of a domain, and returns why an order would fail. If one address
// answers, others may be unreachable: their host may be down, or this host may lack IPv6.
func (a *Adapter) check(ctx context.Context, domain string, confined bool) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	addresses, err := a.Resolver.LookupNetIP(ctx, "ip", domain)
	if lookup, is := errors.AsType[*net.DNSError](err); is && lookup.IsNotFound {
		return errors.New(domain + " has no address in DNS")
	} else if err != nil {
		return err
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	results := make([]error, min(len(addresses), maxAddresses))
	var all sync.WaitGroup
	for i := range results {
		all.Go(func() {
			address := netip.AddrPortFrom(addresses[i].Unmap(), a.ChallengePort)
			if err := a.requestChallenge(ctx, domain, address, confined); err != nil {
				results[i] = fmt.Errorf("%s points to %s, whose port %d %w", domain, address.Addr(), address.Port(), err)
			}
		})
	}
	all.Wait()
	if wrong := slices.IndexFunc(results, func(err error) bool { return errors.Is(err, errWrongAnswer) }); wrong >= 0 {
		return results[wrong]
	}
	if slices.Contains(results, nil) {
		return nil
	}
	return cmp.Or(results...)
}

// requestChallenge returns an error that continues a sentence about the port. It contains nothing that the server has
// sent except the status, because the deployer of an app chooses the server.
func (a *Adapter) requestChallenge(ctx context.Context, domain string, address netip.AddrPort, confined bool) error {
	// The port is that of the balancers on purpose. Only an admin's domain may point to loopback.
	var policy egress.Policy
	if confined {
		policy = a.Egress
	}
	if err := policy.Check(ctx, address); err != nil && (confined || !address.Addr().IsLoopback()) {
		return fmt.Errorf("is not checked: %w", err)
	}
	token := rand.Text()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address.String()+pb.ChallengePath+token, nil)
	if err != nil {
		return err
	}
	request.Host = domain
	response, err := (&http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: 16 << 10}).RoundTrip(request)
	if failed, is := errors.AsType[*net.OpError](err); is {
		return fmt.Errorf("can't be reached: %w", failed.Err)
	} else if err != nil {
		return errors.New("doesn't respond to HTTP")
	}
	defer response.Body.Close()
	answer, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10))
	if response.StatusCode != http.StatusOK || strings.TrimSpace(string(answer)) != token+"."+a.thumbprint {
		return fmt.Errorf("responds with status %d, but %w", response.StatusCode, errWrongAnswer)
	}
	return nil
}
