package election_test

import (
	"context"
	"net"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

const (
	patience = hosttest.Patience
	// never is a session timeout that doesn't expire during a test.
	never = 60 * time.Second
	// short is one that expires. It is long enough for a busy machine.
	short = 5 * time.Second
)

// master listens on a port like a process, and is a candidate.
type master struct {
	*election.Group
	t        *testing.T
	info     *mesos.MasterInfo
	listener net.Listener
	leave    func()
}

func newMaster(t *testing.T, id string) *master {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	address := listener.Addr().(*net.TCPAddr)
	return &master{t: t, listener: listener, info: &mesos.MasterInfo{
		Id: &id, Ip: new(uint32(16777343)), Port: new(uint32(address.Port)), Pid: new("master@" + address.String()),
		Hostname: new("localhost"), Address: &mesos.Address{Ip: new("127.0.0.1"), Port: new(int32(address.Port))},
	}}
}

func (m *master) join(url string, timeout time.Duration) *master {
	m.t.Helper()
	m.Group, m.leave = join(m.t, url, timeout, m.info)
	return m
}

func join(t *testing.T, url string, timeout time.Duration, candidate *mesos.MasterInfo) (*election.Group, func()) {
	t.Helper()
	return joinAs(t, url, election.Options{SessionTimeout: timeout, Candidate: candidate, Log: zerolog.Nop()})
}

func joinAs(t *testing.T, url string, options election.Options) (*election.Group, func()) {
	t.Helper()
	var err error
	if options.Ensemble, err = zookeeper.Parse(url); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	group := election.Join(ctx, options)
	leave := func() {
		cancel()
		group.Err()
	}
	t.Cleanup(leave)
	return group, leave
}

// await returns the first status that matches.
func await(t *testing.T, group *election.Group, what string, wanted func(election.Status) bool) election.Status {
	t.Helper()
	timeout := time.After(patience)
	for {
		select {
		case now, open := <-group.Statuses():
			if !open {
				t.Fatalf("waiting for %s: the membership has ended: %v", what, group.Err())
			}
			if wanted(now) {
				return now
			}
		case <-timeout:
			t.Fatalf("%s did not happen", what)
		}
	}
}

func leading(s election.Status) bool { return s.Leading }
func nobody(s election.Status) bool  { return s.Leader == nil }
func leads(m *master) func(election.Status) bool {
	return func(s election.Status) bool { return s.Leader.GetId() == m.info.GetId() }
}

func outsider(t *testing.T, url string) *zk.Conn {
	t.Helper()
	ensemble, err := zookeeper.Parse(url)
	if err != nil {
		t.Fatal(err)
	}
	session, err := zookeeper.Open(t.Context(), ensemble, never, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(session.Close)
	return session.Conn
}

// The first candidate leads. When it leaves, the next one leads with a higher epoch. Watchers see both.
func TestElectionOrder(t *testing.T) {
	t.Parallel()
	url := zktest.Start(t, 1).URL("/mesos")
	watcher, _ := join(t, url, never, nil)
	a := newMaster(t, "a").join(url, never)
	first := await(t, a.Group, "a to lead", leading)
	b := newMaster(t, "b").join(url, never)
	await(t, b.Group, "two masters", func(s election.Status) bool { return s.Masters == 2 && leads(a)(s) && !s.Leading })
	await(t, watcher, "a to be seen", leads(a))
	a.leave()
	second := await(t, b.Group, "b to lead", leading)
	if second.Epoch <= first.Epoch {
		t.Errorf("the epoch changed from %d to %d", first.Epoch, second.Epoch)
	}
	if seen := await(t, watcher, "b to be seen", leads(b)); seen.Epoch != second.Epoch {
		t.Errorf("the watcher sees epoch %d, the leader has %d", seen.Epoch, second.Epoch)
	}
	b.leave()
	await(t, watcher, "nobody to lead", nobody)
}

// The nodes in ZooKeeper have the format that Mesos tools read.
func TestNodesMatchMesos(t *testing.T) {
	t.Parallel()
	url := zktest.Start(t, 1).URL("/mesos")
	a := newMaster(t, "a").join(url, never)
	await(t, a.Group, "a to lead", leading)
	conn := outsider(t, url)
	children, _, err := conn.Children("/mesos")
	if err != nil || len(children) != 1 || children[0] != "json.info_0000000000" {
		t.Fatalf("children are %v, %v", children, err)
	}
	data, _, err := conn.Get("/mesos/json.info_0000000000")
	if err != nil || !strings.HasPrefix(string(data), `{"id":"a","ip":16777343,"port":`) ||
		!strings.Contains(string(data), `"pid":"`+a.info.GetPid()+`"`) {
		t.Errorf("the node holds %s, %v", data, err)
	}
}

// Unrelated nodes below the path are ignored. Binary nodes of older Mesos versions are accepted.
func TestOtherNodesBelowThePath(t *testing.T) {
	t.Parallel()
	url := zktest.Start(t, 1).URL("/mesos")
	conn := outsider(t, url)
	open := zk.WorldACL(zk.PermAll)
	old := []byte("\x0a\x03old\x10\x01\x18\xba\x27") // id "old", ip 1, port 5050
	for _, node := range []struct{ name, data string }{
		{"", ""}, {"log_replicas", ""}, {"registry", ""}, {"note_7", "x"}, {"info_0000000003", string(old)},
	} {
		if _, err := conn.Create(path.Join("/mesos", node.name), []byte(node.data), 0, open); err != nil {
			t.Fatal(err)
		}
	}
	watcher, _ := join(t, url, never, nil)
	seen := await(t, watcher, "the old master", func(s election.Status) bool { return s.Leader.GetId() == "old" })
	if seen.Masters != 1 {
		t.Errorf("found %d masters", seen.Masters)
	}
}

// While the first node is damaged, there is no leader, and the node is not overwritten. After it is deleted, the
// election continues.
func TestDamagedFirstNode(t *testing.T) {
	t.Parallel()
	url := zktest.Start(t, 1).URL("/mesos")
	conn := outsider(t, url)
	for _, node := range []string{"/mesos", "/mesos/json.info_0000000000"} {
		if _, err := conn.Create(node, []byte("{damaged"), 0, zk.WorldACL(zk.PermAll)); err != nil {
			t.Fatal(err)
		}
	}
	// ZooKeeper derives the next number from the number of children created so far.
	a := newMaster(t, "a").join(url, never)
	await(t, a.Group, "two nodes and no leader", func(s election.Status) bool { return s.Leader == nil && s.Masters == 2 })
	if err := conn.Delete("/mesos/json.info_0000000000", -1); err != nil {
		t.Fatal(err)
	}
	await(t, a.Group, "a to lead", leading)
}

// A master whose node was deleted stops leading and becomes a candidate again.
func TestDeletedNodeIsRecreated(t *testing.T) {
	t.Parallel()
	url := zktest.Start(t, 1).URL("/mesos")
	a := newMaster(t, "a").join(url, never)
	first := await(t, a.Group, "a to lead", leading)
	if err := outsider(t, url).Delete("/mesos/json.info_0000000000", -1); err != nil {
		t.Fatal(err)
	}
	await(t, a.Group, "a to lead again", func(s election.Status) bool { return s.Leading && s.Epoch > first.Epoch })
}

// The path is deleted with all its nodes, and another master creates it again, with the node name of the previous
// leader. All members see the new leader.
func TestDeletedPathIsRecreated(t *testing.T) {
	t.Parallel()
	url := zktest.Start(t, 1).URL("/mesos")
	watcher, _ := join(t, url, never, nil)
	a := newMaster(t, "a").join(url, never)
	await(t, a.Group, "a to lead", leading)
	b := newMaster(t, "b").join(url, never)
	await(t, b.Group, "a to be seen", leads(a))
	await(t, watcher, "a to be seen", leads(a))
	open := zk.WorldACL(zk.PermAll)
	_, err := outsider(t, url).Multi(
		&zk.DeleteRequest{Path: "/mesos/json.info_0000000000", Version: -1},
		&zk.DeleteRequest{Path: "/mesos/json.info_0000000001", Version: -1},
		&zk.DeleteRequest{Path: "/mesos", Version: -1},
		&zk.CreateRequest{Path: "/mesos", Acl: open},
		&zk.CreateRequest{Path: "/mesos/json.info_0000000000", Data: []byte(`{"id":"c","ip":1,"port":5050,"pid":"master@10.0.0.1:5050"}`), Acl: open},
	)
	if err != nil {
		t.Fatal(err)
	}
	for _, group := range []*election.Group{a.Group, b.Group, watcher} {
		await(t, group, "c to be seen", func(s election.Status) bool { return s.Leader.GetId() == "c" && !s.Leading })
	}
}

// A disconnected leader stops leading after its own timeout. The others elect a new one when its session expires.
func TestPartitionedLeader(t *testing.T) {
	t.Parallel()
	url := zktest.Start(t, 1).URL("/mesos")
	line := newLine(t, url)
	a := newMaster(t, "a").join(line.url, short)
	await(t, a.Group, "a to lead", leading)
	b := newMaster(t, "b").join(url, short)
	await(t, b.Group, "a to be seen", leads(a))
	line.cut()
	await(t, b.Group, "b to lead", leading)
	await(t, a.Group, "a to know nothing", nobody)
	line.mend()
	await(t, a.Group, "a to stand behind b", leads(b))
}

// A leader that is killed, without closing its session, is replaced immediately, because its port is closed.
func TestKilledLeader(t *testing.T) {
	t.Parallel()
	url := zktest.Start(t, 1).URL("/mesos")
	line := newLine(t, url)
	a := newMaster(t, "a").join(line.url, never)
	await(t, a.Group, "a to lead", leading)
	b := newMaster(t, "b").join(url, never)
	await(t, b.Group, "a to be seen", leads(a))
	process, err := a.listener.Accept() // b watches the process
	if err != nil {
		t.Fatal(err)
	}
	line.cut()
	a.listener.Close()
	process.Close()
	await(t, b.Group, "b to lead", leading)
}

// A restarted master with the same address finds the node of its previous process, whose session has not expired yet.
func TestMasterRestart(t *testing.T) {
	t.Parallel()
	url := zktest.Start(t, 1).URL("/mesos")
	line := newLine(t, url)
	former := newMaster(t, "former").join(line.url, never)
	await(t, former.Group, "the former life to lead", leading)
	line.cut()
	present := newMaster(t, "present")
	present.info.Pid = former.info.Pid
	await(t, present.join(url, never).Group, "the present life to lead", func(s election.Status) bool {
		return s.Leading && s.Masters == 1
	})
}

// A short restart of ZooKeeper changes nothing.
func TestZooKeeperRestart(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	a := newMaster(t, "a").join(servers.URL("/mesos"), never)
	before := await(t, a.Group, "a to lead", leading)
	servers.Kill(0)
	servers.Restart(0)
	servers.Await(0)
	b := newMaster(t, "b").join(servers.URL("/mesos"), never)
	await(t, b.Group, "a to be seen", leads(a))
	if after := await(t, a.Group, "b to be seen", func(s election.Status) bool { return s.Masters == 2 }); after.Epoch != before.Epoch || !after.Leading {
		t.Errorf("a had %+v and has %+v", before, after)
	}
}

// While ZooKeeper is unavailable, there is no leader. When it returns, a standby master leads immediately.
func TestZooKeeperOutage(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	a := newMaster(t, "a").join(servers.URL("/mesos"), short)
	await(t, a.Group, "a to lead", leading)
	// b keeps its place only if the restarted server accepts it within the timeout, and a starting server can be slow.
	b := newMaster(t, "b").join(servers.URL("/mesos"), 4*short)
	await(t, b.Group, "a to be seen", leads(a))
	watcher, _ := join(t, servers.URL("/mesos"), short, nil)
	await(t, watcher, "a to be seen", leads(a))
	servers.Kill(0)
	for _, group := range []*election.Group{a.Group, b.Group, watcher} {
		await(t, group, "nobody to lead", nobody)
	}
	servers.Restart(0)
	servers.Await(0)
	await(t, b.Group, "b to lead", leading)
	await(t, watcher, "b to be seen", leads(b))
	await(t, a.Group, "a to stand behind b", leads(b))
}

// With three servers, the group continues after their leader fails.
func TestZooKeeperLeaderCrash(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 3)
	a := newMaster(t, "a").join(servers.URL("/mesos"), never)
	await(t, a.Group, "a to lead", leading)
	servers.Kill(servers.Leader())
	b := newMaster(t, "b").join(servers.URL("/mesos"), never)
	await(t, b.Group, "a to be seen", leads(a))
	await(t, a.Group, "b to be seen", func(s election.Status) bool { return s.Masters == 2 }) // a is connected and can leave the group properly
	a.leave()
	await(t, b.Group, "b to lead", leading)
}

// line is a connection to ZooKeeper that can be interrupted without notifying either end.
type line struct {
	url     string
	mu      sync.Mutex
	whole   *sync.Cond
	severed bool
}

func newLine(t *testing.T, url string) *line {
	t.Helper()
	ensemble, err := zookeeper.Parse(url)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := &line{url: "zk://" + listener.Addr().String() + ensemble.Path}
	l.whole = sync.NewCond(&l.mu)
	t.Cleanup(func() {
		listener.Close()
		l.mend()
	})
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", ensemble.Servers[0])
			if err != nil {
				near.Close()
				continue
			}
			go l.carry(near, far)
			go l.carry(far, near)
		}
	}()
	return l
}

// carry copies data. While the line is interrupted, data waits.
func (l *line) carry(from, to net.Conn) {
	defer from.Close()
	defer to.Close()
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		l.mu.Lock()
		for l.severed {
			l.whole.Wait()
		}
		l.mu.Unlock()
		if _, failed := to.Write(buffer[:n]); failed != nil || err != nil {
			return
		}
	}
}

func (l *line) cut() { l.set(true) }

func (l *line) mend() { l.set(false) }

func (l *line) set(severed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.severed = severed
	l.whole.Broadcast()
}
