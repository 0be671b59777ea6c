package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cluster/loopback"
	"github.com/troupe-project/troupe/cmd/loadgen"
)

const (
	historyServices    = 30
	historyDeployments = 500
	historyFileSize    = 29 << 10
	// masterMemoryGoal is in MB.
	masterMemoryGoal = 150
	rootStateDir     = "/var/lib/troupe/marathon"
)

// measureHistory deploys a Compose project repeatedly, and shows whether the earlier deployments make the last one more expensive.
func measureHistory(ctx context.Context, e *environment) []report.Measurement {
	port := must(loopback.FreePorts(1))
	master := must(startDaemonAt(ctx, port, e.dir, []string{
		e.troupe, "master", "--hostname=127.0.0.1", "--work_dir=" + e.folder("master"), fmt.Sprint("--masters=127.0.0.1:", port),
		"--allocation_interval=20ms", "--network_range=10.108.0.0/14",
	}))
	defer master.stop()
	awaitLeader(ctx, map[string]*daemon{master.address: master})
	agents, _ := join(ctx, master, loadgen.Fleet{Agents: 3, Complete: true, TaskDuration: new(time.Hour)})
	defer agents.stop()
	// The masters store the state if Marathon has a list of them, and its default work directory is empty.
	if _, err := os.Stat(rootStateDir); err == nil && os.Getuid() == 0 {
		check(errors.New("this host has Marathon's state in " + rootStateDir + "; run the benchmark as another user"))
	}
	m := marathon{e.startWith(ctx, []string{"HOME=" + e.folder("home")},
		[]string{"marathon", "--conf_dir=", "--master=" + master.address + "," + master.address})}
	defer m.stop()
	m.awaitInstances(ctx, 0)

	file := writeSharingProject(e.folder("project"))
	deploy := func(n, instances int) (kilobytes float64, took time.Duration) {
		const logged = "quorum/bytes_logged"
		before := must(master.gauge(logged))
		apply := exec.CommandContext(ctx, e.troupe, "apply", "--instances=file", "--master="+master.address, "--marathon="+m.address, file)
		apply.Env = append(os.Environ(), fmt.Sprintf("BUILD=%03d", n), fmt.Sprint("SCALE=", instances))
		took = timed(func() { run(apply) })
		return (must(master.gauge(logged)) - before) / 1024, took
	}
	deploy(1, 1)
	secondSize, secondTime := deploy(2, 1)
	last := max(e.times(historyDeployments), 4)
	for n := 3; n < last-1; n++ {
		deploy(n, 0) // This leaves the same history, without the wait for health checks.
	}
	deploy(last-1, 1)
	lastSize, lastTime := deploy(last, 1)
	check(pause(ctx, idle))
	name := fmt.Sprint("deployment ", last)
	return []report.Measurement{
		{Name: name + ", written to the log", Unit: "KB", Value: lastSize, Baseline: "deployment 2", BaselineValue: secondSize, GoalRatio: 1.2},
		report.Measurement{Name: name + ", time", Unit: "s", Value: lastTime.Seconds()}.Over("deployment 2", secondTime.Seconds()),
		report.Measurement{Name: "idle master afterwards, RSS", Unit: "MB", Value: rss(master.pid())}.Within(masterMemoryGoal),
		{Name: "idle Marathon afterwards, RSS", Unit: "MB", Value: rss(m.pid())},
	}
}

// writeSharingProject returns a Compose file whose services share a configuration file, and change with the variable BUILD.
func writeSharingProject(folder string) string {
	const service = `{image: busybox, environment: {BUILD: "${BUILD}"}, healthcheck: {test: "true", interval: 1s}, ` +
		`scale: "${SCALE}", volumes: ["./site.conf:/etc/site.conf:ro"]}`
	project := []byte("name: shop\nservices:\n")
	for n := range historyServices {
		project = fmt.Appendf(project, "  s%d: %s\n", n, service)
	}
	const line = "location / { proxy_pass http://backend; }\n"
	check(os.WriteFile(filepath.Join(folder, "site.conf"), []byte(strings.Repeat(line, historyFileSize/len(line))), 0o644))
	file := filepath.Join(folder, "compose.yaml")
	check(os.WriteFile(file, project, 0o600))
	return file
}
