package check

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

func shell(t *testing.T, script string) *local.RunCheck {
	return &local.RunCheck{
		Correlation: 1, Probe: &local.RunCheck_Command{Command: &mesos.CommandInfo{Value: &script}},
		TimeoutNanos: int64(hosttest.Patience), Sandbox: t.TempDir(),
		Environment: &mesos.Environment{Variables: []*mesos.Environment_Variable{{Name: proto.String("WORD"), Value: proto.String("hello")}}},
	}
}

func TestCommandWaitStatus(t *testing.T) {
	for _, test := range []struct {
		script string
		want   syscall.WaitStatus
	}{
		{"exit 0", 0},
		{"exit 3", 3 << 8},
		{"kill -9 $$", 9},
		{"test $WORD = hello", 0},
		{"sleep 1000 & exit 4", 4 << 8}, // doesn't wait for background processes
	} {
		got := run(context.Background(), shell(t, test.script), nil)
		if got.GetCorrelation() != 1 || got.GetError() != "" || got.GetTimedOut() || got.GetExitStatus() != int32(test.want) {
			t.Errorf("%s: %v, want status %#x", test.script, got, int32(test.want))
		}
	}
}

func TestCommandRunsInSandbox(t *testing.T) {
	order := shell(t, "echo here > file")
	run(context.Background(), order, nil)
	if content, _ := os.ReadFile(filepath.Join(order.GetSandbox(), "file")); string(content) != "here\n" {
		t.Errorf("file content %q", content)
	}
}

// The output of a command explains why the check fails. It has its own file, whose size is limited.
func TestCommandOutput(t *testing.T) {
	order := shell(t, "echo no answer; echo from the database >&2; exit 1")
	for range 2 {
		run(context.Background(), order, nil)
	}
	if content, _ := os.ReadFile(filepath.Join(order.GetSandbox(), "checks.log")); string(content) != strings.Repeat("no answer\nfrom the database\n", 2) {
		t.Errorf("checks.log contains %q", content)
	}
	order = shell(t, "head -c 200000 /dev/zero")
	for range 5 {
		run(context.Background(), order, nil)
	}
	for name, want := range map[string]int{"checks.log": 200_000, "checks.log.1": 400_000, "stderr": 0} {
		if content, _ := os.ReadFile(filepath.Join(order.GetSandbox(), name)); len(content) != want {
			t.Errorf("%s has %d bytes, want %d", name, len(content), want)
		}
	}
}

func TestCommandTimeout(t *testing.T) {
	order := shell(t, "sleep 1000")
	order.TimeoutNanos = int64(20 * time.Millisecond)
	got := run(context.Background(), order, nil)
	if !got.GetTimedOut() || got.GetError() != "" || got.GetMessage() != "timed out after 20ms" {
		t.Errorf("%v", got)
	}
}

func TestCanceledCommandAndItsChildrenExit(t *testing.T) {
	order := shell(t, "mkfifo pid never; sleep 1000 & echo $! > pid; read x < never")
	ctx, cancel := context.WithCancel(context.Background())
	var child string
	go func() {
		defer cancel()
		for child == "" {
			content, _ := os.ReadFile(filepath.Join(order.GetSandbox(), "pid")) // a named pipe, after the script has created it
			child = strings.TrimSpace(string(content))
			runtime.Gosched()
		}
	}()
	if got := run(ctx, order, nil); got.GetMessage() != "context canceled" {
		t.Errorf("%v, want no result", got)
	}
	pid, err := strconv.Atoi(child)
	if err != nil {
		t.Fatal(err)
	}
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return // The process has exited.
	}
	defer unix.Close(fd)
	if n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 20_000); n != 1 {
		t.Errorf("the child process is still running: %v", err)
	}
}

// Background processes of a finished command, and commands after a timeout, get a single SIGTERM and can clean up.
func TestProcessesCanCleanUp(t *testing.T) {
	const program = `sh -c 'trap "echo terminating >> log; read x < clean; echo clean >> log; echo > done; exit" TERM
	: > log; while :; do read x < never; done' `
	for name, rest := range map[string]string{"background process": "& while [ ! -e log ]; do :; done", "timeout": "; true"} {
		t.Run(name, func(t *testing.T) {
			order := shell(t, program+rest)
			in := func(name string) string { return filepath.Join(order.GetSandbox(), name) }
			for _, fifo := range []string{"clean", "done", "never"} {
				if err := syscall.Mkfifo(in(fifo), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			ctx, cancel := context.WithCancel(context.Background())
			defer cancel()
			if name == "timeout" {
				go func() {
					defer cancel()
					for _, err := os.Stat(in("log")); err != nil; _, err = os.Stat(in("log")) {
						runtime.Gosched()
					}
				}()
			}
			run(ctx, order, nil)
			if err := os.WriteFile(in("clean"), []byte("now\n"), 0); err != nil {
				t.Fatal(err)
			}
			if _, err := os.ReadFile(in("done")); err != nil {
				t.Fatal(err)
			}
			if log, _ := os.ReadFile(in("log")); string(log) != "terminating\nclean\n" {
				t.Errorf("log: %q", log)
			}
		})
	}
}

func TestInvalidChecks(t *testing.T) {
	missing := shell(t, "true")
	missing.Sandbox = "/no/such/sandbox"
	user := shell(t, "true")
	user.User = "nobody-of-this-name"
	program := shell(t, "")
	program.GetCommand().Shell, program.GetCommand().Value = proto.Bool(false), proto.String("no-such-program")
	for _, test := range []struct {
		order *local.RunCheck
		want  string
	}{
		{missing, "no such file or directory"},
		{user, "No such user 'nobody-of-this-name'"},
		{program, "not found in PATH"},
		{&local.RunCheck{}, "names no probe"},
		{&local.RunCheck{Probe: &local.RunCheck_Http{Http: &local.HTTPProbe{Scheme: "ftp", Host: "127.0.0.1"}}}, "unsupported HTTP check scheme 'ftp'"},
		{&local.RunCheck{Probe: &local.RunCheck_Http{Http: &local.HTTPProbe{Scheme: "http", Host: "127.0.0.1", Path: "/%zz"}}}, "invalid URL escape"},
	} {
		if got := run(context.Background(), test.order, nil); !strings.Contains(got.GetError(), test.want) {
			t.Errorf("%v, want an error with %q", got, test.want)
		}
	}
}

// probe returns an HTTP check of a server on the loopback interface.
func probe(address, path string) *local.RunCheck {
	scheme, rest, _ := strings.Cut(address, "://")
	at := netip.MustParseAddrPort(rest)
	return &local.RunCheck{TimeoutNanos: int64(hosttest.Patience), Probe: &local.RunCheck_Http{Http: &local.HTTPProbe{
		Scheme: scheme, Host: at.Addr().String(), Port: uint32(at.Port()), Path: path}}}
}

var site = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/moved":
		http.Redirect(w, r, "/healthy", http.StatusFound)
	case "/healthy":
		w.WriteHeader(http.StatusAccepted)
	case "/slow":
		<-r.Context().Done()
	case "/long":
		w.Write(make([]byte, 1<<20))
	case "/hangs":
		w.(http.Flusher).Flush() // Sends the status 200.
		<-r.Context().Done()
	case "/breaks-off":
		w.Header().Set("Content-Length", "10")
		w.Write([]byte("half"))
	default:
		http.NotFound(w, r)
	}
})

// The check has the headers of a visitor, also after a redirect to the domain, which it doesn't resolve.
func TestHTTPCheckWithOrigin(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Host != "127.0.0.9" || r.Header.Get("X-Forwarded-Proto") != "https":
			w.WriteHeader(http.StatusBadRequest)
		case r.URL.Path == "/":
			http.Redirect(w, r, "https://"+r.Host+"/moved", http.StatusFound)
		default:
			site(w, r)
		}
	}))
	defer server.Close()
	for origin, want := range map[string]uint32{"https://127.0.0.9": http.StatusAccepted, "https://": http.StatusBadRequest, "": http.StatusBadRequest} {
		check := probe(server.URL, "/")
		check.GetHttp().Origin = origin
		if got := run(t.Context(), check, nil); got.GetHttpStatus() != want {
			t.Errorf("origin %q: got %v, want %d", origin, got, want)
		}
	}
}

func TestHTTPStatusCode(t *testing.T) {
	plain, tls := httptest.NewServer(site), httptest.NewTLSServer(site)
	t.Cleanup(plain.Close)
	t.Cleanup(tls.Close)
	six := httptest.NewUnstartedServer(site)
	listener, err := net.Listen("tcp", "[::1]:0")
	servers := []*httptest.Server{plain, tls}
	if err == nil { // Otherwise this host has no IPv6.
		six.Listener.Close()
		six.Listener = listener
		six.Start()
		t.Cleanup(six.Close)
		servers = append(servers, six)
	}
	for _, server := range servers {
		for path, want := range map[string]uint32{"/healthy": 202, "/moved": 202, "/nothing": 404, "/long": 200} {
			if got := run(context.Background(), probe(server.URL, path), nil); got.GetHttpStatus() != want || got.GetError() != "" {
				t.Errorf("%s%s: %v, want %d", server.URL, path, got, want)
			}
		}
	}
}

func TestIncompleteHTTPResponse(t *testing.T) {
	server := httptest.NewServer(site)
	t.Cleanup(server.Close)
	for _, path := range []string{"/slow", "/hangs"} {
		slow := probe(server.URL, path)
		slow.TimeoutNanos = int64(20 * time.Millisecond)
		if got := run(context.Background(), slow, nil); !got.GetTimedOut() || got.GetHttpStatus() != 0 {
			t.Errorf("%s: %v, want a timeout", path, got)
		}
	}
	got := run(context.Background(), probe(server.URL, "/breaks-off"), nil)
	if got.GetHttpStatus() != 0 || got.GetTimedOut() || !strings.Contains(got.GetMessage(), "200 OK, but reading the body failed") {
		t.Errorf("/breaks-off: %v, want no status", got)
	}
}

func TestConnectionRefused(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := uint32(listener.Addr().(*net.TCPAddr).Port)
	tcp := &local.RunCheck{Probe: &local.RunCheck_Tcp{Tcp: &local.TCPProbe{Host: "127.0.0.1", Port: port}}}
	if got := run(context.Background(), tcp, nil); !got.GetTcpConnected() {
		t.Errorf("open port: %v", got)
	}
	listener.Close()
	if got := run(context.Background(), tcp, nil); got.GetTcpConnected() || got.GetError() != "" || got.GetMessage() == "" {
		t.Errorf("closed port: %v", got)
	}
	if got := run(context.Background(), probe(fmt.Sprintf("http://127.0.0.1:%d", port), "/"), nil); got.GetHttpStatus() != 0 || got.GetError() != "" || got.GetMessage() == "" {
		t.Errorf("closed port: %v", got)
	}
}

func TestConcurrentChecks(t *testing.T) {
	server := httptest.NewServer(site)
	t.Cleanup(server.Close)
	var pending sync.WaitGroup
	for range 50 {
		pending.Go(func() {
			if got := run(context.Background(), shell(t, "exit 2"), nil); got.GetExitStatus() != 2<<8 {
				t.Errorf("%v", got)
			}
			if got := run(context.Background(), probe(server.URL, "/healthy"), nil); got.GetHttpStatus() != 202 {
				t.Errorf("%v", got)
			}
		})
	}
	pending.Wait()
}
