package docker

import (
	"context"
	"net/netip"
	"sync"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/network"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
)

// A confined container reaches only the open ports of an agent. One that an earlier agent has started gets its filter, too.
func confinedContainers(a *agent) {
	const gateway = "172.17.0.1" // of the engine's bridge
	useGuard := func() *network.Guard {
		a.options.Guard = network.NewGuard(network.GuardOptions{AgentID: func() string { return "own" }, Log: zerolog.Nop(),
			Report: func(context.Context, routing.PortReport) (*routing.PortTable, error) {
				return &routing.PortTable{
					Agents: []routing.PortAgent{{ID: "engine", Addresses: []netip.Addr{netip.MustParseAddr(gateway)}, Ranges: [][2]uint16{{31000, 31001}}}},
					Open:   map[string][]routing.OpenPort{"/": nil, routing.AllGroups: {{AgentID: "engine", Port: 31001}}},
				}, nil
			}})
		return a.options.Guard
	}
	server := a.order("guarded-server", "echo up; exec busybox httpd -f -p 31000 & exec busybox httpd -f -p 31001")
	server.Container.Docker.Network = mesos.ContainerInfo_DockerInfo_HOST.Enum()
	client := func(id, script string) *local.LaunchContainer {
		order := a.order(id, "reach() { busybox nc "+gateway+" $1 </dev/null 2>/dev/null; }; until reach 31001; do sleep 0.1; done; "+script)
		order.Container.Docker.Network = mesos.ContainerInfo_DockerInfo_BRIDGE.Enum()
		order.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(rights.ConfinedLabel), Value: new("true")}}}
		return order
	}
	const awaitFilter = "while reach 31000; do sleep 0.1; done; reach 31001 && echo filtered"
	earlier := client("guarded-earlier", "until reach 31000; do sleep 0.1; done; echo up; "+awaitFilter)
	a.start(server)
	a.start(earlier)

	a.Containerizer.Close()
	a.open()
	ctx, cancel := context.WithCancel(context.Background())
	var guarding sync.WaitGroup
	defer guarding.Wait()
	defer cancel()
	guard := useGuard()
	guarding.Go(func() { guard.Run(ctx) })
	if _, err := a.Recover(ctx, []*mesos.ContainerID{server.ContainerId, earlier.ContainerId}); err != nil {
		a.t.Fatal(err)
	}
	a.await("up\nfiltered\n", func() string { return a.output(earlier, "stdout") })
	a.expect(client("guarded-later", awaitFilter), "filtered\n")

	ended := make(chan *local.ContainerTerminated, 1)
	a.Wait(server.ContainerId, func(end *local.ContainerTerminated) { ended <- end })
	a.Destroy(server.ContainerId)
	receive(a.t, ended)
}
