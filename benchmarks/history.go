package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/troupe-project/troupe/benchmarks/report"
	"github.com/troupe-project/troupe/cluster/loopback"
	"github.com/troupe-project/troupe/cmd/pretend"
)

const (
	historyServices    = 30
	historyDeployments = 500
	historyFileSize    = 29 << 10
	// masterMemoryGoal is in MB.
	masterMemoryGoal = 150
)

// measureHistory deploys a Compose project repeatedly, and shows whether the earlier deployments make the last one more expensive.
func measureHistory(ctx context.Context, e *environment) []report.Measurement {
	first, masters, addresses := must(loopback.FreePorts(electors)), map[string]*daemon{}, []string(nil)
	for i := range electors {
		addresses = append(addresses, fmt.Sprintf("127.0.0.1:%d", first+i))
	}
	list := strings.Join(addresses, ",")
	for i, address := range addresses {
		line := []string{e.troupe, "master", "--hostname=127.0.0.1", "--work_dir=" + e.folder("master"), "--masters=" + list, "--allocation_interval=20ms"}
		masters[address] = must(startDaemonAt(ctx, first+i, e.dir, line))
		defer masters[address].stop()
	}
	leader := awaitLeader(ctx, masters)
	agents, _ := join(ctx, leader, pretend.Fleet{Agents: electors, Lasting: true})
	defer agents.stop()
	m := marathon{e.start(ctx, "marathon", "--conf_dir=", "--master="+list, "--work_dir="+e.folder("marathon"))}
	defer m.stop()
	m.awaitInstances(ctx, 0)

	file := writeSharingProject(e.folder("project"))
	deploy := func(n int) (kilobytes float64, took time.Duration) {
		const logged = "quorum/bytes_logged"
		before := must(leader.gauge(logged))
		apply := exec.CommandContext(ctx, e.troupe, "apply", "--master="+list, "--marathon="+m.address, file)
		apply.Env = append(os.Environ(), fmt.Sprintf("BUILD=%03d", n))
		took = timed(func() { run(apply) })
		return (must(leader.gauge(logged)) - before) / 1024, took
	}
	deploy(1)
	secondSize, secondTime := deploy(2)
	last := e.times(historyDeployments)
	for n := 3; n < last; n++ {
		deploy(n)
	}
	lastSize, lastTime := deploy(last)
	check(pause(ctx, idle))
	largest := 0.0
	for _, master := range masters {
		largest = max(largest, rss(master.pid()))
	}
	name := fmt.Sprint("deployment ", last)
	return []report.Measurement{
		{Name: name + ", written to the log", Unit: "KB", Value: lastSize, Baseline: "deployment 2", BaselineValue: secondSize, GoalRatio: 1.2},
		report.Measurement{Name: name + ", time", Unit: "s", Value: lastTime.Seconds()}.Over("deployment 2", secondTime.Seconds()),
		report.Measurement{Name: "the largest idle master afterwards, RSS", Unit: "MB", Value: largest}.Within(masterMemoryGoal),
		{Name: "idle Marathon afterwards, RSS", Unit: "MB", Value: rss(m.pid())},
	}
}

// writeSharingProject returns a Compose file whose services share a configuration file, and change with the variable BUILD.
func writeSharingProject(folder string) string {
	project := []byte("name: shop\nservices:\n")
	for n := range historyServices {
		project = fmt.Appendf(project, `  s%d: {image: busybox, environment: {BUILD: "${BUILD}"}, volumes: ["./site.conf:/etc/site.conf:ro"]}`+"\n", n)
	}
	const line = "location / { proxy_pass http://backend; }\n"
	check(os.WriteFile(filepath.Join(folder, "site.conf"), []byte(strings.Repeat(line, historyFileSize/len(line))), 0o644))
	file := filepath.Join(folder, "compose.yaml")
	check(os.WriteFile(file, project, 0o600))
	return file
}
