package node

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"

	"golang.org/x/net/netutil"

	"github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cluster/nodekey"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/network"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// A container with its own network can't reach daemons that listen only on loopback, as on a new host. The agent then listens in the
// container, and passes on the requests that the nodes of frameworks need. It passes on no others, because these daemons trust the
// users of their host. The requests carry only the container's own credentials.

const (
	// relayLabel marks an order whose container has a relay, also for later runs of the agent. They may have another address.
	relayLabel = "troupe.relay"
	// The addresses in the container. Programs are unlikely to need this port.
	relayedMaster, relayedAgent = "127.0.0.50:505", "127.0.0.51:505"
	// relayConnections limits the connections of one container to each address.
	relayConnections = 64
)

// The requests that are passed on, as patterns of http.ServeMux.
var (
	clientRoutes    = []string{"POST " + nodekey.Path}
	executorRoutes  = []string{"POST " + nodekey.Path, "POST /api/v1/executor"}
	schedulerRoutes = []string{
		"POST " + nodekey.Path, "POST /api/v1/scheduler", "POST /instances", "POST /framework-troubles", "GET /health",
	}
)

func hasRelay(order *local.LaunchContainer) bool {
	return slices.ContainsFunc(order.GetLabels().GetLabels(), func(label *mesos.Label) bool { return label.GetKey() == relayLabel })
}

// relay serves the containers of an agent.
type relay struct{ client, executor, scheduler *http.Server }

// newRelay returns a relay to the agent of these options. leader returns the address of the leading master.
func newRelay(options AgentOptions, leader func() string) (*relay, error) {
	var anonymous *transport.TLS // The certificate of the host would authenticate the container.
	if options.TLS != nil {
		anonymous = &transport.TLS{CA: options.TLS.CA, Unverified: options.TLS.Unverified}
	}
	client, err := anonymous.HTTPClient()
	if err != nil {
		return nil, err
	}
	server := func(routes []string, daemon func() string) *http.Server {
		proxy := &httputil.ReverseProxy{
			Transport: client.Transport, FlushInterval: -1,
			Rewrite: func(r *httputil.ProxyRequest) {
				page, _ := options.pageOf(daemon()) // Without a leader, the request fails.
				target, _ := url.Parse(page)
				r.SetURL(target)
			},
			ModifyResponse: func(response *http.Response) error {
				if response.StatusCode == http.StatusTemporaryRedirect { // The container can't follow it.
					return errors.New("the master doesn't lead")
				}
				return nil
			},
			ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
			},
		}
		mux := http.NewServeMux()
		for _, route := range routes {
			mux.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) { proxy.ServeHTTP(w, r) })
		}
		return api.Server(mux)
	}
	agent := func() string { return options.endpoint }
	return &relay{server(clientRoutes, agent), server(executorRoutes, agent), server(schedulerRoutes, leader)}, nil
}

// enter implements network.GuardOptions.Enter.
func (r *relay) enter(c network.GuardedContainer) (leave func(), err error) {
	isClient := c.Order.TaskId != nil && !isScheduler(c.Order)
	if !hasRelay(c.Order) || isClient && c.InEngine { // Tasks in a Docker engine get no token.
		return nil, nil
	}
	namespace, err := c.Namespace()
	if namespace == nil {
		return nil, err
	}
	defer namespace.Close()
	servers := map[string]*http.Server{relayedAgent: r.client}
	if c.Order.TaskId == nil {
		servers[relayedAgent] = r.executor
	} else if isScheduler(c.Order) {
		servers[relayedMaster] = r.scheduler
	}
	var listeners []net.Listener
	leave = func() {
		for _, listener := range listeners {
			listener.Close()
		}
	}
	for address, server := range servers {
		var listener net.Listener
		err := host.RunInNetwork(fmt.Sprint("/proc/self/fd/", namespace.Fd()), func() (err error) {
			listener, err = net.Listen("tcp", address)
			return err
		})
		if err != nil {
			leave()
			return nil, fmt.Errorf("open the container's connection to the daemons: %w", err)
		}
		listener = netutil.LimitListener(listener, relayConnections)
		listeners = append(listeners, listener)
		go server.Serve(listener)
	}
	return leave, nil
}

func (r *relay) close() error {
	return errors.Join(r.client.Close(), r.executor.Close(), r.scheduler.Close())
}
