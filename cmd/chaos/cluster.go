package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/zookeeper/zkserver"
	"github.com/troupe-project/troupe/cmd/chaos/internal/ledger"
	"github.com/troupe-project/troupe/cmd/chaos/internal/world"
)

// Size of the cluster.
const (
	ensemble   = 3
	masters    = 3
	agents     = 5
	frameworks = 3
	// tasksEach is the number of tasks that each framework keeps running. Together they use more than half of the
	// cluster's capacity.
	tasksEach = 10
)

const (
	// sessionTimeout is ZooKeeper's session timeout. It is as short as a loaded machine allows, so that faults can be
	// short.
	sessionTimeout = 3 * time.Second
	// outOfReach is the time without a pong after which an agent is unreachable.
	outOfReach = 5 * time.Second
	// startTimeout is the maximum time for the first start of the cluster.
	startTimeout = 2 * time.Minute
)

// cluster contains all hosts and processes.
type cluster struct {
	dir                         string
	network                     *world.Network
	zk                          *zkserver.Ensemble // nil if the masters have a built-in quorum
	zkHosts, masterHosts        []*world.Host
	masters, agents, frameworks []*process
	book                        *ledger.Book
	chronos                     *chronoses // nil if the frameworks are workers
	// patience is the maximum time for the cluster to recover from a fault.
	patience time.Duration
	exits    findings // processes that exited by themselves
}

// startCluster starts a cluster that stores its logs, recordings and ledgers in dir. Its frameworks are workers or
// instances of Chronos. Its masters use ZooKeeper or a built-in quorum.
func startCluster(ctx context.Context, dir, binary string, chronos, quorum bool, patience time.Duration) (*cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	var names []string
	servers := ensemble
	if quorum {
		servers = 0
	}
	for _, kind := range []struct {
		name  string
		count int
	}{{"zookeeper", servers}, {"master", masters}, {"agent", agents}, {"framework", frameworks}} {
		for i := range kind.count {
			names = append(names, fmt.Sprintf("%s-%d", kind.name, i+1))
		}
	}
	network, err := world.NewNetwork(names...)
	if err != nil {
		return nil, err
	}
	hosts := network.Hosts[servers:]
	c := &cluster{dir: dir, network: network, zkHosts: network.Hosts[:servers], masterHosts: hosts[:masters], patience: patience}
	if chronos {
		c.chronos = newChronoses(c)
	}
	if !quorum {
		if err := c.startZooKeeper(ctx); err != nil {
			return nil, err
		}
	}
	for i, host := range hosts {
		switch {
		case i < masters:
			err = c.addDaemon(&c.masters, host, c.masterLine(binary, host))
		case i < masters+agents:
			err = c.addDaemon(&c.agents, host, c.agentLine(binary, host))
		case chronos:
			err = c.add(&c.frameworks, host, c.chronosLine(binary, host), nil)
		default:
			err = c.addFramework(host)
		}
		if err != nil {
			c.stop()
			return nil, err
		}
	}
	var ledgers []string
	for i := range c.frameworks {
		if chronos {
			break
		}
		ledgers = append(ledgers, c.role(i).ledger())
	}
	c.book = ledger.NewBook(c.lives(), ledgers...)
	return c, nil
}

func (c *cluster) startZooKeeper(ctx context.Context) (err error) {
	var addresses []string
	for _, host := range c.zkHosts {
		addresses = append(addresses, host.Address)
	}
	c.zk, err = zkserver.Start(ctx, zkserver.Options{
		Dir: c.dir, Servers: ensemble, Hosts: addresses,
		Enter: func(i int) []string { return c.zkHosts[i].Enter() },
	})
	return err
}

// url returns the address at which other processes find the leading master.
func (c *cluster) url() string {
	if c.zk == nil {
		return c.masterList()
	}
	return c.zk.URL("/mesos")
}

// common returns the flags that masters and agents have in common.
func (c *cluster) common(host *world.Host) []string {
	return []string{
		"--ip=" + host.Address, "--hostname=" + host.Address,
		"--work_dir=" + filepath.Join(c.dir, host.Name), fmt.Sprintf("--zk_session_timeout=%gsecs", sessionTimeout.Seconds()),
		"--trace=" + filepath.Join(c.dir, host.Name+".trace"), "--trace_max_size=200MB",
	}
}

func (c *cluster) masterLine(binary string, host *world.Host) []string {
	agreement := []string{"--masters=" + c.url()}
	if c.zk != nil {
		agreement = []string{"--zk=" + c.url(), fmt.Sprintf("--quorum=%d", masters/2+1)}
	}
	return append(append([]string{binary, "master", "--allocation_interval=100ms", "--agent_ping_timeout=1secs", fmt.Sprintf("--max_agent_ping_timeouts=%d", outOfReach/time.Second)}, agreement...), c.common(host)...)
}

func (c *cluster) agentLine(binary string, host *world.Host) []string {
	return append([]string{binary, "agent", "--master=" + c.url(), "--resources=cpus:4;mem:1024;disk:1024;ports:[31000-31009]",
		"--registration_backoff_factor=100ms", "--gc_delay=1mins", "--disk_watch_interval=10secs",
		"--isolation=posix/cpu,posix/mem", // The checks need the process IDs that the tasks have on their hosts.
	}, c.common(host)...)
}

func (c *cluster) lives() string { return filepath.Join(c.dir, "lives") }

func (c *cluster) role(i int) role {
	name := fmt.Sprintf("framework-%d", i+1)
	return role{
		Name: name, Masters: c.url(), HTTP: i == frameworks-1, Dir: filepath.Join(c.dir, name), Lives: c.lives(), Tasks: tasksEach,
	}
}

func (c *cluster) addFramework(host *world.Host) error {
	text, err := json.Marshal(c.role(len(c.frameworks)))
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	return c.add(&c.frameworks, host, []string{self}, []string{asFramework + "=" + string(text)})
}

// add starts a process.
func (c *cluster) add(list *[]*process, host *world.Host, line, env []string) error {
	p := &process{
		name: host.Name, host: host, line: line, env: env, log: filepath.Join(c.dir, host.Name+".log"), ended: c.exits.add,
	}
	*list = append(*list, p)
	return p.start()
}

// addDaemon starts a process whose work_dir is a small disk.
func (c *cluster) addDaemon(list *[]*process, host *world.Host, line []string) error {
	disk, err := world.MountDisk(filepath.Join(c.dir, host.Name), 128)
	if err != nil {
		return err
	}
	err = c.add(list, host, line, nil)
	(*list)[len(*list)-1].disk = &disk
	return err
}

// daemons returns all masters, agents and frameworks.
func (c *cluster) daemons() []*process { return slices.Concat(c.masters, c.agents, c.frameworks) }

// stop kills all processes, including tasks, which would otherwise continue to write to files that are removed next.
func (c *cluster) stop() {
	for _, p := range c.daemons() {
		p.kill()
	}
	if c.zk != nil {
		c.zk.Stop()
	}
	world.EndOthers()
}

// keep copies the files on the small disks to permanent directories, because the disks disappear when this process
// exits.
func (c *cluster) keep() {
	for _, p := range c.daemons() {
		if p.disk != nil {
			os.CopyFS(p.disk.Dir+".disk", os.DirFS(p.disk.Dir)) // Errors are ignored, since files may be changing.
		}
	}
}

// remove deletes all files of a stopped cluster.
func (c *cluster) remove() error {
	for _, p := range c.daemons() {
		if p.disk != nil {
			p.disk.Unmount()
		}
	}
	return os.RemoveAll(c.dir)
}

// hostsOf returns the hosts of processes.
func hostsOf(processes ...*process) []*world.Host {
	var hosts []*world.Host
	for _, p := range processes {
		hosts = append(hosts, p.host)
	}
	return hosts
}

// zooKeeperFaults contains faults of ZooKeeper and of connections to it.
var zooKeeperFaults = []fault{
	{"leader-without-zookeeper", expiry, disconnected(at((*scene).leadingMaster), zooKeepers)},
	{"agent-without-zookeeper", expiry, disconnected(at((*scene).oneAgent), zooKeepers)},
	{"zookeeper-leader-killed", expiry, zooKeepersKilled(1)},
	{"zookeeper-quorum-lost", expiry, zooKeepersKilled(2)},
	{"zookeeper-gone", expiry, zooKeepersKilled(3)},
	{"zookeeper-leader-isolated", expiry, disconnected(leadingZooKeeper, allOtherHosts)},
	{"zookeeper-leader-frozen", expiry, zooKeeperFrozen},
	{"zookeeper-slow", expiry, zooKeeperSlow},
}

// awaitZooKeeper waits until all servers are ready. This time doesn't count as recovery time of the cluster: after a
// partition, ZooKeeper servers retry the leader election at increasing intervals of up to a minute.
func (s *scene) awaitZooKeeper() error {
	if s.zk == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, startTimeout)
	defer cancel()
	began := time.Now()
	for server := range s.zk.Len() {
		if err := s.zk.Await(ctx, server); err != nil {
			return err
		}
	}
	if took := time.Since(began); took > time.Second {
		s.say("ZooKeeper is available again after %v", took.Round(10*time.Millisecond))
	}
	return nil
}

// zooKeepersKilled kills n servers, the leader first, and restarts them at the end.
func zooKeepersKilled(n int) func(*scene) (func() error, error) {
	return func(s *scene) (func() error, error) {
		first := s.zk.Leader(s.ctx)
		if first < 0 {
			return nil, errNobody
		}
		var killed []int
		for i := range n {
			server := (first + i) % ensemble
			s.zk.Kill(server)
			killed = append(killed, server)
		}
		s.say("servers %v, numbered from 0", killed)
		return func() error {
			var failed []error
			for _, server := range killed {
				failed = append(failed, s.zk.Restart(server))
			}
			return errors.Join(failed...)
		}, nil
	}
}

func zooKeeperFrozen(s *scene) (func() error, error) {
	leader := s.zk.Leader(s.ctx)
	if leader < 0 {
		return nil, errNobody
	}
	s.zk.Freeze(leader)
	return func() error { s.zk.Thaw(leader); return nil }, nil
}

const (
	asleep = 300 * time.Millisecond
	awake  = 50 * time.Millisecond
)

// zooKeeperSlow suspends all servers most of the time, so that every response is late.
func zooKeeperSlow(s *scene) (func() error, error) {
	ctx, stop := context.WithCancel(context.Background())
	var slow sync.WaitGroup
	slow.Go(func() {
		for ctx.Err() == nil {
			for i := range ensemble {
				s.zk.Freeze(i)
			}
			sleep.For(ctx, asleep)
			for i := range ensemble {
				s.zk.Thaw(i)
			}
			sleep.For(ctx, awake)
		}
	})
	return func() error {
		stop()
		slow.Wait()
		return nil
	}, nil
}
