package certificates

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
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
	// maxRedirects is the limit of Let's Encrypt.
	maxRedirects = 10
)

// errWrongAnswer means that another server responds at an address.
var errWrongAnswer = errors.New("not as a load balancer of this cluster")

// checkResult is the result of check. The zero value is a success.
type checkResult struct {
	// failure is the reason why an order would fail.
	failure error
	// unanswered contains the addresses that didn't answer the challenge.
	unanswered []string
}

// check requests a challenge from all addresses of a domain. If one address answers, others may be unreachable: their
// host may be down, or this host may lack IPv6.
func (a *Adapter) check(ctx context.Context, domain string, confined bool) (result checkResult) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	addresses, err := a.lookUp(ctx, domain)
	if err != nil {
		return checkResult{failure: err}
	}
	errs := make([]error, len(addresses))
	var all sync.WaitGroup
	for i, address := range addresses {
		all.Go(func() {
			if err := a.requestChallenge(ctx, domain, netip.AddrPortFrom(address, a.ChallengePort), confined); err != nil {
				errs[i] = fmt.Errorf("%s points to %s, whose port %d %w", domain, address, a.ChallengePort, err)
			}
		})
	}
	all.Wait()
	for i, err := range errs {
		if err != nil {
			result.unanswered = append(result.unanswered, addresses[i].String())
		}
	}
	if wrong := slices.IndexFunc(errs, func(err error) bool { return errors.Is(err, errWrongAnswer) }); wrong >= 0 {
		result.failure = errs[wrong]
	} else if !slices.Contains(errs, nil) {
		result.failure = cmp.Or(errs...)
	}
	return result
}

// lookUp returns the first addresses of a name, sorted.
func (a *Adapter) lookUp(ctx context.Context, name string) ([]netip.Addr, error) {
	addresses, err := a.Resolver.LookupNetIP(ctx, "ip", name)
	if lookup, is := errors.AsType[*net.DNSError](err); is && lookup.IsNotFound || err == nil && len(addresses) == 0 {
		return nil, errors.New(name + " has no address in DNS")
	}
	for i := range addresses {
		addresses[i] = addresses[i].Unmap()
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	return addresses[:min(len(addresses), maxAddresses)], err
}

// requestChallenge returns an error that continues a sentence about the port. It contains nothing that the server has
// sent except the status, because the deployer of an app chooses the server.
//
// Like an authority, it follows redirects without verifying certificates. Balancers answer only at the challenge's path,
// so a redirect to another path is not followed. A server therefore can't direct requests to other resources.
func (a *Adapter) requestChallenge(ctx context.Context, domain string, address netip.AddrPort, confined bool) error {
	if err := a.checkAddress(ctx, address, confined); err != nil {
		return fmt.Errorf("is not checked: %w", err)
	}
	token := rand.Text()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://%s:%d%s%s", domain, address.Port(), pb.ChallengePath, token), nil)
	if err != nil {
		return err
	}
	request.Host = domain
	var redirected string
	client := &http.Client{
		Transport: &http.Transport{
			DisableKeepAlives: true, MaxResponseHeaderBytes: 16 << 10, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
			DialContext: func(_ context.Context, _, hostPort string) (net.Conn, error) {
				return a.dial(ctx, hostPort, domain, address.Addr(), confined)
			},
		},
		CheckRedirect: func(next *http.Request, via []*http.Request) error {
			if len(via) > maxRedirects || next.URL.EscapedPath() != request.URL.Path {
				return http.ErrUseLastResponse
			}
			redirected = "redirects to a server that "
			return nil
		},
	}
	response, err := client.Do(request)
	if failed, is := errors.AsType[*net.OpError](err); is {
		return fmt.Errorf("%scan't be reached: %w", redirected, failed.Err)
	} else if errors.Is(err, egress.ErrForbidden) {
		return fmt.Errorf("%sis %w", redirected, egress.ErrForbidden)
	} else if err != nil {
		return errors.New(redirected + "doesn't respond to HTTP")
	}
	defer response.Body.Close()
	answer, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10))
	if _, thumbprint := a.accountKey(); response.StatusCode != http.StatusOK || strings.TrimSpace(string(answer)) != token+"."+thumbprint {
		return fmt.Errorf("%sresponds with status %d, but %w", redirected, response.StatusCode, errWrongAnswer)
	}
	return nil
}

// dial connects to the address of the domain that is being checked, or to another host after a redirect.
func (a *Adapter) dial(ctx context.Context, hostPort, domain string, ofDomain netip.Addr, confined bool) (conn net.Conn, err error) {
	host, portText, _ := net.SplitHostPort(hostPort)
	port, err := strconv.ParseUint(portText, 10, 16)
	addresses := []netip.Addr{ofDomain}
	if err == nil && !strings.EqualFold(host, domain) {
		addresses, err = a.lookUp(ctx, host)
	}
	if err != nil {
		return nil, err
	}
	for _, address := range addresses {
		to := netip.AddrPortFrom(address, uint16(port))
		if err = a.checkAddress(ctx, to, confined); err != nil {
			continue
		}
		if conn, err = new(net.Dialer).DialContext(ctx, "tcp", to.String()); err == nil {
			break
		}
	}
	return conn, err
}

// checkAddress returns an error if a check must not connect to an address. Only an admin's domain may lead to loopback,
// or to other ports than those that authorities use.
func (a *Adapter) checkAddress(ctx context.Context, address netip.AddrPort, confined bool) error {
	switch {
	case !confined && address.Addr().IsLoopback():
		return nil
	case !confined:
		return egress.Policy{}.Check(ctx, address)
	case !slices.Contains([]uint16{a.ChallengePort, 80, 443}, address.Port()):
		return fmt.Errorf("the port %d is %w", address.Port(), egress.ErrForbidden)
	}
	return a.Egress.Check(ctx, address) // It allows the ports of the balancers on purpose.
}
