package apps

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
)

// unservedAdvice contains the ways to make a published port of several instances reachable.
const unservedAdvice = "To serve it, give the service the label HAPROXY_GROUP=external, and set `proxy: haproxy` in /etc/troupe/lb.yaml. " +
	"For other ways, see docs/reference/compose.md."

// unservedPorts describes the published ports of a running app that no balancer serves; empty if there are none. It needs EmbedDomains.
func unservedPorts(a marathonapi.App) string {
	if len(a.UnservedPorts) == 0 {
		return ""
	}
	var ports []string
	for _, port := range a.UnservedPorts {
		ports = append(ports, strconv.Itoa(port))
	}
	return "its published port " + strings.Join(ports, " and ") + " is closed, because it is a port of HAProxy, and none serves this app"
}

// WarnOfUnservedPorts prints a warning if no balancer serves a published port of an app.
func (d Declared) WarnOfUnservedPorts(ctx context.Context, out io.Writer, id string) {
	if app, err := d.App(ctx, id, marathonapi.EmbedDomains); err == nil && unservedPorts(app) != "" {
		fmt.Fprintf(out, "warning: app %s: %s. %s\n", cli.Printable(id), unservedPorts(app), unservedAdvice)
	}
}
