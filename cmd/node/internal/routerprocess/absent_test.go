package routerprocess

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/router/routertest"
	"github.com/troupe-project/troupe/messages/routing"
)

// The address of an ended container refuses all clients, whether or not their routers know of its end.
func TestEndedContainersRefuse(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	a, b, outdated := s.AddHost(1500), s.AddHost(1500), s.AddHost(1500)
	ended, displaced := s.server(a, "/shop/db"), s.server(outdated, "/shop/db")
	near, far, unaware := s.job(a, "/shop"), s.job(b, "/shop"), s.job(outdated, "/shop")
	outdated.StopAgent()
	ended.Stop()
	s.Apply(&routing.Change{RemovedMembers: []string{displaced.Member.Address}})
	s.killRouter(a) // As after a reboot, the new process has never known the container.
	attempts := map[string]struct {
		from routertest.Namespace
		to   netip.Addr
	}{
		"on the same host": {near.Namespace, ended.Address}, "on another host": {far.Namespace, ended.Address},
		"with an outdated table": {unaware.Namespace, ended.Address}, "of a former copy that still runs": {far.Namespace, displaced.Address},
		"that is the host": {a.Namespace, ended.Address}, "that is another host": {b.Namespace, ended.Address},
	}
	hosttest.Eventually(t, "refuse connections", func() (all error) {
		results := make(chan error)
		for name, attempt := range attempts {
			go func() {
				results <- attempt.from.Do(func() error {
					if _, err := net.DialTimeout("tcp", attempt.to.String()+":5432", 5*time.Second); !errors.Is(err, syscall.ECONNREFUSED) {
						return fmt.Errorf("a client %s gets: %v", name, err)
					}
					return nil
				})
			}()
		}
		for range attempts {
			all = errors.Join(all, <-results)
		}
		return all
	})

	// A new container may have the address, so the earlier refusals don't apply to the first packet of another connection.
	var asking sync.WaitGroup
	for name, attempt := range attempts {
		asking.Go(func() {
			if got := ask(attempt.from, "udp", attempt.to, 5433); got != "no answer" {
				t.Errorf("the first packet of a client %s gets: %s", name, got)
			}
		})
	}
	asking.Wait()
}

// A container can lose its interface before the end of a connection has been sent.
func TestConnectionOfEndedContainerIsReset(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	h := s.AddHost(1500)
	server, client := s.server(h, "/shop/db"), s.job(h, "/shop")
	var connection net.Conn
	hosttest.Eventually(t, "connect", func() (err error) {
		connection, err = client.DialAddress("tcp", server.Address.String()+":5432")
		return err
	})
	defer connection.Close()
	s.check(connection.(*net.TCPConn).SetKeepAlive(false))
	readLine(connection, hosttest.Patience)
	server.Stop()
	if _, err := io.ReadAll(connection); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the reader gets: %v", err)
	}
}
