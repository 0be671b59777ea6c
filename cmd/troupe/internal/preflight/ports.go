package preflight

import (
	"context"
	"net/url"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/messages/routing"
)

// AppPorts returns who can reach the ports of an app's tasks; nil if the cluster doesn't answer.
func AppPorts(ctx context.Context, service cli.Service, app string) (ports []routing.AppPort) {
	get(ctx, service, routing.AppPortsPath+"?app="+url.QueryEscape(app), &ports)
	return ports
}
