package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/network/router/routertest"
)

const (
	readinessAgents = 3
	readinessRounds = 6
)

// readinessApp has an instance on each agent. The benchmark serves its ports, from the namespaces of the instances.
var readinessApp = fmt.Sprintf(`{id: /shop/db, cmd: exec sleep 1000, cpus: 0.6, mem: 32, instances: %d, networks: [{mode: container, name: troupe}],
  healthChecks: [{protocol: MESOS_HTTP, port: 80, intervalSeconds: 1, delaySeconds: 0, gracePeriodSeconds: 0, maxConsecutiveFailures: 0}]}`, readinessAgents)

// measureReadiness measures the time from a successful health check until an instance gets connections from all agents. The
// status passes through its agent, the master and Marathon, and the table through the master, the agents and their routers.
func (e *environment) measureReadiness(ctx context.Context, c *routertest.Cluster) report.Measurement {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	machine, dir := c.NewNamespace(), e.folder("local")
	cluster := exec.Command(e.troupe, "local", "--work_dir="+dir, fmt.Sprint("--agents=", readinessAgents), "--marathon", "--stop_tasks",
		"--resources=cpus:1;mem:256", "--isolation=posix/cpu,posix/mem,network/cni")
	check(machine.Do(cluster.Start))
	defer cluster.Wait()
	defer cluster.Process.Signal(os.Interrupt)
	file := filepath.Join(e.folder("app"), "app.yaml")
	check(os.WriteFile(file, []byte(readinessApp), 0o600))
	check(poll(ctx, 100*time.Millisecond, func() error {
		return machine.Do(exec.Command(e.troupe, "apply", "--master=127.0.0.1:5050", "--detach", file).Run)
	}))
	var instances []string // their namespaces
	check(poll(ctx, 10*time.Millisecond, func() error {
		if instances = host.Glob(dir, "agent-*/run/isolators/network/cni/*/resolv.conf"); len(instances) < readinessAgents {
			return errors.New("the instances don't start")
		}
		return nil
	}))

	// The first instance becomes healthy and unhealthy.
	var isHealthy atomic.Bool
	var healthySince atomic.Pointer[time.Time]
	for n := range instances {
		instances[n] = filepath.Join(filepath.Dir(instances[n]), "ns")
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == "/name":
				fmt.Fprint(w, "instance ", n)
			case n == 0 && !isHealthy.Load():
				w.WriteHeader(http.StatusServiceUnavailable)
			case n == 0:
				healthySince.CompareAndSwap(nil, new(time.Now()))
			}
		})}
		defer server.Close()
		check(host.RunInNetwork(instances[n], func() error {
			listener, err := net.Listen("tcp4", ":80")
			if err == nil {
				go server.Serve(listener)
			}
			return err
		}))
	}
	virtual := lookUpIn(instances[0], "db.shop.marathon.vip.mesos.")
	// awaitAll returns when the first instance gets connections from all agents, or none of many.
	awaitAll := func(isUsed bool) {
		var all errgroup.Group
		for _, instance := range instances {
			all.Go(func() error {
				return host.RunInNetwork(instance, func() error {
					return poll(ctx, time.Millisecond, func() error { return reachesFirst(virtual, isUsed) })
				})
			})
		}
		check(all.Wait())
	}
	var times []time.Duration
	for range readinessRounds {
		isHealthy.Store(false)
		awaitAll(false)
		healthySince.Store(nil)
		isHealthy.Store(true)
		check(poll(ctx, time.Millisecond, func() error {
			if healthySince.Load() == nil {
				return errors.New("no health check arrives")
			}
			return nil
		}))
		awaitAll(true)
		times = append(times, time.Since(*healthySince.Load()))
	}
	return report.Median(fmt.Sprintf("an instance is ready, until the routers of %d agents use it", readinessAgents), "ms", report.Milliseconds(times[1:])).Within(50)
}

// reachesFirst checks that one connection reaches the first instance, or that many reach only others.
func reachesFirst(address string, want bool) error {
	for range 50 {
		connection, err := net.DialTimeout("tcp4", address+":80", time.Second)
		if err != nil {
			return err
		}
		io.WriteString(connection, "GET /name HTTP/1.0\r\n\r\n")
		response, _ := io.ReadAll(connection)
		connection.Close()
		if isFirst := strings.HasSuffix(string(response), "instance 0"); isFirst != want {
			return errors.New("the routers don't follow the health checks")
		} else if isFirst {
			break
		}
	}
	return nil
}

// lookUpIn returns the address of a name in the namespace of a member.
func lookUpIn(namespace, name string) (address string) {
	check(host.RunInNetwork(namespace, func() error {
		response, err := dns.Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), "127.0.0.11:53")
		if err != nil || len(response.Answer) == 0 {
			return errors.Join(fmt.Errorf("%s has no address", name), err)
		}
		address = response.Answer[0].(*dns.A).A.String()
		return nil
	}))
	return address
}

// poll repeats try until it succeeds. When ctx ends, it returns the last error.
func poll(ctx context.Context, interval time.Duration, try func() error) error {
	for {
		if err := try(); err == nil || pause(ctx, interval) != nil {
			return err
		}
	}
}
