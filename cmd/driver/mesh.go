package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cluster/nodekey"
	"github.com/troupe-project/troupe/cluster/transport"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// noPort is the address of a node that accepts no connections.
const noPort = "127.0.0.1:0"

// meshPort is the transport of a process for the other nodes of its framework.
type meshPort struct {
	mesh transport.Mesh
	wire *transport.Transport
}

// listen opens the port. An address without a host gets the one from which this process reaches the first of the daemons that has a route.
// framework returns the ID of the framework.
func listen(address string, daemons []string, framework func() string, log zerolog.Logger) (*meshPort, error) {
	host, port, err := net.SplitHostPort(cmp.Or(address, ":0"))
	if err != nil {
		return nil, fmt.Errorf("the option Listen must be IP:PORT or :PORT: %w", err)
	}
	if host == "" {
		host = sourceAddress(daemons)
	}
	p := &meshPort{mesh: transport.Mesh{Framework: framework}}
	p.wire, err = transport.Listen(transport.Config{Bind: net.JoinHostPort(host, port), Mesh: &p.mesh, Log: log})
	return p, err
}

// sourceAddress returns the IP address of this host or container on the route to a daemon. Without one, others can't connect to this
// node, but they can respond on the connections that it opens.
func sourceAddress(daemons []string) string {
	if own := os.Getenv("MESOS_CONTAINER_IP"); own != "" { // A container can reach the daemons through its loopback interface.
		daemons = append(slices.Clone(daemons), net.JoinHostPort(own, "1"))
	}
	source := "127.0.0.1"
	for _, daemon := range daemons {
		if conn, err := net.DialTimeout("udp", daemon, stopTimeout); err == nil { // It sends nothing.
			conn.Close()
			ip := conn.LocalAddr().(*net.UDPAddr).IP
			if source = ip.String(); !ip.IsLoopback() {
				break
			}
		}
	}
	return source
}

// dialOnly returns a meshPort that accepts no connections. framework is nil for a client.
func dialOnly(framework func() string, log zerolog.Logger) (p *meshPort, err error) {
	p = &meshPort{mesh: transport.Mesh{Framework: framework}}
	p.wire, err = transport.Listen(transport.Config{Advertise: noPort, Mesh: &p.mesh, Log: log})
	return p, err
}

func (p *meshPort) address() string { return p.wire.Address() }

// serve connects the actors of a runtime, which has the port's address.
func (p *meshPort) serve(runtime *live.Node, prove nodekey.Issuer) error {
	p.mesh.Prove, p.mesh.Inbox = prove, runtime.Inbox
	return p.wire.Serve(runtime.System(), nil, runtime.Count)
}

// close sends the remaining messages. Call it after the actors have stopped, so that their watchers on other nodes are notified.
func (p *meshPort) close() { closeTransport(p.wire) }

func closeTransport(wire *transport.Transport) {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	wire.Stop(ctx)
}

// membership contains what the connections of a scheduler need from its last subscription.
type membership struct{ framework, master atomic.Value }

// note takes the framework's ID from an event before the scheduler receives it. The event can be nil.
func (m *membership) note(event *schedulerv1.Event) {
	if id := event.GetSubscribed().GetFrameworkId(); id != nil {
		m.framework.Store(id.GetValue())
	}
}

func (m *membership) frameworkID() string {
	id, _ := m.framework.Load().(string)
	return id
}

// Connect lets a task of a group, such as a web app, send messages to the actors of the group's frameworks. It needs no settings, because
// the agent provides them. Connections open with the first message for a node. Call disconnect to send the remaining messages and
// close them.
//
//	messenger, disconnect, err := driver.Connect(zerolog.Logger{})
//	reply, err := messenger.Ask(ctx, actors.PID{Name: "executor", Address: "shard-0:7000"}, &Get{Key: "tea"})
//
// With the zero value for log, warnings are written to standard error.
func Connect(log zerolog.Logger) (messenger actors.Messenger, disconnect func(), err error) {
	issuer, err := url.Parse(os.Getenv(nodekey.IssuerVariable))
	if err != nil || issuer.Host == "" {
		return nil, nil, errors.New(nodekey.IssuerVariable + " is not set; a client must be a task of a group, outside a Docker engine, " +
			"on an agent with --verify_executors")
	}
	log = Options{Log: log}.withLog().Log
	p, err := dialOnly(nil, log)
	if err != nil {
		return nil, nil, err
	}
	runtime := live.NewNode(live.Config{Address: noPort, Log: log})
	agent := client.NewExecutor(client.ExecutorConfig{Agent: issuer.Host, Token: issuer.User.Username()})
	disconnect = func() { stop(runtime); p.close(); agent.Close() }
	if err := p.serve(runtime, agent.Issuer(issuer.Query().Get("framework_id"), issuer.Query().Get("executor_id"))); err != nil {
		disconnect()
		return nil, nil, err
	}
	return runtime.Messenger(), disconnect, nil
}
