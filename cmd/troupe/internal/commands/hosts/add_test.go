package hosts

import (
	"encoding/base64"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/configfile"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
)

// The tests in cmd/package use real hosts. These have what their machines can't: other kernels, clocks and networks.

func server(name string, facts map[string]string) *machine {
	return &machine{Host: &remote.Host{Destination: name}, name: name, bootID: name, facts: facts}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %q", err, text)
	}
}

func TestSettings(t *testing.T) {
	for _, invalid := range []string{"agent", "agent.gc_delay", "dns.ttl=1", "agent.a b=1", "agent.a\nb=1", "master.ip=10.0.0.1", "agent.authenticate_http_readonly=false"} {
		_, err := parseSettings([]string{invalid})
		wantError(t, err, "flag --set")
	}
	wanted, err := parseSettings([]string{"agent.resources=cpus:1", "agent.gc_delay=2days", "master.cluster=a=b"})
	wantError(t, err, "")
	encode := func(content string) string { return base64.StdEncoding.EncodeToString([]byte(content)) }
	m := server("a", map[string]string{
		"agent.yaml":        encode("\ufeffport: 1\r\n---\r\ngc-delay: 1days\r\n"),
		"agent.shared.yaml": encode("resources: cpus:1\ngc_delay: 2days"),
		"agent.access.yaml": encode("ip: 10.0.0.1"),
		"master.yaml":       encode(`cluster: "a=b"` + configfile.SharedMark + "\r\n"), // of 0.4.0
	})
	if shared := m.sharedSettings(); !maps.Equal(shared, wanted) {
		t.Errorf("later hosts get %v, want %v", shared, wanted)
	}
	if agent, master := m.missing("agent", wanted), m.missing("master", wanted); len(agent) != 1 || !agent.Has("gc_delay") || len(master) > 0 {
		t.Errorf("the agent lacks %v, and the master %v; want only the overridden gc_delay", agent, master)
	}
	if inherited := m.inheritable(wanted); len(inherited) != 2 || inherited["agent.gc_delay"] != "" {
		t.Errorf("the machine inherits %v", inherited)
	}
	if m.addresses = []string{"10.0.0.1"}; !m.listensPrivately() {
		t.Error("the machine doesn't listen privately")
	}
}

func TestSystemChecks(t *testing.T) {
	for _, c := range []struct {
		kernel, tcp, udp string
		settings         settings
		want             string
	}{
		{kernel: "5.3.0-1-amd64", tcp: "00000000:0016", udp: "00000000:0050"},
		{kernel: "6.1.0"},
		{kernel: "4.19.0-27", want: "has Linux 4.19; install version 5.3"},
		{kernel: "6.1.0", tcp: "00000000:0016\n00000000:0050", want: "TCP port 80 is in use"},
		{kernel: "6.1.0", tcp: "00000000:0050", settings: settings{"lb.http_port": "8000"}},
		{kernel: "6.1.0", tcp: "00000000:2382", settings: settings{"lb.stats_listener": "0.0.0.0:9100"}},
		{kernel: "6.1.0", udp: "00000000:13BC", want: "--set=agent.network_port=PORT"},
	} {
		wantError(t, server("a", map[string]string{"kernel": c.kernel, "tcp": c.tcp, "udp": c.udp}).checkSystem(c.settings), c.want)
	}
	a, b := server("a", nil), server("b", nil)
	a.clockOffset, b.clockOffset = time.Hour, time.Hour+time.Second // The laptop's clock doesn't matter.
	wantError(t, checkClocks([]*machine{a, b}), "")
	b.clockOffset += time.Minute
	wantError(t, checkClocks([]*machine{a, b}), "the clock of b is 1m1s ahead of that of a")
}

func TestContainerBridges(t *testing.T) {
	m := server("a", map[string]string{"bridges": "docker0/bridge\nvmbr0/bridge", "routes": `Iface	Destination	Gateway 	Flags	RefCnt	Use	Metric	Mask		MTU	Window	IRTT
vmbr0	00000000	017100CB	0003	0	0	0	00000000	0	0	0
vmbr0	007100CB	00000000	0001	0	0	0	00FFFFFF	0	0	0
eth1	0000000A	00000000	0001	0	0	0	00FFFFFF	0	0	0
docker0	000011AC	00000000	0001	0	0	0	0000FFFF	0	0	0`})
	m.facts["gateways"] = "7: troupe2    inet 172.30.0.1/32 scope global troupe2"
	for address, want := range map[string]bool{"172.30.0.1": true, "203.0.113.5": false, "10.0.0.1": false, "172.17.0.1": true} {
		if got := m.isOnContainerBridge(address); got != want {
			t.Errorf("%s: got %t", address, got)
		}
	}
}

// Both servers have a private address, but in different networks. One of them leads to a third machine.
func TestPrivateAddressesMustLeadToTheHosts(t *testing.T) {
	a, b := server("a", nil), server("b", nil)
	all := []*machine{a, b}
	r := probeResult{map[*machine][]string{a: {"10.0.0.1", "203.0.113.1"}, b: {"10.0.0.2", "203.0.113.2"}}, map[*machine][]string{}}
	respond := func(from *machine, address, bootID string) {
		for _, target := range targets(address) {
			r.responses[from] = append(r.responses[from], target+" "+bootID)
		}
	}
	respond(a, "10.0.0.2", "c")
	respond(a, "203.0.113.2", "b")
	respond(b, "10.0.0.1", "a")
	respond(b, "203.0.113.1", "a")
	_, err := r.choose(all, all, true)
	wantError(t, err, "a can't connect to 10.0.0.2:5050")
	if chosen, err := r.choose(all, all, false); err != nil || chosen[a] != "203.0.113.1" || chosen[b] != "203.0.113.2" {
		t.Errorf("got %v, %v", chosen, err)
	}
}

func TestMachineHasNameOfItsHost(t *testing.T) {
	if got := names([]*machine{server("node", nil), server("node", map[string]string{"joined": "node_2"})}); got != "node, node_2" {
		t.Errorf("got %s", got)
	}
}
