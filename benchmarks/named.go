package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/actors/sdk/named/postgres/postgrestest"
	"github.com/troupe-project/troupe/benchmarks/internal/report"
)

const (
	namedNodes, namedActors = 3, 10_000
	// The numbers of clients, each with one request at a time. PostgreSQL accepts 100 connections by default.
	statelessClients, durableClients = 256, 64
)

// askLoad is a request to a client process. It asks random names for a duration, or each name once if that is zero.
type askLoad struct {
	Kind           string
	Names, Clients int
	Duration       time.Duration
}

// A nameSystem is a client process and the processes that have the actors.
type nameSystem struct {
	client *companion
	nodes  []int
}

func (s nameSystem) run(l askLoad) (rate, cpu float64) {
	used := func() (sum time.Duration) {
		for _, pid := range append([]int{s.client.pid()}, s.nodes...) {
			sum += cpuTime(pid)
		}
		return sum
	}
	before := used()
	var result loadResult
	check(s.client.say(l))
	check(s.client.hear(&result))
	return float64(result.Messages) / result.Took.Seconds(), float64((used() - before).Microseconds()) / float64(result.Messages)
}

func (s nameSystem) residentBytes() (sum float64) {
	for _, pid := range s.nodes {
		sum += float64(must(memory(pid)).Rss)
	}
	return sum
}

func measureNamed(ctx context.Context, e *environment) []report.Measurement {
	check(os.Chmod(e.dir, 0o755))
	database, stopDatabase, err := postgrestest.Start(e.dir)
	check(err)
	defer stopDatabase()
	master := e.startMaster(ctx)
	defer master.stop()
	for range namedNodes {
		defer e.start(ctx, "agent", "--master="+master.address, "--work_dir="+e.folder("agent"), "--resources=cpus:4;mem:8192").leave()
	}
	troupe := nameSystem{client: namedClient.start(ctx, namedSettings{master.address, database})}
	defer troupe.client.stop()
	check(troupe.client.hear(&troupe.nodes))
	peer, stopPeer := startGrains(ctx)

	duration := 2 * time.Second
	var rates, cpu [2]report.Sample
	for run := range e.times(4) + 1 {
		for i, system := range []nameSystem{troupe, peer} {
			l := askLoad{"stateless", namedActors, statelessClients, duration}
			if run == 0 { // It activates the actors.
				l.Duration = 0
				system.run(l)
				continue
			}
			rate, used := system.run(l)
			rates[i], cpu[i] = append(rates[i], rate), append(cpu[i], used)
		}
	}
	stopPeer()
	const peerName = "`cluster`"
	requests := report.Best("requests without state", "requests/s", rates[0]).Over(peerName, rates[1].Percentile(100))

	troupe.run(askLoad{"durable", namedActors, durableClients, 0})
	var changes, updates report.Sample
	for range e.times(4) {
		rate, _ := troupe.run(askLoad{"durable", namedActors, durableClients, duration})
		changes, updates = append(changes, rate), append(updates, e.pgbench(ctx, database, duration))
	}
	confirmed := report.Best("confirmed changes with PostgreSQL", "changes/s", changes).Over("`pgbench`", updates.Percentile(100))
	requests.GoalRatio, confirmed.GoalRatio = 2, 2

	idle, before := 10*e.tasks, troupe.residentBytes()
	troupe.run(askLoad{"stateless", namedActors + idle, statelessClients, 0})
	size := (troupe.residentBytes() - before) / float64(idle)
	return []report.Measurement{
		requests, report.Median("CPU time per request", "µs", cpu[0]).Over(peerName, cpu[1].Median()), confirmed,
		report.Median(fmt.Sprintf("RSS for each of %d idle actors", idle), "bytes", report.Sample{size}).Within(1024),
	}
}

// pgbench returns the transactions per second, each with one UPDATE of a random row.
func (e *environment) pgbench(ctx context.Context, database string, duration time.Duration) float64 {
	command := func(program string, args ...string) *exec.Cmd {
		return exec.CommandContext(ctx, filepath.Join(postgrestest.Programs(), program), append(args, database)...)
	}
	run(command("psql", fmt.Sprintf(`--command=drop table if exists counters; create table counters (id int primary key, n bigint);
		insert into counters select generate_series(1, %d), 0`, namedActors)))
	script := filepath.Join(e.dir, "update.sql")
	check(os.WriteFile(script, fmt.Appendf(nil, "\\set id random(1, %d)\nupdate counters set n = n + 1 where id = :id;\n", namedActors), 0o644))
	output, err := command("pgbench", "--no-vacuum", "--protocol=prepared", "--jobs=2", "--file="+script,
		fmt.Sprint("--client=", durableClients), fmt.Sprint("--time=", int(duration.Seconds()))).CombinedOutput()
	found := regexp.MustCompile(`tps = ([0-9.]+)`).FindSubmatch(output)
	if err != nil || found == nil {
		check(fmt.Errorf("pgbench: %v\n%s", err, output))
	}
	return must(strconv.ParseFloat(string(found[1]), 64))
}

// serveAskLoads runs each load on the standard input, until that input ends.
func serveAskLoads(ask func(kind, name string)) {
	for requests := json.NewDecoder(os.Stdin); requests.More(); {
		var l askLoad
		check(requests.Decode(&l))
		var count atomic.Int64
		var clients sync.WaitGroup
		began := time.Now()
		for client := range l.Clients {
			clients.Go(func() {
				for next := client; l.Duration == 0 && next < l.Names; next += l.Clients {
					ask(l.Kind, strconv.Itoa(next))
					count.Add(1)
				}
				for time.Since(began) < l.Duration {
					ask(l.Kind, strconv.Itoa(rand.N(l.Names)))
					count.Add(1)
				}
			})
		}
		clients.Wait()
		tell(loadResult{int(count.Load()), time.Since(began)})
	}
}
