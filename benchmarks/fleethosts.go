package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/package/machine"
)

const (
	// fleetMasters is the number of hosts with a master. They are the first ones.
	fleetMasters = 3
	// masterWeight is the CPU weight of a master's host, relative to another host. It stands for a server of its own.
	masterWeight = 100
	// concurrentHosts is the number of hosts that boot and join at a time.
	concurrentHosts = 6
	// cpuHierarchy exists with cgroups version 1.
	cpuHierarchy = "/sys/fs/cgroup/cpu"
)

// installScript installs the package's services. All hosts map the same binary, which saves gigabytes. Nothing listens at the addresses
// of the registry and the certificate authority.
const installScript = `touch /usr/bin/troupe; mount --bind /mnt/troupe /usr/bin/troupe
cp /mnt/troupe-*.service /usr/lib/systemd/system; cp -r /mnt/defaults /usr/share/troupe
mkdir /etc/troupe /etc/mesos-dns /var/lib/mesos /var/log/mesos
sh <(sed '/^systemctl try-restart/,$d' /mnt/postinstall)
echo 'docker_registry: http://10.0.0.254:5000' > /etc/troupe/agent.yaml
echo 'acme_directory: https://10.0.0.254:14000/dir' > /etc/troupe/marathon.yaml
`

// fleet is a cluster of Debian machines on a switch of their own.
type fleet struct {
	*environment
	label   string
	network *machine.Network
	shared  string // the folder that is /mnt on all hosts
	cgroup  string
	hosts   []*fleetHost
	// toMasters and credential exist after the first hosts have joined.
	toMasters  *http.Client
	credential string
	// version is that of the last image, and cacheVersion that of the last deployment.
	version, cacheVersion int
	// projects are the names of the deployed projects, and replicas is the number of web servers of each.
	projects []string
	replicas int

	step      fleetStep
	elections int // until the previous step
	results   fleetResults
}

type fleetHost struct {
	*machine.Machine
	name, address string
}

// path returns the path of a file of the host on this machine.
func (h *fleetHost) path(file string) string { return fmt.Sprintf("/proc/%d/root%s", h.PID(), file) }

func (h *fleetHost) read(file string) string { return string(must(os.ReadFile(h.path(file)))) }

// run returns the output of a script. If ctx ends first, the script ends with the host.
func (h *fleetHost) run(ctx context.Context, script string) string {
	var output string
	done := make(chan error, 1)
	go func() { done <- catch(func() { output = h.MustRun("set -e\n" + script) }) }()
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		check(fmt.Errorf("%s: %w", h.name, err))
	}
	return output
}

func (f *fleet) prepare(bed *testbed, binary string) {
	f.shared, f.cgroup = filepath.Join(bed.dir, "shared"), "troupe-benchmark-"+filepath.Base(bed.dir)
	if err := os.CopyFS(f.shared, os.DirFS(filepath.Dir(defaultsFolder))); err != nil {
		check(fmt.Errorf("run this benchmark in the root of the repository: %w", err))
	}
	run(exec.Command("install", binary, f.shared+"/troupe"))
	bed.Cleanup(func() { removeGroups(f.cgroup) })
	f.network = machine.NewNetwork(bed, "10.0.0.254")
	f.network.Share(f.shared, "/mnt")
}

// boot starts the host with an index, and runs the command that starts its daemons.
func (f *fleet) boot(ctx context.Context, index int, command string) {
	h := &fleetHost{name: fmt.Sprint("host", index+1), address: fmt.Sprint("10.0.0.", index+1)}
	h.Machine = f.network.Boot(h.name, h.address)
	f.hosts[index] = h
	weight := 1
	if index < fleetMasters {
		weight = masterWeight
	}
	f.setWeight(h, weight)
	h.run(ctx, installScript+command+"\nsystemctl start troupe-lb")
}

// setWeight sets the share of the processors for the services that a host starts from now on.
func (f *fleet) setWeight(h *fleetHost, weight int) {
	write := func(file string, value int) {
		if err := os.WriteFile(file, []byte(strconv.Itoa(value)), 0); err != nil {
			check(fmt.Errorf("hosts require the cpu controller of cgroups: %w", err))
		}
	}
	if _, err := os.Stat(cpuHierarchy + "/cpu.shares"); err != nil {
		write(h.path("/sys/fs/cgroup/cpu.weight"), 100*weight)
		return
	}
	group := filepath.Join(cpuHierarchy, f.cgroup, h.name)
	check(os.MkdirAll(group, 0o755))
	write(filepath.Dir(group)+"/cpu.shares", 1024*concurrentHosts) // Booting hosts are still outside of this group.
	write(group+"/cpu.shares", 1024*weight)
	write(group+"/cgroup.procs", h.PID())
}

// grow joins hosts until the cluster has this many.
func (f *fleet) grow(ctx context.Context, hosts int) {
	invite := func(flags string) string {
		return f.hosts[0].run(ctx, "troupe invite "+flags+" &> invitation && grep -o 'troupe join .*' invitation || { cat invitation; false; }")
	}
	next := len(f.hosts)
	f.hosts = append(f.hosts, make([]*fleetHost, hosts-next)...)
	if next == 0 {
		f.boot(ctx, 0, "systemctl enable --now troupe-{master,agent,marathon,chronos}")
		f.log("enter the first host with: nsenter --all --target=%d", f.hosts[0].PID())
		f.hosts[0].run(ctx, "timeout 60 sh -c 'until troupe app list; do sleep 0.5; done'")
		command := invite("--master")
		for next = 1; next < fleetMasters; next++ {
			f.boot(ctx, next, command)
		}
		f.connect()
		f.elections = f.countElections()
	}
	command := invite("")
	concurrently(ctx, hosts-next, func(ctx context.Context, i int) { f.boot(ctx, next+i, command) })
}

// concurrently calls do for the numbers below n, a few at a time, until one call fails.
func concurrently(ctx context.Context, n int, do func(context.Context, int)) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentHosts)
	for i := range n {
		group.Go(func() error {
			return catch(func() {
				check(context.Cause(ctx))
				do(ctx, i)
			})
		})
	}
	check(group.Wait())
}

func (f *fleet) connect() {
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM([]byte(f.hosts[0].read("/etc/troupe/ssl/ca.crt")))
	f.toMasters = &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DialContext: f.network.Dial, TLSClientConfig: &tls.Config{RootCAs: authorities}}}
	f.credential = strings.Join(strings.Fields(f.hosts[0].read("/etc/troupe/credential")), ":")
}

// get reads a resource of the master on a host.
func (f *fleet) get(ctx context.Context, master *fleetHost, path string, into any) error {
	client := rest.Client{HTTP: f.toMasters, URL: "https://" + f.credential + "@" + master.address + ":5050"}
	_, err := client.Call(ctx, http.MethodGet, path, nil, into)
	return err
}

// leader returns the host of the leading master, and its number of active agents.
func (f *fleet) leader(ctx context.Context) (leader *fleetHost, agents int, err error) {
	err = errors.New("no leading master responds")
	for _, h := range f.hosts[:fleetMasters] {
		var gauges map[string]float64
		if err = errors.Join(err, f.get(ctx, h, "/metrics/snapshot", &gauges)); gauges["master/elected"] == 1 {
			return h, int(gauges["master/slaves_active"]), nil
		}
	}
	return nil, 0, err
}

// awaitAgents waits until the leader has this many active agents.
func (f *fleet) awaitAgents(ctx context.Context, expected int) (leader *fleetHost) {
	check(eventually(ctx, fleetPollInterval, fmt.Sprint(expected, " active agents"), func() (err error) {
		var agents int
		if leader, agents, err = f.leader(ctx); err == nil && agents != expected {
			err = fmt.Errorf("%d are active", agents)
		}
		return err
	}))
	return leader
}

// countElections reads the logs, because a poll would miss a short term.
func (f *fleet) countElections() (elections int) {
	for _, h := range f.hosts[:fleetMasters] {
		elections += strings.Count(h.read("/var/log/mesos/troupe-master.log"), "elected as the leading master")
	}
	if elections == 0 {
		check(errors.New("the logs of the masters have no election"))
	}
	return elections
}

// saveLogs writes the journal of each running host to a folder. An error doesn't replace the result of the benchmark.
func (f *fleet) saveLogs(ctx context.Context, folder string) {
	if err := catch(func() {
		check(os.MkdirAll(folder, 0o755))
		concurrently(ctx, len(f.hosts), func(ctx context.Context, i int) {
			if h := f.hosts[i]; h != nil && h.IsOn() {
				check(os.WriteFile(filepath.Join(folder, h.name+".log"), []byte(h.run(ctx, "journalctl --no-pager --output=short-precise")), 0o644))
			}
		})
	}); err != nil {
		f.log("failed to save the logs: %v", err)
	}
}
