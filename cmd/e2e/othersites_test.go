package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// By default, each HTTP port of a daemon refuses what a page of another site can send.
func TestDaemonsRefuseOtherSites(t *testing.T) {
	t.Parallel()
	dir, sites := processtest.TempDir(t), []string{"--allowed_hosts=cluster.example,*.internal"}
	master := start(t, "master", append(sites, "--work_dir="+filepath.Join(dir, "master"), "--service_principals=marathon")...)
	with := func(name string) []string {
		return append([]string{"--master=" + master.address, "--work_dir=" + filepath.Join(dir, name)}, sites...)
	}
	stats := freePort(t)
	balancer := asDaemon(t, "lb", append([]string{"lb", "--config=", "--proxy=builtin", "--listener=127.0.0.1",
		"--http_port=" + freePort(t), "--https_port=" + freePort(t), "--stats_port=" + stats}, with("lb")...))
	balancer.address = "127.0.0.1:" + stats
	balancer.restart()
	own, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for d, path := range map[*daemon]string{
		master: "/state", start(t, "agent", with("agent")...): "/state", balancer: "/metrics",
		start(t, "marathon", with("marathon")...): "/v2/apps", start(t, "chronos", with("chronos")...): "/v1/scheduler/jobs",
		startDNS(t, master.address, append(sites, "--no-dns-on")...): "/v1/enumerate",
	} {
		status := func(host, query string) int {
			request, _ := http.NewRequest(http.MethodGet, "http://"+d.address+path+query, nil)
			request.Host = host
			request.Header.Set("Sec-Fetch-Site", "cross-site")
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				t.Fatal(err)
			}
			response.Body.Close()
			return response.StatusCode
		}
		for _, host := range []string{d.address, "localhost:80", own, "cluster.example", "host1.internal"} {
			eventually(t, d.name+" responds to "+host, func() error {
				if got := status(host, ""); got != http.StatusOK {
					return fmt.Errorf("status %d", got)
				}
				return nil
			})
		}
		if name, script := status("other.example", ""), status(d.address, "?jsonp=f"); name != http.StatusForbidden || script != http.StatusForbidden {
			t.Errorf("%s: status %d for a foreign name, %d for JSONP", d.name, name, script)
		}
	}
	if got := troupe(t, nil, "master", "--allowed_hosts=https://cluster.example"); got.status == 0 || !strings.Contains(got.stderr, "without scheme and port") {
		t.Errorf("a URL as a name: %v", got)
	}
}
