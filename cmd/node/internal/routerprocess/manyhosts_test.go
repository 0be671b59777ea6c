package routerprocess

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/router/routertest"
	"github.com/troupe-project/troupe/messages/routing"
)

// addAbsentHosts adds hosts without a tunnel, each with a member of /shop. The rotation of host0's probes begins with them.
func (s scene) addAbsentHosts(count int) {
	change := &routing.Change{}
	for n := range count {
		id, block := fmt.Sprint("host0-", n), routing.Block(routertest.Range, 100+n)
		change.Hosts = append(change.Hosts, &routing.Host{AgentId: id, Block: block.String()})
		change.Members = append(change.Members, &routing.Member{Address: routing.MemberAddress(block, 0).String(), AgentId: id, Groups: []string{"/shop"}})
	}
	s.Apply(change)
}

// Among many hosts, a router learns from its kernel which ones have its servers and its clients.
func TestTrafficSelectsProbes(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	a, b, c := s.AddHost(1500), s.AddHost(1500), s.AddHost(1500)
	s.addAbsentHosts(200)
	web, db, client := a.Run("/shop/web"), s.server(b, "/shop/db"), c.Run("/shop/front")
	var listener net.Listener
	s.check(web.Do(func() (err error) {
		listener, err = (&net.ListenConfig{KeepAlive: -1}).Listen(t.Context(), "tcp4", ":5432")
		return err
	}))
	defer listener.Close()
	var opened net.Conn
	hosttest.Eventually(t, "connect", func() (err error) {
		opened, err = client.DialAddress("tcp", web.Address.String()+":5432")
		return err
	})
	defer opened.Close()
	accepted, err := listener.Accept()
	s.check(err)
	defer accepted.Close()

	s.run(s.Outside, "ip link set "+b.ID+" down; ip link set "+c.ID+" down")
	s.expect(web.Namespace, "tcp", s.Service(db.Member.Service), 5432, "no answer")
	s.awaitReport(a, "report the server's host", func(report *routing.RouterReport) bool { return hasFailed(report, b) })
	if hasFailed(a.Report(), c) {
		t.Error("the host of a client was probed")
	}
	client.GiveUp()
	if got := readLine(accepted, hosttest.Patience); !strings.Contains(got, "reset by peer") {
		t.Errorf("the connection of the lost client: %s", got)
	}
}

// A load balancer connects to instances on all hosts, and avoids failed ones itself. Only a client of a virtual address needs the router for that.
func TestConnectionsFromHostToInstancesCauseNoProbes(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	a, b, c := s.AddHost(1500), s.AddHost(1500), s.AddHost(1500)
	s.addAbsentHosts(200)
	a.Run("/shop/front")
	web, db := s.server(b, "/shop/web"), s.server(c, "/shop/db")
	s.run(s.Outside, "ip link set "+b.ID+" down; ip link set "+c.ID+" down")
	s.expect(a.Namespace, "tcp", web.Address, 5432, "no answer")
	s.expect(a.Namespace, "tcp", s.Service(db.Member.Service), 5432, "no answer")
	s.awaitReport(a, "report the host of the service", func(report *routing.RouterReport) bool { return hasFailed(report, c) })
	if hasFailed(a.Report(), b) {
		t.Error("the host of the instance was probed")
	}
}

func hasFailed(report *routing.RouterReport, h *routertest.Host) bool {
	return slices.ContainsFunc(report.FailedProbes, func(p *routing.FailedProbe) bool { return p.AgentId == h.ID })
}
