package preflight

import (
	"context"
	"net/url"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/routing"
)

// AppPorts returns who can reach the ports of an app's tasks; nil if the cluster doesn't answer.
func AppPorts(ctx context.Context, service cli.Service, app string) (ports []routing.AppPort) {
	get(ctx, service, routing.AppPortsPath+"?app="+url.QueryEscape(app), &ports)
	return ports
}

// ServicePorts returns the ports of the troupe-* services, by host. A host that doesn't respond has none.
func (a Agents) ServicePorts(ctx context.Context) map[string][]routing.ServicePort {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ports := make([][]routing.ServicePort, len(a.list))
	var requests errgroup.Group
	requests.SetLimit(concurrentAgents)
	for i, one := range a.list {
		requests.Go(func() error { return one.get(ctx, a.access, routing.ServicePortsPath, &ports[i]) })
	}
	requests.Wait()
	byHost := map[string][]routing.ServicePort{}
	for i, one := range a.list {
		byHost[one.Hostname] = ports[i]
	}
	return byHost
}
