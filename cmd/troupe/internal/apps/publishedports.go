package apps

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
)

// PublishedPortsLabel lists the service ports at which clients expect an app, separated by commas.
const PublishedPortsLabel = "TROUPE_PUBLISHED_PORTS"

// unservedAdvice contains the ways to make a published port of several instances reachable.
const unservedAdvice = "To keep the port, use one replica or `deploy.mode: global`, or add the label HAPROXY_GROUP=external and set `proxy: haproxy` " +
	"in /etc/troupe/lb.yaml (docs/balancer.md). For a web app, you can instead replace `ports` by `expose` and the label TROUPE_DOMAIN."

// unservedPorts describes the published ports of a running app that no balancer serves; empty if there are none. It needs embedDomains.
func (a shownApp) unservedPorts() string {
	ports := slices.DeleteFunc(strings.Split(a.Labels[PublishedPortsLabel], ","), func(text string) bool {
		port, err := strconv.ParseUint(text, 10, 16)
		return err != nil || slices.Contains(a.ServedPorts, int(port))
	})
	if len(ports) == 0 || a.Instances == 0 {
		return ""
	}
	return "its published port " + strings.Join(ports, " and ") + " is closed, because only HAProxy serves a port of several instances, and none serves this app"
}

// WarnOfUnservedPorts prints a warning if no balancer serves a published port of an app.
func (d Declared) WarnOfUnservedPorts(ctx context.Context, out io.Writer, id string) {
	if app, err := d.appWith(ctx, id, "?"+embedDomains); err == nil && app.unservedPorts() != "" {
		fmt.Fprintf(out, "warning: app %s: %s. %s\n", cli.Printable(id), app.unservedPorts(), unservedAdvice)
	}
}
