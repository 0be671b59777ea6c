package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/cluster/haproxy/haproxytest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The removal of a lost host also ends the problems of its master and its load balancer.
func TestWebUIRemovesServicesOfLostHost(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b, c, program := openBrowser(t), newSecretCluster(t), haproxytest.Program(t)
	e := electThemselvesIn(t, []string{c.dir + "/m1", c.dir + "/m2", c.dir + "/m3"}, "--agent_ping_timeout=3secs", "--max_agent_ping_timeouts=3")
	c.master, c.masters = e.leader(), e.zk
	balancerHost, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	ofMaster, ofBalancer := c.startHost("127.0.0.1"), c.startHost(balancerHost)
	marathon, stats := c.startService("marathon"), freePort(t)
	lb := asDaemon(t, "lb", []string{"lb", "--marathon=http://" + marathon.address, "--group=external", "--haproxy=" + program, "--app_id_port=0",
		"--haproxy-config=" + filepath.Join(c.dir, "haproxy.cfg"), "--listener=127.0.0.1", "--http_port=" + freePort(t), "--stats_port=" + stats})
	lb.address = "127.0.0.1:" + stats
	lb.restart()
	c.master.awaitAgents(2)

	lb.kill(syscall.SIGTERM)
	standby := e.masters[slices.IndexFunc(e.masters, func(master *daemon) bool { return master != c.master })]
	for _, lost := range []*daemon{ofMaster, ofBalancer, standby} {
		lost.kill(syscall.SIGKILL)
	}
	b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/#/problems"}, nil)
	b.awaitText("no response from master", "use “Remove…”", "load balancer on", "Forget…")
	b.checkLayout("problems-lost-host")
	for _, host := range []string{"127.0.0.1", balancerHost} {
		b.visit("#/agents")
		b.pressIn(host, "Remove…")
		b.checkLayout("remove-host")
		b.press("Remove")
		b.awaitGone(host + "\tunreachable")
	}
	b.visit("#/masters")
	b.awaitText("All masters 2")
	b.visit("#/problems")
	b.awaitText("Problems")
	b.awaitGone("Loading")
	b.awaitGone("no response from master")
	b.awaitGone("load balancer on")
}

// The advice for a volume names the page's controls. They move it, replace it after the loss of its host, and delete a generation.
func TestWebUIVolumeFollowsAdvice(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b, s := openBrowser(t), newSecretCluster(t)
	s.master = start(t, "master", append(s.own("master"), "--service_principals=ops", "--agent_ping_timeout=3secs", "--max_agent_ping_timeouts=3")...)
	s.masters = s.master.address
	s.startHost("host1")
	c := &volumeCluster{t: t, master: s.master, marathon: s.startService("marathon")}
	c.succeeds("", "app", "run", "shop/db", "--file="+writeTemporary(t, []byte(`{"mem": 32, "portDefinitions": [], `+startedOnce+`}`)),
		"--volume=data:files", "--command=printf x >> files/rows; exec sleep 1000")
	second := s.startHost("host2")
	s.master.awaitAgents(2)

	b.must("Page.navigate", map[string]any{"url": "http://" + s.master.address + "/#/apps/shop/db"}, nil)
	b.press("Scale…")
	b.fill("instances", "2")
	b.press("Scale")
	b.awaitText("Instances: expected at most 1, because of the volume /shop/data")
	b.checkLayout("scale-refused")
	b.press("Cancel")

	b.visit("#/agents")
	b.clickFirst("there is a link to the host", "td a", "e.textContent.startsWith('host1:')")
	b.press("Drain…")
	b.press("Drain")
	b.awaitText("“Move…” takes it to another host")
	b.checkLayout("drain-pinned")
	b.clickOn("a", "Move…")
	b.awaitText("Volume /shop/data")
	b.press("Move…")
	b.fill("host", "host2")
	b.press("Move")
	c.await(`(?m)^/shop/data +ready +host2`, "volume", "list")
	c.await("^xx", "exec", "shop/db", "--", "cat", "files/rows")
	c.succeeds("", "reactivate", "host1")
	b.pressIn("/shop/data@1", "Delete…")
	b.press("Delete")
	b.accept("delete-data:/shop/data@1")
	b.press("Delete")
	b.awaitGone("/shop/data@1")

	second.kill(syscall.SIGKILL)
	b.awaitText("continue on another host with “Restore…”")
	b.checkLayout("volume-lost")
	b.press("Restore…")
	b.fill("host", "host1")
	b.clickFirst("there is a box for the loss of data", "[name=empty]", "true")
	b.checkLayout("restore-empty")
	b.press("Restore")
	c.await(`(?m)^/shop/data +ready +host1`, "volume", "list")
	c.await("^x(using .*\n)?$", "exec", "shop/db", "--", "cat", "files/rows")
	c.succeeds("", "app", "delete", "shop/db")

	b.visit("#/volumes")
	b.press("New volume…")
	b.fill("name", "shop/files")
	b.press("Create")
	c.await(`(?m)^/shop/files +ready`, "volume", "list")
}
