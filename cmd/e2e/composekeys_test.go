package e2e

import (
	"os"
	"path/filepath"
	"testing"
)

// The keys for the process and its files reach the container. A program that reads its input keeps running.
func TestComposeKeysInContainer(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	p.succeeds("app /shop/web: running", "apply", p.with(`configs: {key: {content: sesame}}, services: {web: {BASE, command: cat, stdin_open: true,
  hostname: web, domainname: example.test, oom_score_adj: 300, configs: [{source: key, uid: "999", gid: "998", mode: 0400}]}}`))
	p.succeeds(`^999 998 400\nweb.example.test\nexample.test\n300\n$`, "exec", "shop/web", "--", "sh", "-c",
		"busybox stat -c '%u %g %a' /key; busybox hostname -f; cat /proc/sys/kernel/domainname /proc/$(busybox pidof cat)/oom_score_adj")
	p.succeeds("/shop/web +1/1", "app", "list")
	p.succeeds("end", "execute", "--app=shop/web", "--", "sh", "-c", "cat; echo end")
}

// An edited file that is mounted without :ro is deployed, unless the service has written to it.
func TestComposeEditedFile(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	edit := func(content string) { write(t, filepath.Join(p.folder, "proxy.conf"), content) }
	expect := func(content string) { p.succeeds("^"+content+"$", "exec", "shop/proxy", "--", "cat", "/proxy.conf") }
	file := p.with(`services: {proxy: {BASE, restart: always, command: "sh -c '! grep -q broken /proxy.conf && exec sleep 999'",
  healthcheck: {test: "! grep -q broken /proxy.conf", interval: 1s}, volumes: ["./proxy.conf:/proxy.conf"]}}`)
	edit("allow")
	p.succeeds("", "apply", file)
	edit("deny")
	p.succeeds("volume /shop/proxy.conf.*gets the edited ./proxy.conf", "plan", file)
	p.succeeds("volume /shop/proxy.conf: changed", "apply", file)
	expect("deny")

	// The command waits for the service, and the next edit repairs it.
	edit("broken")
	p.fails("/shop/proxy", "apply", file)
	edit("repaired")
	p.succeeds("", "apply", file)
	expect("repaired")

	// A new checkout is no edit.
	p.succeeds("", "exec", "shop/proxy", "--", "sh", "-c", "printf written > /proxy.conf")
	if err := os.Remove(filepath.Join(p.folder, "proxy.conf")); err != nil {
		t.Fatal(err)
	}
	edit("repaired")
	p.succeeds("nothing to change", "apply", file)
	edit("other")
	p.fails("(?s)loses what services have written to ./proxy.conf.*--accept=leave-data:/shop/proxy.conf", "apply", file)
	expect("written")
	p.succeeds("", "apply", "--accept=leave-data:/shop/proxy.conf", file)
	expect("other")
}

// A service whose check fails stays healthy while it has retries left.
func TestComposeRetriesOfCheck(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	const check = `command: sleep 999, healthcheck: {test: "test ! -e /broken", interval: 1s, retries: %d}`
	p.succeeds("", "apply", p.with(`services: {patient: {BASE, `+check+`}, strict: {BASE, `+check+`}}`, 10000, 2))
	for service, want := range map[string]bool{"patient": true, "strict": false} {
		p.succeeds("", "exec", "shop/"+service, "--", "touch", "/broken")
		eventually(t, "the check of "+service+" fails", func() error {
			var found struct {
				Tasks []struct {
					HealthCheckResults []struct {
						Alive               bool
						ConsecutiveFailures int
					}
				}
			}
			if err := p.marathon.get("/v2/apps/shop/"+service+"/tasks", &found); err != nil || len(found.Tasks) != 1 {
				return errorUnless(false, found, err)
			}
			results := found.Tasks[0].HealthCheckResults
			return errorUnless(len(results) == 1 && results[0].ConsecutiveFailures > 0 && results[0].Alive == want, results, nil)
		})
	}
}
