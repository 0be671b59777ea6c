package haproxy

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// If a user deletes HAProxy's command sockets, its servers can still be changed, and it never runs twice.
func TestSocketsAreRemoved(t *testing.T) {
	r := run(t, nil)
	r.load(answering(t, "first"))
	first := r.watched
	for i, sockets := range [][]string{{r.file.admin()}, {r.file.admin(), r.file.master()}, {r.file.master()}} {
		for _, socket := range sockets {
			if err := os.Remove(socket); err != nil {
				t.Fatal(err)
			}
		}
		r.Proxy = NewProxy(r.program, r.file, "", zerolog.Nop()) // which must detect the deleted sockets itself
		want := strconv.Itoa(i)
		r.load(answering(t, want))
		for end := time.Now().Add(startTimeout); !slices.Equal(r.visit(8), []string{want}); { // The previous HAProxy may still accept connections.
			if time.Now().After(end) {
				t.Fatalf("without %v, want a response only from %s: %v", sockets, want, r.visit(8))
			}
		}
	}
	hosttest.Eventually(t, "the first HAProxy exits", func() error {
		if syscall.Kill(first, 0) == nil {
			return errors.New("it is running")
		}
		return nil
	})
}

// If no file can be written, servers are still updated, and the error contains the path of the file.
func TestDiskIsFull(t *testing.T) {
	r := run(t, nil)
	r.load(answering(t, "before"))
	if err := os.Mkdir(r.file.draft(), 0o700); err != nil { // writing fails, as with a full disk
		t.Fatal(err)
	}
	_, err := r.Load(t.Context(), r.configuration(answering(t, "after")))
	if err == nil || !strings.Contains(err.Error(), r.file.draft()) {
		t.Errorf("want an error for a failed write: %v", err)
	}
	if got := r.visit(4); !slices.Equal(got, []string{"after"}) {
		t.Errorf("%v respond", got)
	}
}

// A port that another program uses is excluded with a warning. Other apps are served.
func TestPortInUse(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	_, port, _ := net.SplitHostPort(other.Addr().String())
	r := run(t, nil)
	good := answering(t, "good")
	apps, err := readApps(strings.NewReader(`{"apps": [{"id": "/other", "portDefinitions": [{"port": ` + port + `}]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	b := Balancer{Options: r.options, Proxy: r.Proxy, Log: zerolog.New(&log)}
	if _, err := b.load(t.Context(), append(apps, r.apps(good)...)); err != nil {
		t.Fatal(err)
	}
	if got := r.visit(1); !slices.Equal(got, []string{"good"}) || !strings.Contains(log.String(), "service port "+port+" is not open: address already in use") {
		t.Errorf("%v responds; the log is %s", got, log.String())
	}
}

// An HAProxy that another program manages is reloaded by a command if necessary, and its servers are updated at run
// time.
func TestServersOfOtherProxy(t *testing.T) {
	r := run(t, nil)
	if err := os.WriteFile(string(r.file), []byte("defaults\n  mode http\n  timeout connect 1s\n  timeout client 1s\n  timeout server 1s\nlisten old\n  bind "+r.address+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	socket := filepath.Join(t.TempDir(), "master")
	other := exec.Command(r.program, "-W", "-S", socket, "-f", string(r.file))
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { other.Process.Signal(syscall.SIGTERM); other.Wait() })
	// HAProxy already listens while it starts, but it ignores the signal to reload until its master process responds.
	hosttest.Eventually(t, "HAProxy has started", func() error {
		answer, err := ask(socket, "show proc")
		if err == nil && answer == "" {
			return errors.New("the master process has not responded")
		}
		return err
	})
	told := filepath.Join(t.TempDir(), "told")
	r.Proxy = NewProxy(r.program, r.file, fmt.Sprintf("echo >> %s; kill -USR2 %d", told, other.Process.Pid), zerolog.Nop())
	for _, name := range []string{"one", "two", "three"} {
		server := answering(t, name)
		for end := time.Now().Add(startTimeout); !slices.Equal(r.visit(4), []string{name}); {
			r.load(server)
			if time.Now().After(end) {
				t.Fatalf("%v respond, want %s", r.visit(4), name)
			}
		}
	}
	if content, err := os.ReadFile(told); err != nil || len(content) != 1 {
		t.Errorf("it reloaded its file %d times, %v", len(content), err)
	}
}
