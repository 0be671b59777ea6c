package driver_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/go-zookeeper/zk"
	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// falling simulates a master that grants a subscription and then sends nothing more, as after a network failure. The
// connection remains open.
func falling(t *testing.T) (address string, subscribed <-chan struct{}) {
	granted := make(chan struct{}, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		event, err := proto.Marshal(&schedulerv1.Event{Type: schedulerv1.Event_SUBSCRIBED.Enum(), Subscribed: &schedulerv1.Event_Subscribed{
			FrameworkId: &mesos.FrameworkID{Value: new("F")}, HeartbeatIntervalSeconds: new(0.01),
		}})
		if err != nil {
			t.Error(err)
		}
		w.Write(codec.AppendRecord(nil, event))
		w.(http.Flusher).Flush()
		select {
		case granted <- struct{}{}:
		default:
		}
		<-r.Context().Done()
	}))
	t.Cleanup(server.Close)
	return strings.TrimPrefix(server.URL, "http://"), granted
}

// A leader without a connection to the master can't launch anything. It lets another instance lead that has a
// connection.
func TestDisconnectedLeaderStepsDown(t *testing.T) {
	ensemble, err := zookeeper.Parse(zktest.Start(t, 1).URL("/framework"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	// run runs an instance with its own connection to the master.
	run := func(master string, scheduler framework.Scheduler) (string, error) {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		instance := &driver.Instance{Ensemble: ensemble, Address: listener.Addr().String()}
		options := driver.Options{Info: &mesos.FrameworkInfo{Name: new("test")}, HTTP: &client.Config{Masters: []string{master}}}
		return instance.Run(ctx, options, func() framework.Scheduler { return scheduler })
	}
	cutOff, subscribed := falling(t)
	ended := make(chan error, 1)
	go func() {
		_, err := run(cutOff, subscribing(func(*framework.Session) {}))
		ended <- err
	}()
	select {
	case <-subscribed:
	case err := <-ended:
		t.Fatal(err)
	}
	message, err := run(startMaster(t), subscribing(func(s *framework.Session) { s.Finish("leads", nil) }))
	if message != "leads" || err != nil {
		t.Errorf("the other instance ended with %q, %v", message, err)
	}
	cancel()
	<-ended
}

// Without Options.Log, an instance that the masters refuse writes the reason to standard error.
func TestRefusedInstanceLogsByDefault(t *testing.T) {
	hosttest.Long(t)
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "Not authorized", http.StatusForbidden)
	}))
	defer master.Close()
	log, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	defer func(stderr *os.File) { os.Stderr = stderr }(os.Stderr)
	os.Stderr = log

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() {
		instance := &driver.Instance{ByMasters: true, Address: "127.0.0.1:1"}
		options := driver.Options{Info: &mesos.FrameworkInfo{Name: new("test")}, HTTP: &client.Config{Masters: []string{master.Listener.Addr().String()}}}
		_, _ = instance.Run(ctx, options, func() framework.Scheduler { return subscribing(func(*framework.Session) {}) })
	})
	hosttest.Eventually(t, "the refusal is logged", func() error {
		logged, err := os.ReadFile(log.Name())
		if err == nil && !strings.Contains(string(logged), "Not authorized") {
			err = fmt.Errorf("the log is %q", logged)
		}
		return err
	})
}

// An instance without permissions in ZooKeeper returns the error.
func TestInstanceWithoutPermissions(t *testing.T) {
	url := zktest.Start(t, 1).URL("/framework")
	owned, err := zookeeper.Parse(strings.Replace(url, "zk://", "zk://joe:pw@", 1))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	owner, err := zookeeper.Open(ctx, owned, 0, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	defer owner.Close()
	if _, err := owner.Conn.Create("/framework", nil, 0, zk.AuthACL(zk.PermAll)); err != nil {
		t.Fatal(err)
	}
	ensemble, err := zookeeper.Parse(url)
	if err != nil {
		t.Fatal(err)
	}
	instance := &driver.Instance{Ensemble: ensemble, Address: "127.0.0.1:1"}
	master := httptest.NewServer(http.NotFoundHandler())
	defer master.Close()
	options := driver.Options{Info: &mesos.FrameworkInfo{Name: new("test")}, HTTP: &client.Config{Masters: []string{master.Listener.Addr().String()}}}
	if _, err := instance.Run(ctx, options, func() framework.Scheduler { return nil }); !errors.Is(err, zk.ErrNoAuth) {
		t.Errorf("got %v", err)
	}
}
