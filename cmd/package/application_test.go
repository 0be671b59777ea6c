package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A team runs an application on three hosts, with the definitions in testdata/application and the procedures of the manual. A client writes
// rows all the time, and none that was acknowledged may be missing after any step. To add a scenario, write a step that
// leaves all hosts running. With INSPECT=1, the machines of a failed test keep running.
func TestApplication(t *testing.T) {
	a := newApplication(t)
	a.serveImages(applicationImages(t))
	a.deploy()
	a.firstImage = strings.TrimSpace(a.hosts[0].MustRun("troupe image list -o name"))
	a.step("add a worker and a log shipper, and invite hosts", anyFails, a.invite)
	a.compareShippedLines()
	a.step("add two hosts", noneFails, a.grow)
	a.step("fail a migration", noneFails, a.failMigration)
	a.step("abort one canary and promote the next", noneFails, a.release)
	a.step("scale the worker", noneFails, a.scaleWorker)
	a.step("restart the leading master and Marathon", noneFails, a.failOver)
	a.step("reload the firewalls", noneFails, a.reloadFirewalls)
	a.step("renew the certificate", noneFails, a.renew)
	a.step("deploy to staging with a token", noneFails, a.useToken)
	a.step("push and prune images", noneFails, a.manageImages)
	a.step("run the framework of a deployer", noneFails, a.runFramework)
	a.step("change the password", storageFails, a.changePassword)
	for _, h := range a.hosts[1:] {
		a.step("drain and reboot "+h.name, noneFails, func() { a.maintain(h) })
	}
	a.step("drain and reboot the host of the databases", storageFails, func() { a.maintain(a.hosts[0]) })
	a.step("switch off a host with an instance of the web app", anyFails, a.loseWebHost)
	a.step("lose the host of the database and the pushes, load the dump, and add a host", anyFails, a.loseDatabase)
}

type application struct {
	*site
	client *client
	acme   *authority
	join   string // the command for new hosts
	// image is the program in the registry. If it is empty, the team builds the program.
	image string
	// expectedProblems is a condition of jq for the lasting problems that the test causes on purpose.
	expectedProblems string
	// prepare configures each host before its services start; optional.
	prepare func(*host)
	// firstImage was pushed while the first host was the only one.
	firstImage string
	// lostFrom and lostUntil are the times between which acknowledged rows may be lost, because the dump is older.
	lostFrom, lostUntil time.Time
}

// newApplication returns an application without hosts. Those that are added record all their nodes.
func newApplication(t *testing.T) *application {
	a := &application{site: newSite(t)}
	a.recorded = true
	return a
}

// failures says which requests of the client may fail during a step.
type failures int

const (
	noneFails    failures = iota
	storageFails          // The web app responds, but can't use PostgreSQL or Redis.
	anyFails
)

// step runs a part of the test. Afterwards, the application must work and have all acknowledged rows.
func (a *application) step(name string, allowed failures, run func()) {
	a.t.Helper()
	began := time.Now()
	a.t.Log(name)
	defer a.describeFailure()
	run()
	a.awaitRequests("succeed", func(all []request) bool { return len(all) >= 5 })
	acknowledged, _ := a.client.since(time.Time{})
	acknowledged = slices.DeleteFunc(acknowledged, func(r request) bool { return r.began.After(a.lostFrom) && r.began.Before(a.lostUntil) })
	var lost []int
	hosttest.Eventually(a.t, "the list of rows", func() (err error) {
		lost, err = a.client.lostRows(a.t.Context(), acknowledged)
		return err
	})
	_, failed := a.client.since(began)
	a.t.Logf("%s: %.0f s, %d failed requests within %.0f s, %d rows in total", name, time.Since(began).Seconds(), len(failed), span(failed).Seconds(), len(acknowledged))
	if len(lost) > 0 {
		a.t.Fatalf("%s: %d acknowledged rows are lost: %v", name, len(lost), lost)
	}
	for _, r := range failed {
		if allowed == noneFails || allowed == storageFails && !errors.Is(r.err, errStorage) {
			a.t.Errorf("%s: a request through %q has failed after %.1f s: %v", name, r.entry, r.began.Sub(began).Seconds(), r.err)
		}
	}
}

// describeFailure logs the state of the cluster if the test has failed.
func (a *application) describeFailure() {
	const script = `for command in trouble tasks 'app list' 'volume list' 'job history dump' 'logs --tail=10 prod/db'; do
		echo "$ troupe $command"; timeout 10 troupe $command; done; true`
	for _, h := range a.hosts {
		if !a.t.Failed() {
			return
		}
		if state, status, err := h.Run(script); err == nil && status == 0 { // Otherwise the host is off.
			a.t.Log(state)
			return
		}
	}
}

// span returns the time between the beginnings of the first and the last request.
func span(requests []request) time.Duration {
	if len(requests) == 0 {
		return 0
	}
	byTime := func(a, b request) int { return a.began.Compare(b.began) }
	return slices.MaxFunc(requests, byTime).began.Sub(slices.MinFunc(requests, byTime).began)
}

// awaitRequests waits until the requests that are acknowledged from now on meet a condition.
func (a *application) awaitRequests(what string, condition func([]request) bool) {
	a.t.Helper()
	began := time.Now()
	hosttest.Eventually(a.t, "requests should "+what, func() error {
		if acknowledged, failed := a.client.since(began); !condition(acknowledged) {
			return fmt.Errorf("the last ones are %+v; the last failure is %v", acknowledged[max(0, len(acknowledged)-6):], failed[max(0, len(failed)-1):])
		}
		return nil
	})
}

// distinct returns the sorted values of a property of requests, separated by spaces.
func distinct(requests []request, property func(request) string) string {
	values := map[string]bool{}
	for _, r := range requests {
		values[property(r)] = true
	}
	return strings.Join(slices.Sorted(maps.Keys(values)), " ")
}

// awaitVersions waits until exactly these versions of the web app respond.
func (a *application) awaitVersions(versions string) {
	a.t.Helper()
	a.awaitRequests("reach the versions "+versions, func(all []request) bool {
		return len(all) >= 12 && distinct(all[len(all)-12:], func(r request) string { return r.Version }) == versions
	})
}

// instance is a task in the output of `troupe app show`.
type instance struct{ ID, Host, State, Version string }

// awaitInstances waits until the running instances of an app meet a condition, and returns them.
func (a *application) awaitInstances(from *host, app, what string, condition func([]instance) bool) (all []instance) {
	a.t.Helper()
	hosttest.Eventually(a.t, "the instances of "+app+" should "+what, func() error {
		output, _, err := from.Run("troupe app show -o json " + app)
		var shown struct{ Tasks []instance }
		if err := errors.Join(err, json.Unmarshal([]byte(output), &shown)); err != nil {
			return fmt.Errorf("%w: %s", err, output)
		}
		if all = slices.DeleteFunc(shown.Tasks, func(i instance) bool { return i.State != "TASK_RUNNING" }); !condition(all) {
			return fmt.Errorf("they are %+v", all)
		}
		return nil
	})
	return all
}

// onHosts returns the condition that exactly one instance runs on each of these hosts.
func onHosts(hosts ...*host) func([]instance) bool {
	return func(all []instance) bool {
		return len(all) == len(hosts) && !slices.ContainsFunc(hosts, func(h *host) bool {
			return !slices.ContainsFunc(all, func(i instance) bool { return i.Host == h.address })
		})
	}
}

// inProd returns a command that a page shows for the group shop, for the group prod.
func inProd(t *testing.T, page, command string) string {
	t.Helper()
	return strings.ReplaceAll(shown(t, page, command), "shop/", "prod/")
}

// save copies a file of testdata/application to eve's folder shop on a host.
func (a *application) save(h *host, name string) {
	file := readFile(a.t, filepath.Join(filepath.Dir(shopSource), filepath.Base(name)))
	if a.image != "" {
		image := `image: "` + a.image + `"`
		file = strings.NewReplacer("build: ../src", image, "image: troupe.internal/prod/web", image).Replace(file)
	}
	h.MustRun(asUser("mkdir -p shop; cat > " + name + " <<'END'\n" + file + "END"))
}

// refused runs a command as eve that must exit with a status, and print a text.
func (h *host) refused(command string, status int, text string) {
	h.t.Helper()
	if output, got, err := h.Run(asUser(command)); err != nil || got != status || !strings.Contains(output, text) {
		h.t.Errorf("%s: status %d, %v: %s\nwant status %d and %q", command, got, err, output, status, text)
	}
}
