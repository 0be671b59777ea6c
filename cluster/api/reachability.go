package api

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Agents and services open their connections to the master, so they work even if their own addresses are wrong or blocked.
// Logs, terminals and the commands for apps then fail. The leading master therefore checks these addresses.

const (
	// reachDelay is the time before the first check of an address, and reachInterval the time after a successful one.
	reachDelay    = 10 * time.Second
	reachInterval = time.Minute
	// reachSpacing extends that interval in a large cluster to this time for each address, because each check needs a TLS handshake.
	reachSpacing = 4 * time.Second
	// reachTolerance is how long checks must fail before they are reported.
	reachTolerance = 15 * time.Second
	reachTimeout   = 3 * time.Second
)

// announcedAPI is the API of a connected agent or service.
type announcedAPI struct{ name, host, address string }

// reachability contains the results for the announced APIs.
type reachability struct {
	mu    sync.Mutex
	byAPI map[announcedAPI]*reachResult
}

type reachResult struct {
	due, failingSince time.Time
	failure           string
}

// UnreachableAPIs checks the agents and services that are due, and reports those that don't respond at their addresses.
func (m *Master) UnreachableAPIs(ctx context.Context) []*trouble.Trouble {
	checks := map[announcedAPI]func(context.Context) error{}
	for _, agent := range m.view.Agents(nil) {
		if host, address := agent.Fact.Agent.GetHostname(), m.toAgents.Address(agent.ID()); agent.Fact.Connected {
			checks[announcedAPI{"agent " + host, host, address}] = func(ctx context.Context) error {
				return reach(ctx, "http://"+address+"/health", m.toAgents.RoundTrip)
			}
		}
	}
	for _, one := range m.services.Find(nil) {
		if at, err := url.Parse(one.URL); err == nil && one.Kind != "" {
			checks[announcedAPI{text.FirstLine(one.Name), at.Hostname(), at.Host}] = func(ctx context.Context) error {
				return reach(ctx, strings.TrimRight(one.URL, "/")+"/ping", m.services.Transport.RoundTrip)
			}
		}
	}
	return m.reachable.check(ctx, time.Now(), checks)
}

// reach succeeds with any response, because the master has no credentials of its own.
func reach(ctx context.Context, target string, send func(*http.Request) (*http.Response, error)) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return err
	}
	request.Close = true // A master must not keep a connection to each agent.
	response, err := send(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

// check runs the checks that have been due for the longest time. In a large cluster, the others wait for later calls.
func (r *reachability) check(ctx context.Context, now time.Time, checks map[announcedAPI]func(context.Context) error) (found []*trouble.Trouble) {
	r.mu.Lock()
	defer r.mu.Unlock()
	results, due := make(map[announcedAPI]*reachResult, len(checks)), []announcedAPI(nil)
	for api := range checks {
		if results[api] = r.byAPI[api]; results[api] == nil {
			results[api] = &reachResult{due: now.Add(reachDelay)}
		}
		if !results[api].due.After(now) {
			due = append(due, api)
		}
	}
	r.byAPI = results
	slices.SortFunc(due, func(a, b announcedAPI) int { return results[a].due.Compare(results[b].due) })
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	interval := max(reachInterval, time.Duration(len(checks))*reachSpacing)
	var running sync.WaitGroup
	for _, api := range due[:min(len(due), agentapi.Concurrency)] {
		running.Go(func() { results[api].record(ctx, now, interval, checks[api](ctx)) })
	}
	running.Wait()
	for api, result := range results {
		if result.failure != "" && result.due.Sub(result.failingSince) >= reachTolerance {
			found = append(found, api.trouble(result))
		}
	}
	slices.SortFunc(found, func(a, b *trouble.Trouble) int { return strings.Compare(a.Text, b.Text) })
	return found
}

func (r *reachResult) record(ctx context.Context, now time.Time, interval time.Duration, err error) {
	if err == nil {
		*r = reachResult{due: now.Add(interval)}
		return
	}
	if r.failure == "" {
		r.failingSince = now
	}
	r.due, r.failure = now, text.FirstLine(handler.Reason(ctx, err))
}

func (a announcedAPI) trouble(result *reachResult) *trouble.Trouble {
	return &trouble.Trouble{
		Kind: "api_unreachable", Key: a.name + ": ", Observer: a.name, Severity: trouble.Severity_WARNING, Since: float64(result.failingSince.UnixMicro()) / 1e6,
		Hosts: []string{a.host}, Next: text.ShellLine("ssh", a.host) + " ss --listening --tcp --numeric --processes",
		Text: "the master can't reach " + a.name + " at " + a.address + ", so commands and pages that need it fail; " +
			"open that port in the firewall, or correct the address: " + result.failure,
	}
}
