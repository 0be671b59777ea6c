package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/hostrecord"
)

// The masters and schedulers of all hosts share one credential, so only the certificate of their API identifies their host. The leader
// reads it once, and again after a host has joined from that address.

const (
	bindTimeout = 3 * time.Second
	bindRetry   = 30 * time.Second
)

// serviceAt is a master or scheduler, with the time of the last join from its IP address.
type serviceAt struct {
	address string
	joined  int64
}

// bindServices stores the masters and schedulers in the records of their hosts, until ctx ends.
func (h *joinedHosts) bindServices(ctx context.Context) {
	var retries map[serviceAt]time.Time // zero after a success
	for sleep.UntilNext(ctx, monitorInterval) {
		former := retries
		retries = map[serviceAt]time.Time{}
		for _, service := range h.joinedServices() {
			retry, wasTried := former[service]
			if !wasTried || !retry.IsZero() && time.Now().After(retry) {
				retry = time.Time{}
				if err := h.bindService(ctx, service.address); err != nil {
					h.front.options.Log.Debug().Err(err).Str("address", service.address).Msg("failed to identify the host of a service")
					retry = time.Now().Add(bindRetry)
				}
			}
			retries[service] = retry
		}
	}
}

// joinedServices returns the masters and running schedulers at the addresses of joined hosts; nil unless this master leads.
func (h *joinedHosts) joinedServices() (found []serviceAt) {
	services := h.services.Load()
	if services == nil || h.leading() == nil {
		return nil
	}
	addresses := h.front.masterAddresses()
	for _, one := range services.All() {
		if name := parseServiceName(one.Name); name.isInstance && one.Since.IsZero() {
			addresses = append(addresses, name.address)
		}
	}
	for _, address := range addresses {
		ip, _, _ := net.SplitHostPort(address)
		if record := hostrecord.JoinedFrom(h.entries(), ip); record != nil {
			found = append(found, serviceAt{address, record.Joined})
		}
	}
	return found
}

func (h *joinedHosts) bindService(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, bindTimeout)
	defer cancel()
	path := "/ping"
	if slices.Contains(h.front.masterAddresses(), address) { // A master would log a warning about an unknown path.
		path = "/health"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+path, nil)
	if err != nil {
		return err
	}
	request.Close = true
	client := *h.Client()
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	response, err := client.Do(request) // Any status is sufficient.
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.TLS == nil || len(response.TLS.VerifiedChains) == 0 {
		return errors.New("no verified certificate")
	}
	return h.server.BindService(address, response.TLS.VerifiedChains[0][0])
}
