package haproxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/haproxy/haproxytest"
	"github.com/troupe-project/troupe/cluster/loopback"
)

// running is an HAProxy with one app, whose tasks are servers in the test.
type running struct {
	*testing.T
	*Proxy
	labels  map[string]string
	address string
	options Options
}

func run(t *testing.T, labels map[string]string) *running {
	r := &running{T: t, labels: labels, address: fmt.Sprintf("127.0.0.1:%d", loopbackPort(t))}
	r.Proxy = NewProxy(haproxytest.Program(t), File(filepath.Join(t.TempDir(), "haproxy.cfg")), "", zerolog.Nop())
	t.Cleanup(func() { r.Proxy.Stop() }) // a test may have replaced r.Proxy
	r.options = Options{Groups: []string{"*"}, Listener: "127.0.0.1", File: r.Proxy.file}
	return r
}

// apps returns the app with these servers as its tasks.
func (r *running) apps(servers ...*httptest.Server) []App {
	r.Helper()
	_, port, _ := net.SplitHostPort(r.address)
	apps, err := readApps(strings.NewReader(`{"apps": [{"id": "/web", "portDefinitions": [{"port": ` + port + `}]}]}`))
	if err != nil {
		r.Fatal(err)
	}
	apps[0].Labels = r.labels
	for _, server := range servers {
		at := netip.MustParseAddrPort(server.Listener.Addr().String())
		apps[0].Tasks = append(apps[0].Tasks, task{Host: at.Addr().String(), State: "TASK_RUNNING", Ports: []int{int(at.Port())}})
	}
	return apps
}

func (r *running) configuration(servers ...*httptest.Server) Configuration {
	return Configure(r.apps(servers...), r.options, nil)
}

// load configures HAProxy for these servers.
func (r *running) load(servers ...*httptest.Server) {
	r.Helper()
	if _, err := r.Load(r.Context(), r.configuration(servers...)); err != nil {
		r.Fatal(err)
	}
}

// reloads returns how often HAProxy has loaded its configuration.
func (r *running) reloads() int {
	answer, err := ask(r.file.master(), "show proc")
	if err != nil {
		r.Error(err)
	}
	return parseMaster(answer).reloads
}

// visit sends n requests over separate connections, and returns the sorted responses.
func (r *running) visit(n int) (answers []string) {
	r.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for range n {
		answer, err := client.Get("http://" + r.address)
		if err != nil {
			r.Fatal(err)
		}
		content, _ := io.ReadAll(answer.Body)
		answer.Body.Close()
		answers = append(answers, string(content))
	}
	slices.Sort(answers)
	return slices.Compact(answers)
}

func answering(t *testing.T, text string) *httptest.Server {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, text) }))
	t.Cleanup(server.Close)
	return server
}

// Servers are added and removed without a reload. They remain the same after a reload, and for a new balancer that
// finds HAProxy running.
func TestServersAreUpdatedWithoutReload(t *testing.T) {
	for _, labels := range []map[string]string{{}, {"HAPROXY_0_MODE": "http", "HAPROXY_0_STICKY": "true"}, {"HAPROXY_0_BALANCE": "leastconn"}, {"HAPROXY_0_BALANCE": "first"}} {
		r := run(t, labels)
		a, b, c := answering(t, "a"), answering(t, "b"), answering(t, "c")
		isFirst := labels["HAPROXY_0_BALANCE"] == "first"
		expect := func(want ...string) {
			t.Helper()
			got := r.visit(6)
			if isFirst && len(got) == 1 && slices.Contains(want, got[0]) {
				return
			}
			if !slices.Equal(got, want) {
				t.Errorf("%v: %v respond, want %v", labels, got, want)
			}
		}
		r.load(a)
		expect("a")
		r.load(a, b)
		expect("a", "b")
		r.load(b, c)
		expect("b", "c")
		r.load(a, b, c)
		r.load(a, c)
		expect("a", "c")
		if n := r.reloads(); n != 0 {
			t.Errorf("%v: HAProxy was reloaded %d times", labels, n)
		}

		r.Proxy = NewProxy(r.program, r.file, "", zerolog.Nop()) // The balancer was killed.
		r.load(a, c)
		r.load(b, c)
		expect("b", "c")
		if n := r.reloads(); n != 0 {
			t.Errorf("%v: the next balancer has reloaded HAProxy %d times", labels, n)
		}
		if err := r.reload(t.Context()); err != nil {
			t.Error(err)
		}
		expect("b", "c")
	}
}

// A balancer that is stopped before it has loaded its first configuration also stops the HAProxy of its predecessor.
func TestStopBeforeFirstLoad(t *testing.T) {
	r := run(t, nil)
	r.load()
	NewProxy(r.program, r.file, "", zerolog.Nop()).Stop()
	if answer, err := ask(r.file.master(), "show proc"); err == nil {
		t.Errorf("HAProxy is still running: %s", answer)
	}
}

// The predecessor was killed during a reload, when HAProxy's master process doesn't respond.
func TestStopDuringReloadOfPredecessor(t *testing.T) {
	r := run(t, nil)
	r.load()
	next := NewProxy(r.program, r.file, "", zerolog.Nop())
	stopped, cancel := context.WithCancel(t.Context())
	cancel()
	next.start(stopped) // Its HAProxy is stopped before it has replaced the former one.
	next.Stop()
	if connection, err := net.Dial("tcp", r.address); err == nil {
		connection.Close()
		t.Error("HAProxy still accepts connections")
	}
}

// Several changes of the shape are combined into one reload, which limits the number of HAProxy processes. Servers can
// change in the meantime.
func TestReloadsAreCombined(t *testing.T) {
	r := run(t, map[string]string{})
	r.load(answering(t, "before"))
	other, after := App{ID: "/other", PortDefinitions: []struct{ Port int }{{loopbackPort(t)}}}, answering(t, "after")
	for n := range 10 {
		other.Labels = map[string]string{"HAPROXY_0_BALANCE": []string{"leastconn", "first"}[n%2]}
		again, err := r.Load(t.Context(), Configure(append(r.apps(after), other), r.options, nil))
		if err != nil || again <= 0 || again > time.Second {
			t.Errorf("the next reload is in %s, %v", again, err)
		}
	}
	if got := r.visit(4); !slices.Equal(got, []string{"after"}) || r.reloads() != 0 {
		t.Errorf("%v respond after %d reloads", got, r.reloads())
	}
	r.reloaded = time.Now().Add(-time.Second)
	if again, err := r.Load(t.Context(), Configure(append(r.apps(after), other), r.options, nil)); again != 0 || err != nil || r.reloads() != 1 {
		t.Errorf("later: next reload in %s, %v, after %d reloads", again, err, r.reloads())
	}
}

func loopbackPort(t *testing.T) int {
	port, err := loopback.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// A removed server gets no new requests and finishes its current one.
func TestServerIsDrained(t *testing.T) {
	r := run(t, map[string]string{"HAPROXY_0_MODE": "http"})
	begun, finish := make(chan bool), make(chan bool)
	slow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		begun <- true
		<-finish
		io.WriteString(w, "slow")
	}))
	defer slow.Close()
	other := answering(t, "other")
	r.load(slow)
	answered := make(chan []string)
	go func() { answered <- r.visit(1) }()
	<-begun
	r.load(other)
	r.load(other)
	if got := r.visit(4); !slices.Equal(got, []string{"other"}) {
		t.Errorf("%v respond to new requests", got)
	}
	finish <- true
	if got := <-answered; !slices.Equal(got, []string{"slow"}) {
		t.Errorf("%v responds to the pending request", got)
	}
	r.load(other)
	if servers, err := (worker{r.file.admin()}).servers(); err != nil || len(servers) != 1 {
		t.Errorf("HAProxy has the servers %v, %v", servers, err)
	}
}

// Hostnames are resolved once. If later lookups fail, the previous address is used.
func TestHostnames(t *testing.T) {
	var asked atomic.Int32 // lookups are concurrent
	known := true
	hosts := names{lookUp: func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if asked.Add(1); !known {
			return nil, errors.New("no server responds")
		}
		return []netip.Addr{netip.MustParseAddr("10.0.0.1")}, nil
	}}
	apps := []App{{PortDefinitions: []struct{ Port int }{{1}}, Tasks: []task{{Host: "one", State: "TASK_RUNNING", Ports: []int{1}}}}}
	for range 3 {
		if unknown := hosts.complete(t.Context(), apps); len(unknown) > 0 || asked.Load() != 1 || joinDeployments(apps)[0].servers(0, 0, false)[0] != (server{name: "one_10_0_0_1_1", address: "10.0.0.1:1", checkPort: 1}) {
			t.Errorf("%v is unknown after %d requests; servers %v", unknown, asked.Load(), joinDeployments(apps)[0].servers(0, 0, false))
		}
	}
	known = false
	hosts.known["one"] = knownName{address: "10.0.0.1"}
	apps[0].Tasks = append(apps[0].Tasks, task{Host: "two", State: "TASK_RUNNING", Ports: []int{1}})
	if unknown := hosts.complete(t.Context(), apps); unknown["one"] != nil || unknown["two"] == nil || len(joinDeployments(apps)[0].servers(0, 0, false)) != 1 {
		t.Errorf("%v is unknown; servers %v", unknown, joinDeployments(apps)[0].servers(0, 0, false))
	}
}
