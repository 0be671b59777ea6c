package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cluster/historytest"
	"github.com/troupe-project/troupe/cluster/loopback"
	"github.com/troupe-project/troupe/cluster/webui/chromium"
)

// awaitCharts is a script for the page. It returns the time from the start of the navigation until all charts are drawn. If that
// doesn't happen, or a host hasn't responded, it returns the text of the page.
const awaitCharts = `new Promise((done) => {
	const isDrawn = () => document.body?.textContent.includes('Worst periods') && !document.querySelector('time-plot:not(:has(canvas))');
	const fail = () => done({failure: location.href + ': ' + document.body.innerText});
	const finish = () => document.querySelector('.history .hint') ? fail() : done({millis: performance.now()});
	const look = () => isDrawn() ? requestAnimationFrame(() => setTimeout(finish)) : requestAnimationFrame(look);
	setTimeout(fail, 60_000);
	look();
})`

// measureWeek opens a week of history in a browser without a cache. Each of 25 real agents has the samples of an app that runs on all
// hosts, of four other apps, and of a balancer that serves 100 apps.
func measureWeek(ctx context.Context, e *environment) []report.Measurement {
	const hosts, appsPerHost = 25, 4
	apps := []string{"/shop/web"}
	for n := 1; n < hosts*appsPerHost; n++ {
		apps = append(apps, fmt.Sprintf("/project-%d/service-%d", n/5, n%5))
	}
	master, balancer := e.startMaster(ctx, "--service_principals=marathon"), e.folder("lb")
	check(historytest.WriteBalancer(balancer, apps))
	daemons := []*daemon{master}
	for n := range hosts {
		dir := e.folder(fmt.Sprint("agent-", n))
		check(historytest.WriteAgent(dir, append([]string{apps[0]}, apps[max(1, n*appsPerHost):(n+1)*appsPerHost]...)))
		agent := must(startDaemonAt(ctx, must(loopback.FreePorts(1)), e.dir, []string{
			e.troupe, "agent", "--master=" + master.address, fmt.Sprint("--hostname=host", n), "--work_dir=" + dir, "--balancer_dir=" + balancer,
			"--isolation=posix/cpu,posix/mem", "--registration_backoff_factor=10ms",
		}))
		defer agent.stop()
		daemons = append(daemons, agent)
	}
	check(master.awaitGauge(ctx, "master/slaves_active", hosts))
	m := marathon{e.start(ctx, "marathon", "--conf_dir=", "--master="+master.address, "--work_dir="+e.folder("marathon"), "--mesos_authentication_principal=marathon")}
	m.awaitInstances(ctx, 0)
	must(m.request(ctx, http.MethodPost, "/v2/apps", `{"id": "/shop/web", "cmd": "true", "instances": 0}`))
	daemonTime := func() (sum time.Duration) {
		for _, d := range daemons {
			sum += cpuTime(d.pid())
		}
		return sum
	}

	page := must(chromium.Open(e.folder("chromium"), os.Stderr))
	defer page.Close()
	check(page.Call("Network.enable", nil, nil))
	check(page.Call("Network.setCacheDisabled", map[string]any{"cacheDisabled": true}, nil))
	var measured []report.Measurement
	for _, shown := range [][2]string{{"an app", "apps/shop/web"}, {"a project", "group/shop"}} {
		var times, browser, servers report.Sample
		for i := range e.times(opened) + 1 {
			check(page.Call("Page.navigate", map[string]any{"url": "about:blank"}, nil))
			browserBefore, serversBefore := browserTime(page), daemonTime()
			check(page.Call("Page.navigate", map[string]any{"url": "http://" + master.address + "/#/" + shown[1] + "?period=week"}, nil))
			drawn := timeOfCharts(page)
			if i > 0 {
				times, browser = append(times, drawn), append(browser, 1000*(browserTime(page)-browserBefore))
				servers = append(servers, float64((daemonTime() - serversBefore).Milliseconds()))
			}
		}
		result := report.Median("a week of "+shown[0]+" on 25 hosts", "ms", times)
		result.Note += fmt.Sprintf("; CPU time: browser %.0f ms, master and all agents %.0f ms", browser.Median(), servers.Median())
		measured = append(measured, result.Within(1000))
	}
	return measured
}

// timeOfCharts waits for the charts of the page that is being opened, and returns the milliseconds that they took.
func timeOfCharts(page *chromium.Page) float64 {
	var drawn struct {
		Result struct {
			Value struct {
				Millis  float64
				Failure string
			}
		}
	}
	check(page.Call("Runtime.evaluate", map[string]any{"expression": awaitCharts, "awaitPromise": true, "returnByValue": true}, &drawn))
	if drawn.Result.Value.Millis == 0 {
		check(fmt.Errorf("the history is missing or incomplete at %s", drawn.Result.Value.Failure))
	}
	return drawn.Result.Value.Millis
}
