// Package observe contains `troupe actors` and `troupe trace record`, the clients of cmd/internal/observer.
package observe

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/service"
)

const leadingMaster = "master"

const hostHelp = `HOST is master, marathon or chronos for the leading instance, or the host:port of any daemon. A hostname or an agent ID selects that agent, or
the host's master if it has no agent. FRAMEWORK is the name or ID of a program that uses the SDK, and selects its scheduler and its executors.
The command requires the level admin for /, or deployer for the group of a confined framework.`

// subject is a daemon or a program.
type subject interface {
	list(ctx context.Context) (cli.Listed, error)
	record(ctx context.Context, settings recording, out, notes io.Writer) error
}

// daemon is the API of a master, an agent or a service.
type daemon struct {
	endpoint cli.Endpoint
	prefix   string // of all paths
}

func (d daemon) open(ctx context.Context, method, path string) (io.ReadCloser, error) {
	body, err := d.endpoint.Open(ctx, method, d.prefix+path, nil)
	if rest.CodeOf(err) == calls.CodeUnknownPath {
		return nil, builtin.WithReason(err, d.endpoint.Address+d.prefix+" can't show its actors, because it isn't a supported version of Troupe")
	}
	return body, err
}

// clusterFlags select the cluster in which a command finds its daemon.
type clusterFlags struct {
	master cli.MasterFlags
	access cli.AccessFlags
}

func defineClusterFlags(set *flags.Set) clusterFlags {
	return clusterFlags{cli.DefineMasterFlags(set), cli.DefineAccessFlags(set)}
}

// find resolves a name as hostHelp describes. An address needs no leading master.
func (f clusterFlags) find(ctx context.Context, name string) (subject, error) {
	if _, _, err := net.SplitHostPort(name); err == nil {
		if _, err := f.master.Find(); err != nil { // It reads the credential of the context.
			return daemon{}, err
		}
		access, err := f.access.Access()
		return daemon{endpoint: cli.Endpoint{Access: access, Address: name}}, err
	}
	leader, err := f.master.Leader(ctx, f.access)
	if err != nil {
		return daemon{}, err
	}
	switch name {
	case leadingMaster:
		endpoint, err := findLeader(ctx, leader)
		return daemon{endpoint: endpoint}, err
	case service.Marathon, service.Chronos:
		return findService(ctx, leader, name)
	}
	endpoint, err := findHost(ctx, leader, name)
	if !cli.IsNotFound(err) {
		return daemon{endpoint: endpoint}, err
	}
	framework, err := findFramework(ctx, leader, name)
	if cli.IsNotFound(err) {
		err = cli.NotFound(fmt.Errorf("no host or framework is named %s; see `troupe agents` and `troupe frameworks`", cli.Printable(name)))
	}
	return framework, err
}

// findLeader handles a --master with the address of a standby, which would show its own actors.
func findLeader(ctx context.Context, master cli.Endpoint) (cli.Endpoint, error) {
	var metrics map[string]float64
	if master.Get(ctx, "/metrics/snapshot", &metrics) == nil && metrics["master/elected"] == 1 {
		return master, nil // The name that it advertises may be unknown on this host.
	}
	response, err := master.MasterCall(ctx, masterv1.Call_GET_MASTER)
	if err != nil {
		return cli.Endpoint{}, err
	}
	leader := response.GetGetMaster().GetMasterInfo()
	return master.Access.Endpoint(net.JoinHostPort(leader.GetHostname(), fmt.Sprint(leader.GetPort())))
}

// findService prefers the master's proxy. Any framework can claim an address, so a direct request has no credential.
func findService(ctx context.Context, leader cli.Endpoint, kind string) (daemon, error) {
	type proxied struct{ Kind string }
	var list struct{ Services []proxied }
	if err := leader.Get(ctx, "/services", &list); err != nil && rest.StatusOf(err) != http.StatusNotFound { // Mesos has no proxy.
		return daemon{}, err
	}
	if slices.Contains(list.Services, proxied{kind}) {
		return daemon{leader, "/services/" + kind}, nil
	}
	urls, err := leader.ServiceURLs(ctx, kind)
	if err != nil {
		return daemon{}, err
	}
	if len(urls) != 1 {
		return daemon{}, cli.NotFound(fmt.Errorf("the cluster has %d active frameworks named %s; give the host:port of one", len(urls), kind))
	}
	address, err := url.Parse(urls[0])
	if err != nil {
		return daemon{}, fmt.Errorf("address of %s: %w", kind, err)
	}
	anonymous := cli.Access{Client: http.DefaultClient, Scheme: address.Scheme}
	return daemon{cli.Endpoint{Access: anonymous, Address: address.Host}, strings.TrimRight(address.Path, "/")}, nil
}

func findHost(ctx context.Context, leader cli.Endpoint, name string) (cli.Endpoint, error) {
	response, err := leader.MasterCall(ctx, masterv1.Call_GET_AGENTS)
	if err != nil {
		return cli.Endpoint{}, err
	}
	agent, err := cli.ChooseOne("agent", response.GetGetAgents().GetAgents(), func(a *masterv1.Response_GetAgents_Agent) []string {
		return []string{a.GetAgentInfo().GetId().GetValue(), a.GetAgentInfo().GetHostname()}
	}, hostnames.Listed(ctx, leader, name)[0])
	if err == nil {
		return leader.Access.Agent(agent.GetPid())
	}
	masters := &local.QuorumShown{}
	if cli.IsNotFound(err) && leader.Get(ctx, "/masters", masters) == nil {
		for _, master := range masters.Members {
			if host, _, _ := net.SplitHostPort(master.Address); host == name {
				return leader.Access.Endpoint(master.Address)
			}
		}
	}
	return cli.Endpoint{}, err
}
