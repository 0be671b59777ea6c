package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/historytest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// chartsAreDrawn is a condition for browser.await.
const chartsAreDrawn = "!!document.querySelector('time-plot') && !document.querySelector('time-plot:not(:has(canvas))')"

// drag selects a range in the first chart, between two fractions of its width.
func (b *browser) drag(from, to float64) {
	b.t.Helper()
	b.await("the charts are drawn", chartsAreDrawn)
	var left, width, y float64
	fmt.Sscan(b.eval(`{
		const area = document.querySelector('.u-over');
		area.scrollIntoView({block: 'center'});
		const {left, width, top, height} = area.getBoundingClientRect();
		[left, width, top + height / 2].join(' ');
	}`), &left, &width, &y)
	for i, kind := range []string{"mousePressed", "mouseMoved", "mouseReleased"} {
		x := left + width*[]float64{from, to, to}[i]
		b.must("Input.dispatchMouseEvent", map[string]any{"type": kind, "x": x, "y": y, "button": "left", "clickCount": 1}, nil)
	}
}

// The pages of an app, a group and a host show a week with its slow spell and its gap. A selected range leads to its logs and its
// failed requests, and a host that is down is named.
func TestWebUIHistory(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	dir, port, stats := processtest.TempDir(t), freePort(t), freePort(t)
	agentDir, lbDir, apps := filepath.Join(dir, "agent"), filepath.Join(dir, "lb"), []string{"/shop/web", "/shop/db"}
	for _, err := range []error{historytest.WriteAgent(agentDir, apps), historytest.WriteBalancer(lbDir, apps[:1])} {
		if err != nil {
			t.Fatal(err)
		}
	}
	write(t, filepath.Join(dir, "app.py"), monitoredApp)
	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--service_principals=marathon")
	agent := start(t, "agent", "--master="+master.address, "--work_dir="+agentDir, "--balancer_dir="+lbDir, ownPorts(t), "--registration_backoff_factor=10ms")
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(dir, "marathon"), "--mesos_authentication_principal=marathon")
	lb := asDaemon(t, "lb", []string{
		"lb", "--config=", "--proxy=builtin", "--marathon=" + marathon.address, "--work_dir=" + lbDir,
		"--listener=127.0.0.1", "--http_port=" + port, "--https_port=" + freePort(t), "--stats_port=" + stats,
	})
	lb.address = "127.0.0.1:" + stats
	lb.restart()
	marathon.request("POST", "/v2/apps", `{"id": "/shop/web", "cpus": 0.1, "mem": 64, "portDefinitions": [{"port": 0}],
		"labels": {"TROUPE_DOMAIN": "shop.localhost"}, "cmd": "exec python3 `+dir+`/app.py"}`, http.StatusCreated, nil)
	eventually(t, "the app fails a request", func() error {
		_, err := readPageAt(http.DefaultClient, "127.0.0.1:"+port, "shop.localhost", "/fail/checkout")
		return errorUnless(err != nil && strings.HasPrefix(err.Error(), "500"), err)
	})

	b, pictures := openBrowser(t), os.Getenv("PICTURES")
	check := func(name string) {
		t.Helper()
		b.await("the charts are drawn", chartsAreDrawn)
		b.fits(name, pictures)
		b.accessible(name)
	}
	spell := historytest.SlowSpell.Format("2006-01-02 15:04")
	b.must("Page.navigate", map[string]any{"url": "http://" + master.address + "/#/apps/shop/web"}, nil)
	b.awaitText("History", "Latency")
	b.press("Week")
	b.awaitText("Worst periods", spell, historytest.Neighbor, "samples missing")
	b.await("the gap has no values", fmt.Sprintf(`[...document.querySelectorAll('time-plot')].every(({dataset}) => {
		const {times, series} = JSON.parse(dataset.chart);
		return series.every(({values}) => values[times.indexOf(%d)] === null);
	})`, historytest.SlowSpell.Add(15*time.Hour).Unix()))
	b.pressIn(spell, "Select")
	b.awaitText("No request has failed", "No deployments, restarts or problems")
	check("history-week")

	b.drag(0.5, 1.1) // beyond the end of the chart
	b.awaitText("deployment of /shop/web", "GET shop.localhost/fail/checkout")
	check("history-range")
	b.click("Logs of this range")
	b.awaitText("welcome", "matching line")

	b.visit("#/group/shop?period=day")
	b.awaitText("Apps and jobs of the period", "/shop/db")
	check("history-group")
	b.visit("#/agents")
	b.click(agent.address)
	b.awaitText("History", "Apps and jobs of the period")
	b.press("Week")
	b.awaitText(spell, historytest.Neighbor)
	b.press("Select all")
	b.awaitText("GET shop.localhost/fail/checkout")
	check("history-host")
	b.click("Logs of this range")
	b.awaitText("on 127.0.0.1", "welcome")

	agent.kill(syscall.SIGKILL)
	b.visit("#/apps/shop/web")
	b.awaitText("The samples of 127.0.0.1 are missing", "No samples in this period")
}
