package main

import (
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// All hosts of the shop of TestApplication are destroyed. Three new ones get the usual installation, the kit and one command. The
// test waits for a scheduled snapshot.
func TestApplicationSnapshots(t *testing.T) {
	hosttest.Slow(t, "snapshots")
	a := newApplication(t)
	a.serveImages(applicationImages(t))
	a.serveRepository()
	a.deploy()
	a.step("invite hosts", anyFails, a.invite)
	a.step("add two hosts", noneFails, a.grow)
	var kit string
	a.step("set up snapshots, and wait for a scheduled one", noneFails, func() { kit = a.scheduleSnapshots() })
	a.step("rehearse a restore on one host", noneFails, func() { a.rehearse(kit) })
	a.step("restore the database", storageFails, a.restoreDatabase)
	a.step("lose all hosts, and restore from the kit", anyFails, func() { a.restoreFrom(kit) })
}

const (
	repositoryAddress = "10.0.0.254:8000"
	repository        = "rest:http://" + repositoryAddress + "/shop"
)

// serveRepository starts a server with the REST protocol of restic, outside of all hosts.
func (s *site) serveRepository() {
	for _, program := range []string{"restic", "rclone"} {
		if _, err := exec.LookPath(program); err != nil {
			hosttest.Need(s.t, program+" (.ci/setup)")
		}
	}
	server := exec.Command("rclone", "serve", "restic", s.t.TempDir(), "--addr="+repositoryAddress)
	server.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := server.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { server.Process.Kill(); server.Wait() })
}

// installRestic stands for the package that apt would install with Troupe's. The hosts have no mirror.
func (h *host) installRestic() {
	h.MustRun("dpkg-query --show --showformat='${Recommends}' troupe | grep -x restic")
	program, _ := exec.LookPath("restic")
	h.Put(program, "/usr/bin/restic")
}

// scheduleSnapshots returns the kit.
func (a *application) scheduleSnapshots() string {
	h := a.hosts[0]
	for _, h := range a.hosts {
		h.installRestic()
	}
	setup := "sudo " + shown(a.t, "backups", "troupe snapshot setup --to=s3:https://s3.example.com/shop --env-file=s3.env --kit=recovery.kit")
	h.MustRun(asUser(strings.Replace(setup, "s3:https://s3.example.com/shop --env-file=s3.env", repository+" --schedule='* * * * *'", 1)))
	pause(100 * time.Second) // Nothing is scheduled in the first two minutes.
	h.Await("test $(troupe snapshot list prod/data | grep -c automatic) -ge 2")
	a.awaitHealth(h)
	return h.MustRun("cat /home/eve/recovery.kit")
}

// installCluster adds the hosts of a new cluster, and gives the first one the kit.
func (a *application) installCluster(hosts int, kit string) {
	var join string
	for range hosts {
		h := a.addHost()
		h.installRestic()
		a.acme.configure(h)
		if join != "" {
			h.MustRun(asUser(join))
			h.enter(installation, "sudo systemctl enable --now troupe-lb")
			continue
		}
		h.enter(installation, "sudo systemctl enable --now troupe-master troupe-agent troupe-marathon troupe-chronos troupe-lb")
		if hosts > 1 {
			h.await(installation, "troupe app list", "^")
			join = h.MustRun(asUser("sudo troupe invite --master"))
		}
		h.MustRun(asUser("cat > recovery.kit <<'END'\n" + kit + "END"))
	}
}

func (a *application) rehearse(kit string) {
	a.installCluster(1, kit)
	h := a.hosts[3]
	a.t.Log(h.do("sudo troupe restore --kit=recovery.kit --drill"))
	h.do(inProd(a.t, "recovery", "troupe app restart shop/db"))
	h.Await("troupe exec prod/db -- psql --username=postgres --tuples-only --command='SELECT count(*) > 0 FROM rows' | grep -w t")
	if tasks := strings.Fields(h.MustRun("troupe tasks -o name")); len(tasks) != 1 {
		a.t.Errorf("the drill runs the tasks %v, want only that of the database", tasks)
	}
	h.PowerOff()
	a.hosts = a.hosts[:3]
}

// noteSnapshot allows the loss of the rows that are not yet acknowledged.
func (a *application) noteSnapshot() {
	acknowledged, _ := a.client.since(time.Time{})
	a.lostFrom = acknowledged[len(acknowledged)-1].began
}

func (a *application) restoreDatabase() {
	h := a.hosts[1]
	a.noteSnapshot()
	id := savedSnapshot.FindStringSubmatch(h.MustRun(asUser(inProd(a.t, "backups", "troupe snapshot create shop/data"))))[1]
	h.await("backups", "troupe snapshot list", "^"+id+" +/prod/data .* requested")
	h.do(inProd(a.t, "backups", "troupe volume restore shop/data --snapshot=latest"))
	a.lostUntil = time.Now()
	for _, command := range []string{"troupe volume restore shop/old --snapshot=1a2b3c4d", "troupe snapshot delete 1a2b3c4d"} {
		h.do(strings.Replace(inProd(a.t, "backups", command), "1a2b3c4d", id, 1))
	}
	h.MustRun("troupe volume delete prod/old --yes")
}

// restoreFrom relies on a scheduled snapshot for the rows since the last step.
func (a *application) restoreFrom(kit string) {
	a.client.forget(a.lostFrom, a.lostUntil)
	a.noteSnapshot()
	a.hosts[0].Await(fmt.Sprintf("troupe snapshot list prod/data -o json | jq -e '.[-1].time > %d'", time.Now().Unix()+1))
	issued, lost := a.acme.Issued(), a.hosts
	for _, h := range lost {
		h.PowerOff()
	}
	a.installCluster(3, kit)
	a.hosts = a.hosts[len(lost):]
	first := a.hosts[0]
	a.t.Log(first.enter(installation, "sudo troupe restore --kit=recovery.kit"))

	a.client.mu.Lock()
	a.client.entries = []string{first.address, a.hosts[1].address, a.hosts[2].address}
	a.client.mu.Unlock()
	for _, h := range a.hosts {
		a.acme.awaitCertificate(h)
	}
	a.awaitVersions("1")
	a.lostUntil = time.Now()
	a.awaitInstances(first, "prod/logs", "run on all hosts", onHosts(a.hosts...))
	first.do("troupe job run dump")
	first.awaitOutput("troupe job list", "^dump .* succeeded")
	a.awaitHealth(first)
	if a.acme.Issued() != issued {
		a.t.Errorf("%d certificates were issued before the restore, and %d after it", issued, a.acme.Issued())
	}
	if output := first.MustRun("troupe snapshot create"); !strings.Contains(output, "of /prod/data") {
		a.t.Errorf("the restored cluster saves %s", output)
	}
}
