package zookeeper_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

const (
	patience = hosttest.Patience
	// never is the longest session timeout that the servers grant. It doesn't expire during a test.
	never = time.Minute
	// short is a timeout that expires. It is long enough for a busy machine.
	short = 5 * time.Second
)

func open(t *testing.T, url string, timeout time.Duration) (*zookeeper.Session, zookeeper.Ensemble) {
	t.Helper()
	ensemble, err := zookeeper.Parse(url)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	session, err := zookeeper.Open(ctx, ensemble, timeout, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(session.Close)
	return session, ensemble
}

func awaitEnd(t *testing.T, session *zookeeper.Session, want error) {
	t.Helper()
	select {
	case <-session.Done():
	case <-time.After(patience):
		t.Fatal("the session does not end")
	}
	if err := session.Err(); !errors.Is(err, want) {
		t.Errorf("the session ended with %v, want %v", err, want)
	}
}

// After a short restart of the server, the session and its ephemeral nodes still exist.
func TestSessionAfterServerRestart(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	session, ensemble := open(t, servers.URL("/a/b"), never)
	if err := session.MakePath(ensemble.Path); err != nil {
		t.Fatal(err)
	}
	if _, err := session.Conn.Create("/a/b/mine", nil, zk.FlagEphemeral, ensemble.ACL()); err != nil {
		t.Fatal(err)
	}
	servers.Kill(0)
	servers.Restart(0)
	servers.Await(0)
	if owner := ownerOf(t, session, "/a/b/mine"); owner != session.Conn.SessionID() || session.Err() != nil {
		t.Errorf("the node belongs to session %d, want %d, %v", owner, session.Conn.SessionID(), session.Err())
	}
}

// ownerOf reads the owner of an ephemeral node. It retries, because the connection may break again after a restart.
func ownerOf(t *testing.T, session *zookeeper.Session, node string) int64 {
	t.Helper()
	for started := time.Now(); ; {
		_, stat, err := session.Conn.Exists(node)
		if err == nil {
			return stat.EphemeralOwner
		} else if session.Err() != nil || time.Since(started) > patience {
			t.Fatalf("%v; the session's error is %v", err, session.Err())
		}
	}
}

// A disconnected client isn't notified that its session expired, and must use its own clock.
func TestSessionEndsWithoutServer(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	session, _ := open(t, servers.URL("/x"), short)
	servers.Freeze(0)
	awaitEnd(t, session, zookeeper.ErrExpired)
}

// Servers have their own limits for session timeouts. A client that used the requested timeout could lead for too long,
// or give up too early.
func TestNegotiatedSessionTimeout(t *testing.T) {
	t.Parallel()
	servers := zktest.StartKeeping(t, 1, short)
	for asked, want := range map[time.Duration]time.Duration{time.Millisecond: short, 2 * short: 2 * short, time.Hour: never} {
		if session, _ := open(t, servers.URL("/x"), asked); session.Timeout() != want {
			t.Errorf("the session timeout is %v after requesting %v, want %v", session.Timeout(), asked, want)
		}
	}
}

// After an outage of all servers, a session that may outlast it continues with its nodes and watches. Other sessions
// expire.
func TestSessionAfterOutage(t *testing.T) {
	t.Parallel()
	// The session must outlast a restart of the server, also on a busy machine.
	const timeout = 4 * short
	servers := zktest.Start(t, 1)
	lasting, ensemble := open(t, servers.URL("/x"), timeout)
	lasting.Outlast(true)
	if _, err := lasting.Conn.Create("/mine", nil, zk.FlagEphemeral, ensemble.ACL()); err != nil {
		t.Fatal(err)
	}
	other, _ := open(t, servers.URL("/x"), timeout)
	servers.Kill(0)
	awaitEnd(t, other, zookeeper.ErrExpired)
	servers.Restart(0)
	servers.Await(0)
	if owner := ownerOf(t, lasting, "/mine"); owner != lasting.Conn.SessionID() || lasting.Err() != nil {
		t.Errorf("the node belongs to session %d, want %d, %v", owner, lasting.Conn.SessionID(), lasting.Err())
	}
	servers.Kill(0)
	lasting.Outlast(false)
	awaitEnd(t, lasting, zookeeper.ErrExpired)
}

// Servers that lost their data reject sessions that have seen newer data. Such a session ends, even if it may outlast
// its timeout.
func TestSessionUnknownToServer(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	session, ensemble := open(t, servers.URL("/x"), short)
	session.Outlast(true)
	for i := range 30 {
		if err := session.MakePath(ensemble.Join(fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
	}
	servers.Kill(0)
	if err := servers.Wipe(0); err != nil {
		t.Fatal(err)
	}
	servers.Restart(0)
	awaitEnd(t, session, zookeeper.ErrExpired)
}

// Requests without a response fail when the session ends. The client library would discard them.
func TestRequestsEndWithTheSession(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*zktest.Ensemble){
		"servers are gone":   func(servers *zktest.Ensemble) { servers.Kill(0) },
		"servers are frozen": func(servers *zktest.Ensemble) { servers.Freeze(0) }, // they accept connections, but no sessions
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servers := zktest.Start(t, 1)
			session, _ := open(t, servers.URL("/x"), short)
			fail(servers)
			ended := make(chan error)
			go func() {
				var err error
				for session.Err() == nil {
					_, _, err = session.Conn.Exists("/")
				}
				ended <- err
			}()
			select {
			case err := <-ended:
				if err == nil {
					t.Error("got a response from a stopped server")
				}
			case <-time.After(patience):
				t.Fatal("a request did not fail when its session ended")
			}
		})
	}
}

// A server that is starting may accept a session request and never respond. The next attempt starts after a short
// timeout.
func TestOpenWithUnresponsiveServer(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	server := strings.TrimSuffix(strings.TrimPrefix(servers.URL("/x"), "zk://"), "/x")
	go func() {
		for first := true; ; first = false {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			if !first {
				go forward(conn, server)
			}
		}
	}()
	open(t, "zk://"+listener.Addr().String()+"/x", never) // the handshake of the library would take 200 s
}

func forward(conn net.Conn, server string) {
	defer conn.Close()
	onward, err := net.Dial("tcp", server)
	if err != nil {
		return
	}
	defer onward.Close()
	go io.Copy(onward, conn)
	io.Copy(conn, onward)
}

func TestCloseEndsTheSession(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	session, ensemble := open(t, servers.URL("/x"), never)
	if _, err := session.Conn.Create("/mine", nil, zk.FlagEphemeral, ensemble.ACL()); err != nil {
		t.Fatal(err)
	}
	session.Close()
	awaitEnd(t, session, zookeeper.ErrClosed)
	other, _ := open(t, servers.URL("/x"), never)
	if exists, _, err := other.Conn.Exists("/mine"); exists || err != nil {
		t.Errorf("an ephemeral node still exists: %v, %v", exists, err)
	}
}

// With credentials, everybody may read new nodes, and only their owner may change them.
func TestCredentials(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	owner, ensemble := open(t, strings.Replace(servers.URL("/owned"), "zk://", "zk://joe:pw@", 1), never)
	if err := owner.MakePath(ensemble.Path); err != nil {
		t.Fatal(err)
	}
	stranger, _ := open(t, strings.Replace(servers.URL("/owned"), "zk://", "zk://joe:wrong@", 1), never)
	if _, _, err := stranger.Conn.Get("/owned"); err != nil {
		t.Errorf("an unauthenticated client can't read: %v", err)
	}
	if err := stranger.MakePath("/owned/more"); !errors.Is(err, zk.ErrNoAuth) || !strings.Contains(err.Error(), "credentials") {
		t.Errorf("an unauthenticated client may write: %v", err)
	}
	if err := owner.MakePath("/owned/more"); err != nil {
		t.Errorf("the owner may not write: %v", err)
	}
}

func TestOpenWithoutServers(t *testing.T) {
	t.Parallel()
	ensemble, err := zookeeper.Parse("zk://127.0.0.1:1/mesos")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err = zookeeper.Open(ctx, ensemble, time.Second, zerolog.Nop())
	if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "127.0.0.1:1") {
		t.Errorf("got %v", err)
	}
}

// Unreachable servers are tried several times per second, but logged only once.
func TestWarningsAreNotRepeated(t *testing.T) {
	t.Parallel()
	ensemble, err := zookeeper.Parse("zk://127.0.0.1:1,127.0.0.1:2/mesos")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	log := &lines{}
	log.onWrite = func() { // after all were logged, there is time for many more attempts
		if text := log.text.String(); strings.Contains(text, ensemble.Servers[0]) && strings.Contains(text, ensemble.Servers[1]) {
			time.AfterFunc(500*time.Millisecond, cancel)
		}
	}
	if _, err = zookeeper.Open(ctx, ensemble, time.Second, zerolog.New(log)); err == nil {
		t.Fatal("got a session without a server")
	}
	for _, server := range ensemble.Servers {
		if n := log.count("failed to connect to " + server); n != 1 {
			t.Errorf("%d lines report that %s is missing, want one", n, server)
		}
	}
}

// A server that closes connections is logged, too. It is not ZooKeeper, or has no quorum.
func TestWarningOfServersThatDisconnect(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			conn.Close()
		}
	}()
	server := listener.Addr().String()
	ensemble, err := zookeeper.Parse("zk://" + server + "/mesos")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	log := &lines{onWrite: cancel}
	zookeeper.Open(ctx, ensemble, time.Minute, zerolog.New(log))
	if log.count(server+" accepts connections but no sessions") != 1 {
		t.Errorf("the log is %q", log.text.String())
	}
}

// lines records a log.
type lines struct {
	mu   sync.Mutex
	text strings.Builder
	// onWrite is called after each line, if set, while the log is locked.
	onWrite func()
}

func (l *lines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.onWrite != nil {
		defer l.onWrite()
	}
	return l.text.Write(line)
}

func (l *lines) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}
