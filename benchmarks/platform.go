package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cmd/loadgen"
)

const (
	// platformGrowth is the goal for the ratio of the costs per agent in the large and the small platform.
	platformGrowth = 1.5
	platformGroups = 100
	appsPerBatch   = 50
	// A platform has a web app with instancesPerApp for every agentsPerWeb agents, and a database for every agentsPerDatabase.
	agentsPerWeb, agentsPerDatabase = 5, 10
	// updateInterval is the time between the updates of two web apps in a rollout.
	updateInterval = time.Second
)

// platform is a master and Marathon with the defaults of their services, and simulated agents that run confined apps.
type platform struct {
	agents   int
	master   *daemon
	marathon marathon
}

// cost is what the leader uses for an agent in a second.
type cost struct{ microseconds, bytes float64 }

// measurePlatform checks that no cost of the leader grows with the square of the cluster.
func measurePlatform(ctx context.Context, e *environment) (measured []report.Measurement) {
	smallPlatform, largePlatform := max(agentsPerDatabase, e.agents/10), max(5*agentsPerDatabase, e.agents/2)
	small, large := e.runPlatform(ctx, smallPlatform), e.runPlatform(ctx, largePlatform)
	for i, state := range []string{"idle", "rollout"} {
		add := func(name, unit string, small, large float64) {
			name = fmt.Sprintf("%s: the leader's %s per agent, with %d agents", state, name, largePlatform)
			m := report.Measurement{Name: name, Unit: unit, Value: large, GoalRatio: platformGrowth}
			measured = append(measured, m.Over(fmt.Sprintf("%d agents", smallPlatform), small))
		}
		add("CPU time", "µs/s", small[i].microseconds, large[i].microseconds)
		add("bytes", "B/s", small[i].bytes, large[i].bytes)
	}
	return measured
}

// runPlatform returns the costs while the platform is idle, and during a rollout.
func (e *environment) runPlatform(ctx context.Context, agents int) [2]cost {
	hosts := loadgen.Fleet{Agents: agents, Complete: true, Credential: &access.Credential{Principal: servicePrincipal, Secret: serviceSecret}}
	raiseFileLimit(uint64(hosts.Files() + 4*otherFiles))
	root := e.folder("platform")
	credential := writeCredentials(root)
	p := &platform{agents: agents, master: e.start(ctx, "master", "--config="+writeDefaults(e.troupe, "master", root))}
	defer p.master.stop()
	check(p.master.awaitGauge(ctx, "master/elected", 1))
	fleet, _ := join(ctx, p.master, hosts)
	defer fleet.stop()
	client := []string{"--master=" + p.master.address, "--credential=" + credential}
	p.marathon = marathon{e.startWith(ctx, []string{marathonCredential},
		append([]string{"marathon", "--config=" + writeDefaults(e.troupe, "marathon", root), "--work_dir=" + root + "/marathon"}, client...))}
	defer p.marathon.stop()
	p.marathon.address = servicePrincipal + ":" + serviceSecret + "@" + p.marathon.address

	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body) }))
	defer receiver.Close()
	run(exec.CommandContext(ctx, e.troupe, append([]string{"alert", "add", "team", "--webhook=" + receiver.URL, "--events=deployments"}, client...)...))
	for group := range platformGroups {
		url := fmt.Sprintf("http://%s:%s@%s/secrets/team-%d/password", servicePrincipal, serviceSecret, p.master.address, group)
		must(send(ctx, http.DefaultClient, http.MethodPut, url, "password", io.Discard))
	}
	p.deploy(ctx)
	check(pause(ctx, idle))

	during := e.lasting(20 * time.Second) // a multiple of the leader's intervals
	return [2]cost{
		p.measure(func() { check(pause(ctx, during)) }),
		p.measure(func() { p.rollOut(ctx, during) }),
	}
}

// deploy starts all apps in batches. Each agent receives all hosts with its first task, and one machine can't simulate that for all at once.
func (p *platform) deploy(ctx context.Context) {
	var apps []string
	for i := range p.agents / agentsPerWeb {
		apps = append(apps, platformApp("web", i, instancesPerApp, 1, ""))
	}
	for i := range p.agents / agentsPerDatabase {
		apps = append(apps, platformApp("db", i, 1, 1, fmt.Sprintf(`{"containerPath": "/data", "persistent": {"name": "data-%d", "size": 1024}}`, i)))
	}
	for batch := range slices.Chunk(apps, appsPerBatch) {
		must(p.marathon.request(ctx, http.MethodPut, "/v2/apps", "["+strings.Join(batch, ",")+"]"))
		p.awaitDeployments(ctx)
	}
	p.awaitInstances(ctx)
}

// platformApp returns the definition of the i-th app of a kind. Three instances fit on an agent, so they spread over the cluster.
func platformApp(kind string, i, instances, version int, volume string) string {
	group := i % platformGroups
	return fmt.Sprintf(`{"id": "/team-%d/%s-%d", "confined": true, "cmd": "sleep infinity", "instances": %d, "cpus": 5, "mem": 1024,
		"secrets": {"password": {"source": "team-%d/password"}}, "env": {"PASSWORD": {"secret": "password"}}, "networks": [{"mode": "container/bridge"}],
		"container": {"type": "DOCKER", "docker": {"image": "registry.invalid/%s:%d"}, "portMappings": [{"containerPort": 80, "hostPort": 0}], "volumes": [%s]}}`,
		group, kind, i, instances, group, kind, version, volume)
}

// rollOut gives one web app after another a new image, and waits for the last deployment. Its pace is the same in all clusters.
func (p *platform) rollOut(ctx context.Context, during time.Duration) {
	began := time.Now()
	apps := p.agents / agentsPerWeb
	for i := range int(during / updateInterval) {
		must(p.marathon.request(ctx, http.MethodPut, "/v2/apps?force=true", "["+platformApp("web", i%apps, instancesPerApp, 2+i/apps, "")+"]"))
		check(pause(ctx, time.Until(began.Add(time.Duration(i+1)*updateInterval))))
	}
	p.awaitDeployments(ctx)
	p.awaitInstances(ctx)
}

func (p *platform) awaitDeployments(ctx context.Context) {
	check(eventually(ctx, 500*time.Millisecond, "the end of all deployments", func() error {
		response, err := p.marathon.request(ctx, http.MethodGet, "/v2/deployments", "")
		if list := strings.TrimSpace(string(response)); err == nil && list != "[]" {
			err = fmt.Errorf("%.500s; log: %s", list, p.marathon.tail())
		}
		return err
	}))
}

func (p *platform) awaitInstances(ctx context.Context) {
	p.marathon.awaitInstances(ctx, p.agents/agentsPerWeb*instancesPerApp+p.agents/agentsPerDatabase)
}

// measure returns the leader's cost during an action. Bytes are those that it reads and writes, in connections and files.
func (p *platform) measure(action func()) cost {
	transferred := func() uint64 {
		counters := must(must(procfs.NewProc(p.master.pid())).IO())
		return counters.RChar + counters.WChar
	}
	disturbances := func() float64 {
		return must(p.master.gauge("master/slave_reregistrations")) + must(p.master.gauge("master/tasks_failed"))
	}
	before := disturbances()
	cpu, bytes := cpuTime(p.master.pid()), transferred()
	agentSeconds := timed(action).Seconds() * float64(p.agents)
	measured := cost{float64((cpuTime(p.master.pid()) - cpu).Microseconds()) / agentSeconds, float64(transferred()-bytes) / agentSeconds}
	if disturbances() != before {
		check(fmt.Errorf("tasks failed or some of the %d agents lost their connections; is the machine busy? log: %s", p.agents, p.master.tail()))
	}
	return measured
}
