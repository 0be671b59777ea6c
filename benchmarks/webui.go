package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cluster/webui/chromium"
	"github.com/troupe-project/troupe/cmd/loadgen"
)

// opened is how often a page is opened after a warm-up.
const opened = 10

// awaitText is a script for the page. It returns the time from the start of the navigation until the page shows a text.
const awaitText = `new Promise((done) => {
	const look = () => document.body?.textContent.includes(%q) ? requestAnimationFrame(() => setTimeout(() => done(performance.now()))) : requestAnimationFrame(look);
	look();
})`

func measureWebUI(ctx context.Context, e *environment) []report.Measurement {
	return append(measureFirstPage(ctx, e), measureWeek(ctx, e)...)
}

// measureFirstPage opens the first page of a cluster in a browser without a cache, as a new user does.
func measureFirstPage(ctx context.Context, e *environment) []report.Measurement {
	const agents, tasks = 1000, 10
	c := e.simulate(ctx, loadgen.Fleet{Agents: agents, Running: tasks, Frameworks: 10})
	defer c.stop()
	page := must(chromium.Open(e.folder("chromium"), os.Stderr))
	defer page.Close()
	check(page.Call("Network.enable", nil, nil))
	check(page.Call("Network.setCacheDisabled", map[string]any{"cacheDisabled": true}, nil))

	var measured []report.Measurement
	for _, moment := range []struct {
		name, page, text string
		goal             float64
	}{
		{"overview with the totals of 10,000 tasks", "", "10,000 tasks running", 1000},
		{"page with all tasks", "#/tasks", "Active tasks 10,000", 0},
	} {
		var times, work report.Sample
		master := cpuTime(c.master.pid())
		for i := range e.times(opened) + 1 {
			check(page.Call("Page.navigate", map[string]any{"url": "about:blank"}, nil))
			before := browserTime(page)
			shown := showPage(page, "http://"+c.master.address+"/"+moment.page, moment.text)
			if i > 0 {
				times, work = append(times, shown), append(work, 1000*(browserTime(page)-before))
			}
		}
		m := report.Median(moment.name, "ms", times)
		m.Note += fmt.Sprintf("; CPU time: browser %.0f ms, master %.0f ms", work.Median(), float64((cpuTime(c.master.pid())-master)/time.Millisecond)/float64(len(times)+1))
		measured = append(measured, m.Within(moment.goal))
	}
	return measured
}

// showPage opens a page, and returns the milliseconds until it shows a text.
func showPage(page *chromium.Page, url, text string) float64 {
	check(page.Call("Page.navigate", map[string]any{"url": url}, nil))
	var shown struct{ Result struct{ Value float64 } }
	evaluation := map[string]any{"expression": fmt.Sprintf(awaitText, text), "awaitPromise": true, "returnByValue": true}
	check(page.Call("Runtime.evaluate", evaluation, &shown))
	return shown.Result.Value
}

// browserTime returns the CPU time of all processes of the browser, in seconds.
func browserTime(page *chromium.Page) (sum float64) {
	var running struct {
		ProcessInfo []struct {
			Type    string
			CPUTime float64
		}
	}
	check(page.Call("SystemInfo.getProcessInfo", nil, &running))
	for _, process := range running.ProcessInfo {
		sum += process.CPUTime
	}
	return sum
}
