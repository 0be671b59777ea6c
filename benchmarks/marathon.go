package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cluster/zookeeper/zkserver"
	"github.com/troupe-project/troupe/cmd/loadgen"
)

const (
	instancesPerApp = 10
	appsPerGroup    = 100
	subscribers     = 1000
	repetitions     = 20
)

// marathon is an instance of Marathon.
type marathon struct{ *daemon }

func (e *environment) startMarathon(ctx context.Context, master *daemon, store string) marathon {
	return marathon{e.start(ctx, "marathon", "--conf_dir=", "--master="+master.address, store)}
}

func measureMarathon(ctx context.Context, e *environment) []report.Measurement {
	raiseFileLimit(2*subscribers + otherFiles)
	many := e.measureManyApps(ctx)
	master, _, stop := e.startCluster(ctx)
	defer stop()
	return append(many, e.measureOneApp(ctx, master), e.measureMarathonFailover(ctx, master))
}

func (e *environment) measureManyApps(ctx context.Context) []report.Measurement {
	c := e.simulate(ctx, loadgen.Fleet{Agents: taskAgents, Lasting: true}, "--allocation_interval=20ms")
	defer c.stop()
	m := e.startMarathon(ctx, c.master, "--work_dir="+e.folder("marathon"))
	defer m.stop()
	apps := e.tasks / instancesPerApp
	began := time.Now()
	must(m.request(ctx, http.MethodPut, "/v2/groups", groupsOf(apps)))
	m.awaitInstances(ctx, apps*instancesPerApp)
	launched := report.Measurement{
		Name: fmt.Sprintf("%d apps until all instances run", apps), Unit: "instances/s", Rate: true,
		Value: float64(apps*instancesPerApp) / time.Since(began).Seconds(),
	}
	check(pause(ctx, idle))
	memory := report.Measurement{Name: "Marathon's RSS", Unit: "MB", Value: rss(m.pid())}
	var lists []time.Duration
	for range repetitions {
		lists = append(lists, timed(func() { must(m.request(ctx, http.MethodGet, "/v2/apps", "")) }))
	}
	return []report.Measurement{
		launched.Within(10_000), memory.Within(200),
		report.Median("`/v2/apps`", "ms", report.Milliseconds(lists)).Within(100),
		m.measureEvents(ctx),
	}
}

// measureEvents measures the time until the last subscriber receives an event.
func (m marathon) measureEvents(ctx context.Context) report.Measurement {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	streams := make([]*bufio.Reader, subscribers)
	for i := range streams {
		streams[i] = m.events(ctx, "api_post_event")
	}
	var times []time.Duration
	for i := range repetitions {
		times = append(times, timed(func() {
			must(m.request(ctx, http.MethodPost, "/v2/apps", fmt.Sprintf(`{"id": "/event-%d", "cmd": "true", "instances": 0, "portDefinitions": []}`, i)))
			var received sync.WaitGroup
			for _, stream := range streams {
				received.Go(func() { awaitEvent(stream) })
			}
			received.Wait()
		}))
	}
	return report.Median(fmt.Sprintf("an event for %d subscribers", subscribers), "ms", report.Milliseconds(times)).Within(50)
}

func (e *environment) measureOneApp(ctx context.Context, master *daemon) report.Measurement {
	m := e.startMarathon(ctx, master, "--work_dir="+e.folder("marathon"))
	defer m.stop()
	var times []time.Duration
	for i := range repetitions {
		times = append(times, m.deploy(ctx, fmt.Sprintf(`{"id": "/one-%d", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32,
			"healthChecks": [{"protocol": "COMMAND", "command": {"value": "true"}, "delaySeconds": 0, "intervalSeconds": 1, "timeoutSeconds": 1}]}`, i)))
	}
	return report.Median("one app until it is healthy", "ms", report.Milliseconds(times)).Within(150)
}

// measureMarathonFailover kills the leading one of two instances. The other one receives an app immediately.
func (e *environment) measureMarathonFailover(ctx context.Context, master *daemon) report.Measurement {
	if missing := zkserver.Missing(); missing != "" {
		check(fmt.Errorf("install %s", missing))
	}
	zk := must(zkserver.Start(ctx, zkserver.Options{Dir: e.folder("zookeeper"), Servers: 1}))
	defer zk.Stop()
	leader, standby := e.startMarathon(ctx, master, "--zk="+zk.URL("/marathon")), e.startMarathon(ctx, master, "--zk="+zk.URL("/marathon"))
	defer leader.stop()
	defer standby.stop()
	var times []time.Duration
	for i := range 5 {
		var named struct{ Leader string }
		check(json.Unmarshal(must(standby.request(ctx, http.MethodGet, "/v2/leader", "")), &named))
		if named.Leader == standby.address {
			leader, standby = standby, leader
		}
		leader.deploy(ctx, fmt.Sprintf(`{"id": "/before-%d", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32}`, i))
		began := time.Now()
		leader.kill()
		app := fmt.Sprintf("/v2/apps/after-%d", i)
		check(eventually(ctx, time.Millisecond, "a running app", func() error {
			response, err := standby.request(ctx, http.MethodGet, app, "")
			if err != nil {
				_, err = standby.request(ctx, http.MethodPut, app+"?force=true", `{"cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32}`)
			}
			if err == nil && !bytes.Contains(response, []byte(`"tasksRunning":1`)) {
				err = fmt.Errorf("not running: %s", response)
			}
			return err
		}))
		times = append(times, time.Since(began))
		check(leader.restart(ctx))
	}
	return report.Median("failover until an app runs", "ms", report.Milliseconds(times)).Within(2000)
}

func (m marathon) request(ctx context.Context, method, path, body string) ([]byte, error) {
	var response bytes.Buffer
	_, err := send(ctx, http.DefaultClient, method, "http://"+m.address+path, body, &response)
	return response.Bytes(), err
}

func (m marathon) awaitInstances(ctx context.Context, expected int) {
	check(eventually(ctx, 100*time.Millisecond, "all instances", func() error {
		response, err := m.request(ctx, http.MethodGet, "/metrics", "")
		if err != nil {
			return err
		}
		var metrics struct {
			Gauges map[string]struct{ Value int }
		}
		err = json.Unmarshal(response, &metrics)
		if running := metrics.Gauges["marathon.instances.running.gauge"].Value; err == nil && running != expected {
			err = fmt.Errorf("%d of %d are running", running, expected)
		}
		return err
	}))
}

// deploy creates an app and returns how long its deployment takes.
func (m marathon) deploy(ctx context.Context, app string) time.Duration {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	events := m.events(ctx, "deployment_success")
	return timed(func() {
		must(m.request(ctx, http.MethodPost, "/v2/apps", app))
		check(awaitEvent(events))
	})
}

// events subscribes to events of one type until ctx ends.
func (m marathon) events(ctx context.Context, kind string) *bufio.Reader {
	request := must(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.address+"/v2/events?event_type="+kind, nil))
	request.Header.Set("Accept", "text/event-stream")
	return bufio.NewReader(must(accepted(http.DefaultClient.Do(request))).Body)
}

func awaitEvent(events *bufio.Reader) error {
	for {
		line, err := events.ReadBytes('\n')
		if err != nil || bytes.HasPrefix(line, []byte("data: ")) {
			return err
		}
	}
}

// groupsOf returns a request with many apps, in groups.
func groupsOf(apps int) string {
	var groups []string
	for i := 0; i < apps; i += appsPerGroup {
		var members []string
		for j := i; j < min(i+appsPerGroup, apps); j++ {
			members = append(members, fmt.Sprintf(`{"id": "app-%d", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, "instances": %d}`, j, instancesPerApp))
		}
		groups = append(groups, fmt.Sprintf(`{"id": "group-%d", "apps": [%s]}`, i, strings.Join(members, ", ")))
	}
	return fmt.Sprintf(`{"id": "/", "groups": [%s]}`, strings.Join(groups, ", "))
}
