package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// An invalid --zk or --master results in a one-line error and exit status 1.
func TestUnusableZooKeeperURLs(t *testing.T) {
	t.Parallel()
	for url, says := range map[string]string{
		"zk://":                      "is not a server",
		"zk://127.0.0.1:2181":        "expected a path",
		"zk://127.0.0.1:2181/":       "expected a path",
		"zk://joe@127.0.0.1:2181/x":  "expected user:password before the @",
		"zk://127.0.0.1:99999/mesos": "is not a port",
		"file:///no/such/file":       "no such file",
	} {
		for _, args := range [][]string{
			{"master", "--zk=" + url, "--quorum=1", "--work_dir=" + t.TempDir()},
			{"agent", "--master=" + url, "--work_dir=" + t.TempDir(), "--resources=cpus:1;mem:64;disk:64"},
		} {
			got := troupe(t, nil, append(args, "--ip=127.0.0.1", "--port=0")...)
			if got.status != 1 || !strings.Contains(got.stderr, says) || strings.Count(got.stderr, "\n") != 1 {
				t.Errorf("%s %s: %v, want %q", args[0], url, got, says)
			}
		}
	}
}

// Errors that can be corrected in ZooKeeper only prevent a master from leading. It logs the reason, waits between
// attempts, changes nothing, and leads after the correction.
func TestUnreadableRegistry(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	for name, c := range map[string]struct {
		node, content string
		says          string
	}{
		"newer version":   {"registry/52/format", "2", `the registry has format \"2\"`},
		"damaged entry":   {"registry/88/agent%2FS0", "a letter to my aunt", `registry entry \"agent/S0\" is damaged`},
		"unknown entry":   {"registry/79/future%2Fx", "x", `registry entry \"future/x\" has an unknown type`},
		"foreign node":    {"registry/88/aunt", "x", "registry/88/aunt is not an entry; delete it"},
		"foreign root":    {"registry", "a letter to my aunt", "use another path for this cluster"},
		"foreign master":  {"json.info_0000000000", "{damaged", "delete it, or use another path for this cluster"},
		"nameless master": {"json.info_0000000000", "{}", "delete it, or use another path for this cluster"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := servers.URL("/" + strings.ReplaceAll(name, " ", "-"))
			flags := []string{"--zk=" + url, "--quorum=1", "--work_dir=" + filepath.Join(t.TempDir(), "work")}
			if strings.HasPrefix(c.node, "registry/") { // of an existing registry
				former := start(t, "master", flags...)
				(&electorate{t: t, masters: []*daemon{former}}).leader()
				former.kill(syscall.SIGTERM)
			}
			repair := spoil(t, url, c.node, c.content)
			master := start(t, "master", flags...)
			eventually(t, "the log contains it", func() error {
				if !strings.Contains(master.log.String(), c.says) {
					return fmt.Errorf("the output doesn't contain %q", c.says)
				}
				return nil
			})
			eventually(t, "there is no leader", func() error {
				if address, err := redirect(master); err == nil {
					return fmt.Errorf("%s is", address)
				}
				return nil
			})
			repair()
			(&electorate{t: t, masters: []*daemon{master}}).leader()
			if n := strings.Count(master.log.String(), "elected as the leading master"); n > 5 {
				t.Errorf("it was elected %d times", n)
			}
		})
	}
}

// openZooKeeper opens a separate session for the path, and creates the path if necessary.
func openZooKeeper(t *testing.T, url string) (*zookeeper.Session, zookeeper.Ensemble) {
	t.Helper()
	ensemble, err := zookeeper.Parse(url)
	if err != nil {
		t.Fatal(err)
	}
	session, err := zookeeper.Open(t.Context(), ensemble, 30*time.Second, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(session.Close)
	if err := session.MakePath(ensemble.Path); err != nil {
		t.Fatal(err)
	}
	return session, ensemble
}

// spoil changes a node in ZooKeeper. The returned function checks that the content is still there and removes it.
func spoil(t *testing.T, url, node, content string) (repair func()) {
	t.Helper()
	session, ensemble := openZooKeeper(t, url)
	path := ensemble.Join(node)
	former, stat, err := session.Conn.Get(path)
	if err == nil {
		_, err = session.Conn.Set(path, []byte(content), -1)
	} else {
		stat = nil
		_, err = session.Conn.Create(path, []byte(content), 0, zk.WorldACL(zk.PermAll))
	}
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		if now, _, err := session.Conn.Get(path); err != nil || string(now) != content {
			t.Errorf("%s holds %q, %v", path, now, err)
		}
		if stat != nil {
			_, err = session.Conn.Set(path, former, -1)
		} else {
			err = session.Conn.Delete(path, -1)
		}
		if err != nil {
			t.Error(err)
		}
	}
}

// If the path belongs to another cluster or program, a master exits with an error that explains what to do.
func TestZooKeeperPathOfOtherProgram(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	flags := func(url string, more ...string) []string {
		return append([]string{"--zk=" + url, "--quorum=2", "--work_dir=" + filepath.Join(t.TempDir(), "work")}, more...)
	}
	owned := strings.Replace(servers.URL("/mesos"), "zk://", "zk://joe:pw@", 1)
	start(t, "master", flags(owned, "--cluster=production")...)
	second := start(t, "master", flags(owned, "--cluster=production")...)
	eventually(t, "the first cluster has a leader", func() error {
		_, err := redirect(second)
		return err
	})
	for name, c := range map[string]struct {
		flags []string
		says  string
	}{
		"another cluster": {flags(owned, "--cluster=staging"), `contains "production", but this cluster is named "staging"; use another path for each cluster`},
		"wrong password":  {flags(strings.Replace(owned, "pw", "wrong", 1)), "set the owner's credentials in the URL"},
		"no password":     {flags(servers.URL("/mesos")), "set the owner's credentials in the URL"},
	} {
		got := troupe(t, nil, append([]string{"master", "--ip=127.0.0.1", "--port=0"}, c.flags...)...)
		lines := strings.Split(strings.TrimSpace(got.stderr), "\n")
		if last := lines[len(lines)-1]; got.status != 1 || !strings.HasPrefix(last, "troupe master: ") || !strings.Contains(last, c.says) {
			t.Errorf("%s: %v, want %q", name, got, c.says)
		}
		if strings.Contains(got.stderr, "wrong@") {
			t.Errorf("%s: the log shows a password: %v", name, got)
		}
	}
}

// Commands that can't find a master report the failed step.
func TestToolsWithoutZooKeeper(t *testing.T) {
	hosttest.Slow(t, "mesos")
	t.Parallel()
	file := filepath.Join(t.TempDir(), "registry.backup")
	master, _ := cluster(t, 1) // by then, the registry exists
	if got := troupe(t, nil, "backup", "--master="+master.address, file); got.status != 0 {
		t.Fatal(got)
	}
	for says, args := range map[string][]string{
		"failed to connect to 127.0.0.1:1":        {"resolve", "zk://127.0.0.1:1/mesos"},
		"failed to connect to 127.0.0.1:2":        {"restore", file, "--zk=zk://127.0.0.1:2/mesos"},
		"master does not know the leading master": {"ps", "--master=127.0.0.1:1,127.0.0.1:2"},
		"no master has registered there yet":      {"resolve", zktest.Start(t, 1).URL("/nowhere")},
	} {
		t.Run(args[0], func(t *testing.T) {
			t.Parallel()
			if got := troupe(t, nil, args...); got.status != 1 || !strings.Contains(got.stderr, says) || strings.Count(got.stderr, "\n") != 1 {
				t.Errorf("%v: %v, want one line with %q", args, got, says)
			}
		})
	}
}
