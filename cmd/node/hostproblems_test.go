package node

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cluster/zookeeper/zkserver"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/trouble"
)

func TestFullTemporaryDirectoryIsReported(t *testing.T) {
	disk := hosttest.SmallDisk(t, 2*temporaryRoom>>10)
	fullTemporary(disk).expect(t, "")
	if err := syscall.Mount("tmpfs", disk, "tmpfs", syscall.MS_REMOUNT, "size=512k"); err != nil {
		t.Fatal(err)
	}
	fullTemporary(disk).expect(t, "no space left on device")
}

func TestDeadProxyIsReported(t *testing.T) {
	for _, name := range proxyVariables {
		t.Setenv(name, "")
	}
	finder(deadProxy).expect(t, "")
	proxy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.Close()
	t.Setenv("http_proxy", proxy.Addr().String())
	t.Setenv("https_proxy", "http://"+proxy.Addr().String()+"/")
	finder(deadProxy).expect(t, "")
	// The port of a client refuses connections, and no other program can listen on it.
	client, err := net.Dial("tcp", proxy.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	t.Setenv("https_proxy", "http://"+client.LocalAddr().String()+"/")
	finder(deadProxy).expect(t, "the proxy in its variable https_proxy doesn't respond")
}

func TestFrequentStartsAreReported(t *testing.T) {
	now := time.Now()
	for _, is := range []struct {
		interval time.Duration
		stopped  bool
		want     string
	}{{time.Minute, false, "it has started 5 times within 4m0s"}, {5 * time.Minute, false, ""}, {time.Minute, true, ""}} {
		workDir := t.TempDir()
		for i := range manyStarts - 1 {
			find, forget := frequentStarts(workDir, now.Add(time.Duration(i+1-manyStarts)*is.interval))
			if find.expect(t, ""); is.stopped {
				forget()
			}
		}
		find, _ := frequentStarts(workDir, now)
		find.expect(t, is.want)
	}
}

// The server's disk hangs. It still responds, and keeps existing sessions. A single slow response isn't a problem.
func TestHangingZooKeeperIsReported(t *testing.T) {
	if missing := zkserver.Missing(); missing != "" {
		hosttest.Need(t, missing)
	}
	disk, freeze, thaw := hosttest.FreezableDisk(t, 128)
	servers, err := zkserver.Start(t.Context(), zkserver.Options{Dir: filepath.Join(disk, "zookeeper"), Servers: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer servers.Stop()
	ensemble, err := zookeeper.Parse(servers.URL("/mesos"))
	if err != nil {
		t.Fatal(err)
	}
	hangingZooKeeper(ensemble, 0, time.Time{}).expect(t, "")
	freeze()
	defer thaw()
	find := hangingZooKeeper(ensemble, 0, time.Time{})
	check := func() []*trouble.Trouble {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		return find(ctx)
	}
	if found := check(); len(found) > 0 {
		t.Errorf("found %v after one failure", found)
	}
	hosttest.Eventually(t, "the problem is found", func() error { // On a busy machine, the server can seem to be missing.
		if found := check(); len(found) != 1 || found[0].Kind != "zookeeper_hangs" {
			return fmt.Errorf("found %v", found)
		}
		return nil
	})
}

func TestFailingServiceIsReported(t *testing.T) {
	watch := &serviceWatch{checked: time.Now().Add(time.Hour)}
	for _, step := range []struct {
		restarts int
		want     string
	}{{26, ""}, {30, "the service troupe-marathon of its host keeps failing"}, {31, ""}, {0, ""}} {
		watch.update(fmt.Sprintf("NRestarts=7\nId=troupe-master.service\n\nNRestarts=%d\nId=troupe-marathon.service\n", step.restarts))
		finder(watch.find).expect(t, step.want)
	}
}

// An idle agent writes nothing, so only this check notices that the disk of its volumes is read-only.
func TestReadOnlyDiskIsReported(t *testing.T) {
	disk := hosttest.SmallDisk(t, 1024)
	find := fillingDisks(nil, disk)
	find.expect(t, "")
	if err := syscall.Mount("tmpfs", disk, "tmpfs", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""); err != nil {
		t.Fatal(err)
	}
	find.expect(t, "is read-only")
}
