package marathonapi

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// PublicPorts returns the fixed host ports of an app that clients outside the cluster can reach.
func PublicPorts(app *pb.App) (ports []int32) {
	for _, mapping := range app.GetContainer().GetPortMappings() {
		if mapping.GetHostPort() != 0 && !mapping.GetPrivate() && !net.ParseIP(mapping.GetHostIp()).IsLoopback() {
			ports = append(ports, mapping.GetHostPort())
		}
	}
	for _, definition := range app.PortDefinitions {
		if app.GetRequirePorts() && definition.GetPort() != 0 {
			ports = append(ports, definition.GetPort())
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports) // TCP and UDP can have the same number.
}

// NoteLostAddresses prints a note for each public port whose address changes because its instance moves to another host.
func (c Client) NoteLostAddresses(ctx context.Context, out io.Writer, moves []*pb.Move) {
	ports := map[string][]int32{} // by app
	for _, move := range moves {
		if _, known := ports[move.AppId]; !known {
			app, _ := c.App(ctx, move.AppId) // Pods have no such entry.
			ports[move.AppId] = PublicPorts(app.App)
		}
		for _, port := range ports[move.AppId] {
			fmt.Fprintf(out, "note: %s leaves the address %s; its clients need the new one from `troupe app show %[1]s`\n",
				cli.Printable(move.AppId), cli.Printable(net.JoinHostPort(move.Host, fmt.Sprint(port))))
		}
	}
}
