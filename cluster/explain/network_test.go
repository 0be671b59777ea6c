package explain

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// shop returns a network in which /shop/web on the host "one" reaches /shop/db on "two".
func shop() *routing.Network {
	n := &routing.Network{Range: "10.108.0.0/14", ServicesKnown: true, Table: &routing.Change{
		Hosts: []*routing.Host{{AgentId: "1", Block: "10.108.0.0/24", Endpoint: "192.0.2.1:5052"}, {AgentId: "2", Block: "10.108.1.0/24", Endpoint: "192.0.2.2:5052"}},
		Members: []*routing.Member{
			{Address: "10.108.0.2", AgentId: "1", Instance: "web.1", Service: "/shop/web"}, {Address: "10.108.1.2", AgentId: "2", Instance: "db.1", Service: "/shop/db"},
		},
		Endpoints: []*routing.Endpoint{{Instance: "db.1", Service: "/shop/db", Ready: true}},
	}}
	for _, id := range []string{"/shop/web", "/shop/db", "/shop/cache", "/blog/search"} {
		n.Table.Services = append(n.Table.Services, &routing.Service{Id: id, Names: routing.Names(id, ""), Groups: []string{id[:5]}})
	}
	for i, name := range []string{"one", "two"} {
		host := n.Table.Hosts[i]
		n.Agents = append(n.Agents, &routing.AgentState{AgentId: host.AgentId, Hostname: name, Host: host, Connected: true, Report: &routing.RouterReport{Mtu: 1280}})
	}
	return n
}

func failProbe(large bool) func(*routing.Network) {
	return func(n *routing.Network) {
		n.Agents[0].Report.FailedProbes = []*routing.FailedProbe{{AgentId: "2", OnlyLarge: large}}
	}
}

func TestFirstFailureOfConnection(t *testing.T) {
	for _, c := range []struct {
		from, to string
		change   func(*routing.Network)
		want     string
	}{
		{"shop/web", "db:5432", nil, "It works: db is /shop/db, with 1 instance."},
		{"/shop/web", "DB.shop.marathon.vip.mesos", nil, "It works"},
		{"/shop/web", "db:5432", func(n *routing.Network) { n.Table.Endpoints[0].Ready = false }, "No instance is ready yet"},
		{"/shop/web", "db:5432", func(n *routing.Network) { n.Unavailable = "no flag" }, "the cluster has no network troupe: no flag"},
		{"/shop/web", "db:5432", func(n *routing.Network) { n.ServicesKnown = false }, "Marathon has not sent its apps"},
		{"/lab/rank-0", "rank-1:80", func(n *routing.Network) { n.ServicesKnown = false }, "This is normal if no app is on the network"},
		{"/shop/web", "db-1:5432", withMember("db.1"), "It works: db-1 is /shop/db-1"},
		{"/shop/web", "db-1:5432", withMember(""), "db-1 is /shop/db-1, which has no running instance"},
		{"/old", "db:5432", nil, "troupe app update /old --network=troupe"},
		{"/shop/web", "bd:1", failProbe(false), "no app on the network troupe has the name or alias bd"},
		{"/shop/web", "search:1", failProbe(false), "search is /blog/search in the group /blog, but /shop/web reaches only /shop"},
		{"/shop/web", "cache:1", failProbe(false), "troupe why /shop/cache"},
		{"/shop/web", "db:1", failProbe(false), "the tunnel from one to two (192.0.2.2:5052) gets no answers. Allow UDP port 5052"},
		{"/shop/web", "db:1", failProbe(true), "the path from one to two drops packets of the tunnel's MTU, 1280 bytes"},
		{"/shop/web", "db:1", nil, "the instance of /shop/db at 10.108.1.2 on two doesn't listen on TCP port 1"},
	} {
		network := shop()
		if c.change != nil {
			c.change(network)
		}
		connection, err := ParseConnection(c.from, c.to)
		if err != nil {
			t.Fatal(err)
		}
		e := connection.Explain(network, nil, func(probe *wire.ProbePort) *wire.PortProbed {
			return &wire.PortProbed{Refused: probe.AgentId != "1" || probe.Address != "10.108.1.2" || probe.Port != 5432}
		})
		got := e.Summary
		for _, reason := range e.Reasons {
			got += " " + reason.Text + ". " + reason.Advice
		}
		if !strings.Contains(got, c.want) || len(e.Reasons) > 1 {
			t.Errorf("%s to %s: %q, expected %q", c.from, c.to, got, c.want)
		}
	}
	for _, to := range []string{"", ":80", "db:", "db:0", "db:65536", "db:http"} {
		if _, err := ParseConnection("/web", to); err == nil {
			t.Errorf("%q was accepted", to)
		}
	}
}

// withMember adds the member db-1, and gives its name to the container of /shop/db.
func withMember(instance string) func(*routing.Network) {
	return func(n *routing.Network) {
		n.Table.Members[1].Names, n.Table.Members[1].Groups = []string{"db-1"}, []string{"/shop"}
		n.Table.Services = append(n.Table.Services, &routing.Service{Id: "/shop/db-1", Groups: []string{"/shop"}, Hostname: "db-1", Instance: instance})
	}
}

func TestNetworkTroubles(t *testing.T) {
	for _, c := range []struct {
		change func(*routing.Network)
		want   string
	}{
		{func(n *routing.Network) {
			n.Agents[0].Report.Routes = []string{"0.0.0.0/1", "128.0.0.0/1", "10.0.0.0/24"}
		}, ""},
		{func(n *routing.Network) { n.Agents[0].Report.Routes = []string{"10.109.0.0/16"} }, "the route 10.109.0.0/16 of host one overlaps the range 10.108.0.0/14"},
		{failProbe(false), "the tunnel from one to two (192.0.2.2:5052) gets no answers; allow UDP port 5052"},
		{func(n *routing.Network) { failProbe(false)(n); n.Agents[1].Connected = false }, ""},
		{failProbe(true), "drops packets of the tunnel's MTU, 1280 bytes"},
		{func(n *routing.Network) { n.Agents[1].Report.UserspaceTunnel = true }, "the kernel of two has no WireGuard"},
		{func(n *routing.Network) { n.Agents[1].Report.Error = "port in use" }, "the router of host two fails: port in use"},
		{func(n *routing.Network) { n.Agents[1].Refusal = "all its 253 addresses are in use" }, "agent two gets no new tasks on the network troupe: all its 253"},
		{func(n *routing.Network) { n.Agents[1].Refusal, n.Range = "it can't run a router", "" }, ""},
	} {
		network := shop()
		c.change(network)
		found := NetworkTroubles(network)
		if c.want == "" && len(found) > 0 || c.want != "" && (len(found) != 1 || !strings.Contains(found[0].Text, c.want)) {
			t.Errorf("got %v, expected %q", found, c.want)
		}
	}
}
