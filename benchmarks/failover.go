package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cluster/loopback"
	"github.com/troupe-project/troupe/cluster/zookeeper/zkserver"
	"github.com/troupe-project/troupe/cmd/loadgen"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

const (
	electors = 3  // masters, and ZooKeeper servers
	kills    = 10 // of the leading master
)

// measureFailover kills the leading master of a cluster with running tasks repeatedly.
func measureFailover(ctx context.Context, e *environment) []report.Measurement {
	first := must(loopback.FreePorts(electors))
	var addresses []string
	for i := range electors {
		addresses = append(addresses, fmt.Sprintf("127.0.0.1:%d", first+i))
	}
	list := strings.Join(addresses, ",")
	measured := e.measureKills(ctx, "built-in quorum", 0.5, first, list, "--masters="+list)

	if missing := zkserver.Missing(); missing != "" {
		check(fmt.Errorf("install %s", missing))
	}
	zk := must(zkserver.Start(ctx, zkserver.Options{Dir: e.folder("zookeeper"), Servers: electors}))
	defer zk.Stop()
	url := zk.URL("/mesos")
	first = must(loopback.FreePorts(electors))
	return append(measured, e.measureKills(ctx, "ZooKeeper", 1, first, url, "--zk="+url, "--quorum=2", "--zk_session_timeout=2secs")...)
}

// measureKills starts masters at consecutive ports. Agents and frameworks find the leader with url.
func (e *environment) measureKills(ctx context.Context, election string, goal float64, port int, url string, flags ...string) []report.Measurement {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	masters := map[string]*daemon{}
	for i := range electors {
		line := append([]string{e.troupe, "master", "--hostname=127.0.0.1", "--work_dir=" + e.folder("master")}, flags...)
		master := must(startDaemonAt(ctx, port+i, e.dir, line))
		defer master.stop()
		masters[master.address] = master
	}
	fleet := loadgen.Fleet{Master: url, Agents: taskAgents, Running: 10, Frameworks: 100}
	raiseFileLimit(uint64(4*fleet.Agents + otherFiles))
	leader := awaitLeader(ctx, masters)
	agents := playFleet.start(ctx, fleet)
	defer agents.stop()
	check(agents.hear(new(time.Duration)))
	o := observer{offered: make(chan time.Time, 1000)}
	go loadgen.Framework{Name: "observer", Master: url}.Run(ctx, &o)
	o.await(ctx, time.Time{})

	var offered, complete report.Sample
	for range e.times(kills) {
		began := time.Now()
		leader.kill()
		killed := leader
		offered = append(offered, o.await(ctx, began).Sub(began).Seconds())
		delete(masters, killed.address)
		leader = awaitLeader(ctx, masters)
		check(leader.awaitGauge(ctx, "master/slaves_active", float64(fleet.Agents)))
		complete = append(complete, time.Since(began).Seconds())
		check(killed.restart(ctx))
		masters[killed.address] = killed
		awaitLeader(ctx, masters)
	}
	return []report.Measurement{
		report.Median(election, "s", offered).Within(goal),
		report.Measurement{Name: "the slowest", Unit: "s", Value: slices.Max(offered)}.Within(2 * goal),
		report.Median(fmt.Sprintf("until all %d agents with %d tasks are registered again", fleet.Agents, fleet.Agents*fleet.Running), "s", complete),
	}
}

// awaitLeader waits until all masters redirect to the same one.
func awaitLeader(ctx context.Context, masters map[string]*daemon) (leader *daemon) {
	client := http.Client{Timeout: time.Second, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	check(eventually(ctx, 5*time.Millisecond, "a leading master", func() error {
		leader = nil
		for address := range masters {
			response, err := client.Get("http://" + address + "/master/redirect")
			if err != nil {
				return err
			}
			response.Body.Close()
			named := masters[strings.TrimPrefix(response.Header.Get("Location"), "//")]
			if named == nil || leader != nil && leader != named {
				return errors.New("masters don't agree on a leader")
			}
			leader = named
		}
		return nil
	}))
	return leader
}

// observer is a framework that reports the time of the first offer after each subscription.
type observer struct {
	offered    chan time.Time
	subscribed bool
}

// Subscribed implements framework.Subscribing.
func (o *observer) Subscribed(*framework.Session, *schedulerv1.Event_Subscribed) { o.subscribed = true }

// Offers implements framework.Scheduler.
func (o *observer) Offers(s *framework.Session, offers []*mesos.Offer) {
	if o.subscribed {
		o.subscribed = false
		o.offered <- time.Now()
	}
	s.DeclineFor(time.Hour, offers...)
}

// Update implements framework.Scheduler.
func (*observer) Update(*framework.Session, *mesos.TaskStatus) {}

// await returns the time of the first offer after a moment.
func (o *observer) await(ctx context.Context, after time.Time) time.Time {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		select {
		case at := <-o.offered:
			if at.After(after) {
				return at
			}
		case <-ctx.Done():
			check(fmt.Errorf("wait for an offer: %w", ctx.Err()))
		}
	}
}

// measureReregister restarts a master. All agents then connect at once and report their tasks.
func measureReregister(ctx context.Context, e *environment) []report.Measurement {
	fleet := loadgen.Fleet{Agents: e.agents, Running: e.tasks / e.agents, Frameworks: 100}
	c := e.simulate(ctx, fleet)
	defer c.stop()
	before := cpuTime(c.agents.pid())
	c.master.kill()
	check(c.master.restart(ctx))
	took := timed(func() { check(c.master.awaitGauge(ctx, "master/slaves_active", float64(fleet.Agents))) })
	m := report.Measurement{
		Name: fmt.Sprintf("%d agents with %d tasks return to a restarted master", fleet.Agents, fleet.Agents*fleet.Running), Unit: "s", Value: took.Seconds(),
		Note: fmt.Sprintf("CPU time: master %.1f s, agents %.1f s", cpuTime(c.master.pid()).Seconds(), (cpuTime(c.agents.pid()) - before).Round(time.Millisecond).Seconds()),
	}
	return []report.Measurement{m.Within(10)}
}
