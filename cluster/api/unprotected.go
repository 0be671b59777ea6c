package api

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/internal/lookup"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// enforcesHeader in a request to /health asks whether the daemon applies grants. Those of Apache Mesos don't answer.
const enforcesHeader = "Troupe-Enforces-Grants"

// agentProbes contains what the agents have answered. Their flags change only with a restart, after which they register
// again.
type agentProbes struct {
	mu       sync.Mutex
	enforces map[registration]bool
}

type registration struct {
	agent string
	time  float64
}

func registrationOf(agent *view.Agent) registration {
	return registration{agent.ID(), max(agent.Fact.RegisteredTime, agent.Fact.ReregisteredTime)}
}

// limitsUsers is the master's answer to enforcesHeader. Daemons of version 0.4.0 give users more permissions if it is false.
func (m *Master) limitsUsers() bool {
	guard := m.config.Access
	return m.config.Grants.IsEnforced() || guard != nil && guard.Grants != nil && !guard.Grants.Permissive
}

// Unprotected returns the daemons and tasks through which a user can bypass the grants, once the cluster has had one.
func (m *Master) Unprotected(ctx context.Context) []*trouble.Trouble {
	return web.Convert(m.lookups.unprotected.Refresh(ctx, m.findUnprotected), proto.CloneOf)
}

func (m *Master) findUnprotected(ctx context.Context) (found []*trouble.Trouble, err error) {
	if m.config.Grants == nil || !m.view.Self().GetRecovered() {
		return nil, lookup.ErrSkipped
	}
	grantees, enforced, err := m.config.Grants.List(ctx)
	if err != nil {
		return nil, err
	} else if !enforced {
		return m.exposedServices(ctx), nil
	}
	found = m.workloads.ExposedHosts(ctx, grantees)
	report := func(daemon, remedy string) {
		found = append(found, &trouble.Trouble{
			Kind: "grants_unenforced", Step: reason.Do(reason.ListGrants),
			Text: fmt.Sprintf("%s doesn't enforce grants, so users can bypass them; run `sudo troupe invite`, or %s", text.FirstLine(daemon), remedy),
		})
	}
	if !m.config.Access.EnforcesGrants() {
		report("the leading master", "set --authenticate_http_readonly and --authenticate_http_readwrite")
	}
	for _, one := range m.services.Find(nil) {
		if one.Kind != "" && m.isOpen(ctx, one.URL) {
			report(one.Name, "set --http_master_credentials")
		}
	}
	for _, host := range m.unprotectedAgents(ctx) {
		report("agent "+host, "upgrade it, add master to --http_authenticators, and set --authenticate_http_readonly and --authenticate_http_readwrite")
	}
	return found, nil
}

// exposedServices returns the services through which other machines can run commands without a credential.
func (m *Master) exposedServices(ctx context.Context) (found []*trouble.Trouble) {
	for _, fact := range m.view.ConnectedFrameworks() {
		info := fact.Framework
		address, err := url.Parse(info.GetWebuiUrl())
		if err != nil || address.Hostname() == "localhost" || net.ParseIP(address.Hostname()).IsLoopback() {
			continue
		}
		if name := text.FirstLine(info.GetName()); m.services.KindOf(info) != "" && m.isOpen(ctx, info.GetWebuiUrl()) {
			found = append(found, &trouble.Trouble{
				Kind: "unauthenticated", Key: name + ": ", Step: reason.Do(reason.ListFrameworks),
				Text: fmt.Sprintf("anyone who reaches %s at %s can run commands without a credential; set its --http_credentials", name, address.Host),
			})
		}
	}
	return found
}

// isOpen reports whether a service responds to a client without credentials.
func (m *Master) isOpen(ctx context.Context, serviceURL string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(serviceURL, "/")+"/metrics", nil)
	if err != nil {
		return false
	}
	response, err := m.services.Transport.RoundTrip(request)
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// unprotectedAgents returns the hosts of the agents that are known not to enforce grants.
func (m *Master) unprotectedAgents(ctx context.Context) (hosts []string) {
	m.probes.mu.Lock()
	defer m.probes.mu.Unlock()
	agents := m.view.Agents(nil)
	answered, enforces := make([]bool, len(agents)), make([]bool, len(agents))
	var probes errgroup.Group
	probes.SetLimit(agentapi.Concurrency)
	for i, agent := range agents {
		if enforces[i], answered[i] = m.probes.enforces[registrationOf(agent)]; !answered[i] && agent.Fact.Connected && ctx.Err() == nil {
			probes.Go(func() error {
				enforces[i], answered[i] = m.probe(ctx, m.toAgents.Address(agent.ID()))
				return nil
			})
		}
	}
	probes.Wait()
	m.probes.enforces = map[registration]bool{}
	for i, agent := range agents {
		if answered[i] {
			if m.probes.enforces[registrationOf(agent)] = enforces[i]; !enforces[i] {
				hosts = append(hosts, agent.Fact.Agent.GetHostname())
			}
		}
	}
	return hosts
}

func (m *Master) probe(ctx context.Context, address string) (enforces, answered bool) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/health", nil)
	if err != nil {
		return false, false
	}
	request.Header.Set(enforcesHeader, "?")
	request.Close = true // A master must not keep a connection to each agent.
	response, err := m.toAgents.RoundTrip(request)
	if err != nil {
		return false, false
	}
	response.Body.Close()
	return response.Header.Get(enforcesHeader) == "true", true
}
