package docker

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/check"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
)

// responseReceiver receives the responses of an adapter.
type responseReceiver struct {
	actors.Messenger
	answers chan actors.Message
}

func (t responseReceiver) Send(_ actors.PID, msg actors.Message) { t.answers <- msg }

// containerAccess gives checks access to a container.
type containerAccess struct {
	*Containerizer
	pid uint32
}

func (e containerAccess) NetworkOf(*mesos.ContainerID) string {
	return fmt.Sprintf("/proc/%d/ns/net", e.pid)
}

func (containerAccess) Visit(*mesos.ContainerID, *mesos.CommandInfo) (*container.Visit, error) {
	return nil, nil
}

// In a user-defined network, a container has an address and a name. HTTP and TCP checks can connect to its loopback
// interface.
func userNetwork(a *agent) {
	if _, err := a.engine.NetworkCreate(context.Background(), "office", client.NetworkCreateOptions{Driver: "bridge"}); err != nil {
		a.t.Fatal(err)
	}
	join := func(order *local.LaunchContainer, name string) {
		order.Container.Docker.Network = mesos.ContainerInfo_DockerInfo_USER.Enum()
		order.Container.NetworkInfos = []*mesos.NetworkInfo{{Name: &name}}
	}
	server := a.order("web", "echo up; exec busybox httpd -f -p 127.0.0.1:80 -h $MESOS_SANDBOX")
	join(server, "office")
	server.Container.Docker.Parameters = []*mesos.Parameter{{Key: new("network-alias"), Value: new("reception")}}
	a.start(server)
	a.touch(server, "index.html")
	status, _ := a.Status(server.GetContainerId())
	if infos := status.GetNetworkInfos(); len(infos) != 1 || infos[0].GetName() != "office" || len(infos[0].GetIpAddresses()) != 1 {
		a.t.Fatalf("networks %v", infos)
	}
	paused := func(*mesos.ContainerID, time.Time) bool { return false }
	checks := check.NewAdapter(containerAccess{a.Containerizer, status.GetExecutorPid()}, paused)
	probe := func(order *local.RunCheck) *local.CheckCompleted {
		taker := responseReceiver{answers: make(chan actors.Message, 1)}
		order.ContainerId = server.GetContainerId()
		checks.Receive(taker, actors.PID{}, order)
		return receive(a.t, taker.answers).(*local.CheckCompleted)
	}
	a.await("200", func() string {
		return fmt.Sprint(probe(&local.RunCheck{Probe: &local.RunCheck_Http{
			Http: &local.HTTPProbe{Scheme: "http", Host: "127.0.0.1", Port: 80, Path: "/index.html"}}}).GetHttpStatus())
	})
	for port, want := range map[uint32]bool{80: true, 81: false} {
		got := probe(&local.RunCheck{Probe: &local.RunCheck_Tcp{Tcp: &local.TCPProbe{Host: "127.0.0.1", Port: port}}})
		if got.GetTcpConnected() != want {
			a.t.Errorf("port %d: %v", port, got)
		}
	}
	guest := a.order("guest", "busybox ping -c 1 reception | head -1")
	join(guest, "office")
	a.run(guest)
	if got, want := a.output(guest, "stdout"), status.GetNetworkInfos()[0].GetIpAddresses()[0].GetIpAddress(); !strings.Contains(got, want) {
		a.t.Errorf("output of another container: %q, want %s", got, want)
	}
	lost := a.order("lost", "true")
	join(lost, "nowhere")
	if _, err := a.launch(lost); err == nil || !strings.Contains(err.Error(), "network nowhere not found") {
		a.t.Errorf("missing network: %v", err)
	}
}

// Ports outside the resources are published on the addresses in the label.
func namedPorts(a *agent) {
	order := a.order("named", "echo up; exec busybox httpd -f -p 80")
	order.Container.Docker.Network = mesos.ContainerInfo_DockerInfo_BRIDGE.Enum()
	ports := []routing.HostPort{{Number: 80, Protocol: "tcp"}, {Number: 81, Protocol: "tcp", Address: netip.MustParseAddr("127.0.0.2")}}
	for _, port := range ports {
		order.Container.Docker.PortMappings = append(order.Container.Docker.PortMappings,
			&mesos.ContainerInfo_DockerInfo_PortMapping{HostPort: new(uint32(port.Number)), ContainerPort: new(uint32(80))})
	}
	order.Labels = routing.WithHostPorts(nil, ports)
	a.start(order)
	for address, want := range map[string]bool{"127.0.0.1:80": true, "127.0.0.2:81": true, "127.0.0.1:81": false} {
		connection, err := a.engine.Dial(context.Background(), "tcp", address)
		if err == nil {
			connection.Close()
		}
		if (err == nil) != want {
			a.t.Errorf("connect to %s: %v", address, err)
		}
	}
}
