package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A team runs an application on three hosts, with the commands of docs/application.md. A client writes rows all the time,
// and none that was acknowledged may be missing after any step. To add a scenario, write a step that leaves all hosts
// running. With INSPECT=1, the machines of a failed test keep running.
func TestApplication(t *testing.T) {
	a := &application{site: newSite(t)}
	a.serveImages(applicationImages(t))
	a.createCluster()
	a.step("deploy", allSucceed, a.deploy)
	a.step("update the web app", allSucceed, a.update)
	a.step("replace the task of the database", mayFail, a.restartDatabase)
	a.step("lose the host of the leading master", mayFail, a.loseLeader)
	for _, h := range a.hosts {
		if !slices.Contains(a.rebooted, h) {
			a.step("reboot "+h.name, mayFail, func() { a.reboot(h, func() {}) })
		}
	}
}

// guide is the page that the test follows.
const guide = "application"

type application struct {
	*site
	client   *client
	rebooted []*host
}

// The cluster of one host already has an app and a job. Three commands make it one that tolerates the loss of any host.
func (a *application) createCluster() {
	first, second, third := a.addHost(), a.addHost(), a.addHost()
	first.enter(guide, "sudo systemctl enable --now troupe-master troupe-agent troupe-marathon troupe-chronos")
	first.await("getting-started", "troupe app list", "^")
	first.await("getting-started", "troupe job list", "^")
	first.enter("getting-started", runClock)
	first.enter("getting-started", "troupe job add backup --schedule='30 2 * * *' --command='echo saving /srv'")
	const processes = "pgrep --full '^sh -c while date'"
	before := first.MustRun(processes)

	join := first.enter(guide, "sudo troupe invite --master")
	for _, h := range []*host{second, third} {
		if output := h.MustRun(asUser(join)); !strings.HasPrefix(output, h.address+" joined the cluster") || strings.Contains(output, "warning") {
			a.t.Errorf("%s joins with the output %s", h.name, output)
		}
	}
	third.await(guide, "troupe trouble", "^all is well$")
	third.await("getting-started", "troupe job list", "^backup ")
	if after := first.MustRun(processes); after != before {
		a.t.Errorf("the tasks were the processes %s, and are %s", before, after)
	}

	a.client = newClient(a.site)
	a.awaitInstances("clock", "have an address that other hosts can reach", func(all []instance) bool {
		return len(all) == 2 && all[0].Host == first.address && all[1].Host == first.address
	})
	third.enter("getting-started", "troupe app delete clock")
}

const runClock = "troupe app run clock --command='while date; do sleep 1; done' --instances=2 --cpus=0.1 --mem=32"

func (a *application) deploy() {
	_, file, _ := strings.Cut(readPage(a.t, guide), "```yaml\n")
	file, _, _ = strings.Cut(file, "```")
	h := a.hosts[1]
	h.MustRun("cat > /home/eve/shop.yaml <<'END'\n" + file + "END\necho " + shown(a.t, guide, "export TROUPE_VAR_DB_PASSWORD=") + "s3cret >> /home/eve/.profile")
	h.enter(guide, "troupe apply --var=version=1 shop.yaml")
	a.client.start(a.t)
}

func (a *application) update() {
	a.hosts[1].enter(guide, "troupe apply --var=version=2 shop.yaml")
	a.awaitRows()
	if _, _, version := a.client.results(); version != "2" {
		a.t.Errorf("version %s responds after the update", version)
	}
}

func (a *application) restartDatabase() {
	before := a.awaitInstances("shop/postgres", "run", func(all []instance) bool { return len(all) == 1 })
	a.hosts[0].enter(guide, "troupe app restart shop/postgres")
	a.awaitInstances("shop/postgres", "be replaced", func(all []instance) bool { return len(all) == 1 && all[0].ID != before[0].ID })
}

// The promised times, 20 and 45 seconds, are tested on a virtual clock. Here a busy machine may take longer, but not the
// ten minutes of Mesos.
func (a *application) loseLeader() {
	line := a.hosts[0].await(guide, "troupe masters", " leads ")
	leader := a.hosts[slices.IndexFunc(a.hosts, func(h *host) bool { return strings.HasPrefix(line, h.address+":") })]
	runsThere := func(i instance) bool { return i.Host == leader.address && i.State == "TASK_RUNNING" }
	a.awaitInstances("shop/web", "run on "+leader.name, func(all []instance) bool {
		found := slices.ContainsFunc(all, runsThere)
		if !found { // Marathon doesn't wait long for the offer of a busy host.
			leader.MustRun("troupe app restart shop/web")
		}
		return found
	})
	began := time.Now()
	a.reboot(leader, func() {
		a.awaitInstances("shop/web", "be unreachable", func(all []instance) bool { return !slices.ContainsFunc(all, runsThere) })
		a.t.Logf("the instance is unreachable after %.0f s", time.Since(began).Seconds())
		a.awaitInstances("shop/web", "be replaced", func(all []instance) bool {
			return len(slices.DeleteFunc(all, func(i instance) bool { return !i.serves() })) == 3
		})
		a.t.Logf("it is replaced after %.0f s", time.Since(began).Seconds())
	})
}

// reboot powers a host off, calls meanwhile, and checks that Marathon and Chronos work without the host. It returns when the
// host takes part in the cluster again.
func (a *application) reboot(h *host, meanwhile func()) {
	other := a.hosts[(slices.Index(a.hosts, h)+1)%len(a.hosts)]
	h.PowerOff()
	meanwhile()
	other.await(guide, "troupe trouble", "agent "+h.address+" is (unreachable|disconnected)")
	other.await("getting-started", "troupe app list", "^/shop/web ")
	other.enter("getting-started", runClock)
	other.enter("getting-started", "troupe app delete clock")
	other.await("getting-started", "troupe job list", "^report ")
	other.enter(guide, "troupe job run report")

	h.PowerOn()
	a.rebooted = append(a.rebooted, h)
	h.await(guide, "troupe masters", "^"+h.address+":5050 +(follows|leads) ")
	h.await("getting-started", "troupe agents", "^"+h.address+" +active ")
	// These failures, and elections on a busy machine, can add up to a warning that lasts for minutes.
	h.Await(`troupe trouble -o json | jq -e '.troubles // [] | map(select(.kind != "restless_leaders")) | debug == []'`)
}

// Whether requests of the client may fail during a step.
const (
	allSucceed = false
	mayFail    = true
)

// step runs a part of the test. Afterwards, the application must work and have all acknowledged rows.
func (a *application) step(name string, failuresAllowed bool, run func()) {
	a.t.Helper()
	began := time.Now()
	a.t.Log(name)
	_, earlier, _ := a.client.results()
	run()
	a.awaitRows()
	var lost []int
	hosttest.Eventually(a.t, "the list of rows", func() (err error) {
		lost, err = a.client.lostRows(a.t.Context())
		return err
	})
	rows, failures, _ := a.client.results()
	failures = failures[len(earlier):]
	a.t.Logf("%s: %.0f s, %d failed requests, %d rows in total", name, time.Since(began).Seconds(), len(failures), len(rows))
	if len(lost) > 0 {
		a.t.Fatalf("%s: %d acknowledged rows are lost: %v", name, len(lost), lost)
	}
	if len(failures) > 0 && !failuresAllowed {
		a.t.Fatalf("%s: requests have failed: %v", name, errors.Join(failures...))
	}
}

// awaitRows waits until the client has written more rows.
func (a *application) awaitRows() {
	a.t.Helper()
	before, _, _ := a.client.results()
	hosttest.Eventually(a.t, "new rows", func() error {
		if rows, failures, _ := a.client.results(); len(rows) < len(before)+5 {
			return fmt.Errorf("%d rows; the last failure: %v", len(rows), failures[max(0, len(failures)-1):])
		}
		return nil
	})
}

// awaitInstances waits until the instances of an app meet a condition, and returns them.
func (a *application) awaitInstances(app, what string, condition func([]instance) bool) (all []instance) {
	a.t.Helper()
	hosttest.Eventually(a.t, "the instances of "+app+" should "+what, func() (err error) {
		if all, err = a.client.instances(a.t.Context(), app); err == nil && !condition(slices.Clone(all)) {
			err = fmt.Errorf("they are %+v", all)
		}
		return err
	})
	return all
}
