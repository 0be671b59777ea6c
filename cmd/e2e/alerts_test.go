package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// inbox is a server that keeps the path and body of each request.
type inbox struct {
	*httptest.Server
	mu       sync.Mutex
	requests []string
}

func newInbox(t *testing.T) *inbox {
	in := &inbox{}
	in.Server = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		in.mu.Lock()
		defer in.mu.Unlock()
		in.requests = append(in.requests, r.URL.Path+" "+string(body))
	}))
	t.Cleanup(in.Close)
	return in
}

// to returns all requests for a path as one text.
func (in *inbox) to(path string) string {
	in.mu.Lock()
	defer in.mu.Unlock()
	return strings.Join(slices.DeleteFunc(slices.Clone(in.requests), func(one string) bool { return !strings.HasPrefix(one, path+" ") }), "\n")
}

func (in *inbox) await(t *testing.T, path string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		hosttest.Eventually(t, path+" gets "+text, func() error { return errorUnless(strings.Contains(in.to(path), text), "requests", in.to(path)) })
	}
}

// Receivers get the problems and events of their groups, without the output of tasks. The test waits for the real minute after
// which a problem is announced. Package alerter tests the other rules on a virtual clock, and TestApplicationAlerts lost hosts.
func TestAlerts(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c, in := startShared(t), newInbox(t)
	eventually(t, "the masters accept a grant", func() error {
		got := c.troupe(t, "ops", "access", "grant", "ann", "admin", "/shop")
		return errorUnless(got.status == 0, "result", got)
	})
	c.must(t, "ops", "alert", "add", "pager", "--webhook="+in.URL+"/pager", "--severity=critical")
	c.must(t, "ops", "alert", "add", "shop", "--slack="+in.URL+"/shop", "--group=/shop", "--events=deployments,jobs")
	c.must(t, "ops", "alert", "add", "alive", "--heartbeat="+in.URL+"/alive")
	for _, group := range []string{"shop", "blog"} {
		c.must(t, "ops", "app", "run", group+"/crash", "--command=echo sesame >&2; exit 3", "--cpus=0.1", "--mem=32", "--detach")
		write(t, c.dir+"/job.yaml", fmt.Sprintf(`{id: /%s, jobs: [{name: %[1]s-small, command: "true", schedule: "0 0 1 1 *", mem: 32, disk: 1}]}`, group))
		c.must(t, "ops", "apply", c.dir+"/job.yaml")
		c.must(t, "ops", "job", "run", group+"-small")
	}
	c.must(t, "ops", "app", "scale", "shop/web", "0")

	for target, isUnknown := range map[string]bool{"/shop/wbe": true, "/blog": false} {
		if got := c.troupe(t, "ops", "alert", "silence", "--for=1m", target); got.status != 0 || strings.Contains(got.stderr, "check the name") != isUnknown {
			t.Errorf("a silence of %s: %v", target, got)
		}
		c.must(t, "ops", "alert", "silence", "--for=0", target)
	}
	c.must(t, "ann", "alert", "test", "shop")
	c.fails(t, "ann", 3, "no receiver", "alert", "test", "pager")
	c.fails(t, "ann", 3, "no receiver", "alert", "delete", "pager")
	c.fails(t, "ann", 5, "Choose one of your groups: /shop", "alert", "add", "spy", "--webhook="+in.URL)
	c.fails(t, "ann", 1, "only allowed for admins of /", "alert", "add", "spy", "--group=/shop", "--webhook="+in.URL)
	c.fails(t, "ops", 1, "exactly one", "alert", "add", "both", "--webhook="+in.URL, "--slack="+in.URL)
	if status, text := c.ask(t, "service", "GET", c.master.address+"/secrets/.alerts/any", ""); status != http.StatusForbidden {
		t.Errorf("the URL of a receiver: status %d: %s", status, text)
	}

	in.await(t, "/alive", "/alive")
	in.await(t, "/shop", "TEST", "a run of job shop-small has succeeded", "the deployment of /shop/web has succeeded", "CRITICAL", "app /shop/crash")
	in.await(t, "/pager", `"status":"firing"`, "troupe why /shop/crash", "troupe why /blog/crash")
	if got := in.to("/shop") + in.to("/pager"); leaks(in.to("/shop")) || strings.Contains(got, "sesame") || strings.Contains(in.to("/pager"), "succeeded") {
		t.Errorf("the receivers have got %s", got)
	}
	if got := c.must(t, "ann", "alert", "history", "-o", "json"); leaks(got) || strings.Contains(got, "pager") || !strings.Contains(got, "/shop/crash") {
		t.Errorf("the admin of /shop sees %s", got)
	}
	if got := c.troupe(t, "ops", "trouble"); strings.Contains(got.stdout, "succeeded") {
		t.Errorf("events are listed as problems: %v", got)
	}
}

// A silence that has begun with the name of a host can be ended with its address.
func TestSilenceOfHostWithTwoNames(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	master, _ := cluster(t, 0)
	start(t, "agent", "--master="+master.address, "--work_dir="+processtest.TempDir(t), "--hostname=localhost", "--registration_backoff_factor=10ms")
	for _, args := range [][]string{{"--for=1h", "localhost"}, {"--for=0", "127.0.0.1"}} {
		eventually(t, fmt.Sprint(args), func() error {
			got := troupe(t, []string{"MESOS_MASTER=" + master.address}, append([]string{"alert", "silence"}, args...)...)
			return errorUnless(got.status == 0, "result", got)
		})
	}
}

// The next leading master has the receivers with their URLs, and the silences.
func TestAlertsAfterFailover(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	for name, startMasters := range electorates {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, in := processtest.TempDir(t), newInbox(t)
			write(t, dir+"/key", strings.Repeat("k", 32))
			e := startMasters(t, dir, "--secrets_key="+dir+"/key")
			run := func(args ...string) (output string) {
				eventually(t, fmt.Sprint(args), func() error {
					got := troupe(t, []string{"MESOS_MASTER=" + e.leader().address}, append([]string{"alert"}, args...)...)
					output = got.stdout
					return errorUnless(got.status == 0, "result", got)
				})
				return output
			}
			run("add", "team", "--replace", "--slack="+in.URL+"/sesame")
			run("silence", "--for=1h", "host2")
			e.leader().kill(syscall.SIGKILL)
			run("test", "team")
			in.await(t, "/sesame", "TEST")
			if got := run("list", "-o", "json"); strings.Contains(got, "sesame") || !strings.Contains(got, "host2") {
				t.Errorf("the list is %s", got)
			}
		})
	}
}
