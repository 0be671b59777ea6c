package main

import (
	"fmt"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cmd/package/machine"
)

// The application of TestApplication runs on the last release, and is upgraded in the order of docs/operations/upgrading.md. No request
// fails, and no task restarts. Afterwards, it survives a reboot of all hosts, and its job runs.
func upgradeApplication(t *testing.T, released, current string, images map[string]v1.Image) {
	a := &application{site: &site{Network: machine.NewNetwork(t, "10.0.0.254"), t: t, deb: released}, image: "shop:1"}
	a.serveImages(images)
	a.deploy()
	a.step("invite hosts", anyFails, a.invite)
	a.step("add two hosts", noneFails, a.grow)
	first, runs := a.hosts[0], 0
	runJob := func() {
		runs++
		first.do("troupe job run dump")
		first.Await(fmt.Sprintf("test $(troupe job history dump | grep --count finished) -ge %d", runs))
	}
	runJob()

	const tasks = `troupe tasks -o json | jq -r '.[] | select(.state == "TASK_RUNNING") | .task_id.value' | grep -v worker | sort` // The worker scales by itself.
	before := first.MustRun(tasks)
	leader := a.leader(first)
	for _, h := range []*host{a.other(leader), a.other(a.other(leader)), leader} {
		a.step("upgrade "+h.name, noneFails, func() {
			h.Put(current, "/home/eve/dist/troupe_1.0.0.deb")
			h.enter("upgrading", "sudo apt-get install -y ./dist/troupe_*.deb")
			h.await("upgrading", "troupe agents", "^"+h.address+" +active ")
		})
	}
	a.awaitHealth(first)
	if after := first.MustRun(tasks); after != before {
		t.Errorf("the tasks were\n%sand are\n%s", before, after)
	}

	a.step("reboot all hosts", anyFails, func() {
		for _, h := range a.hosts {
			h.ShutDown()
		}
		for _, h := range a.hosts {
			h.PowerOn()
		}
		a.awaitInstances(first, "prod/logs", "run on all hosts", onHosts(a.hosts...))
		a.awaitVersions("1")
		a.awaitHealth(first)
	})
	a.step("run the job", noneFails, runJob)
}
