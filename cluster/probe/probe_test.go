package probe_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/cluster/probe"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// A task is ready if its response has one of the configured status codes. The response can be returned, too.
func TestReadiness(t *testing.T) {
	node := live.NewNode(live.Config{Address: "127.0.0.1:0"})
	t.Cleanup(func() { node.Stop(context.Background()) })
	messenger, err := node.Open("probes", probe.New())
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusTeapot)
		w.Write([]byte("short and stout\xff"))
	}))
	t.Cleanup(server.Close)
	ctx, cancel := context.WithTimeout(t.Context(), hosttest.Patience)
	defer cancel()
	for _, status := range []int32{http.StatusOK, http.StatusTeapot} {
		answer, err := node.Messenger().Ask(ctx, messenger.Self(), &pb.Probe{
			TaskId: "t", Protocol: "HTTP", Address: strings.TrimPrefix(server.URL, "http://"), Path: "/", TimeoutSeconds: hosttest.Patience.Seconds(),
			ReadyStatuses: []int32{status}, KeepResponse: true,
		})
		if err != nil {
			t.Fatal(err)
		}
		probed := answer.(*pb.Probed)
		if !probed.Readiness || (probed.Failure == "") != (status == http.StatusTeapot) || probed.GetResponse().GetBody() != "short and stout\uFFFD" {
			t.Errorf("with status %d as ready, the result is %v", status, probed)
		}
	}
}

func TestProbesOfRoutedPorts(t *testing.T) {
	node := live.NewNode(live.Config{Address: "127.0.0.1:0"})
	t.Cleanup(func() { node.Stop(context.Background()) })
	messenger, err := node.Open("probes", probe.New())
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Write([]byte(r.Header.Get("X-Forwarded-Proto") + " " + r.Host))
	}))
	t.Cleanup(server.Close)
	run := func(request *pb.Probe) *pb.Probed {
		request.TimeoutSeconds = hosttest.Patience.Seconds()
		result, err := node.Messenger().Ask(t.Context(), messenger.Self(), request)
		if err != nil {
			t.Fatal(err)
		}
		return result.(*pb.Probed)
	}
	address := server.Listener.Addr().String()
	for origin, want := range map[string]string{"https://shop.test": "https shop.test", "https://": "https " + address, "": " " + address} {
		if got := run(&pb.Probe{Protocol: "HTTP", Address: address, Origin: origin, KeepResponse: true}); got.GetResponse().GetBody() != want {
			t.Errorf("origin %q: got %v, want %q", origin, got, want)
		}
	}
	if got := run(&pb.Probe{Protocol: "TCP", Address: "127.0.0.1:1", RoutedPort: true}); !got.RoutedPort || !got.Refused {
		t.Errorf("closed port: got %v", got)
	}
}

// A task is healthy if it responds with a status code from 200 to 399, or accepts a TCP connection.
func TestProbes(t *testing.T) {
	node := live.NewNode(live.Config{Address: "127.0.0.1:0"})
	t.Cleanup(func() { node.Stop(context.Background()) })
	messenger, err := node.Open("probes", probe.New())
	if err != nil {
		t.Fatal(err)
	}
	serve := func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/moved":
			http.Redirect(w, r, "/broken", http.StatusFound)
		case "/broken", "/a%2Fb": // the second path results from double escaping
			w.WriteHeader(http.StatusInternalServerError)
		case "/slow":
			<-r.Context().Done()
		}
	}
	plain := httptest.NewServer(http.HandlerFunc(serve))
	t.Cleanup(plain.Close)
	secure := httptest.NewTLSServer(http.HandlerFunc(serve))
	t.Cleanup(secure.Close)
	gone := httptest.NewServer(nil)
	gone.Close()

	for name, c := range map[string]struct {
		protocol, server, path, failure string
	}{
		"answers":         {"HTTP", plain.URL, "/", ""},
		"answers by TLS":  {"HTTPS", secure.URL, "/?deep=1", ""},
		"leads elsewhere": {"HTTP", plain.URL, "/moved", ""},
		"has odd paths":   {"HTTP", plain.URL, "/a%2Fb", ""},
		"is broken":       {"HTTP", plain.URL, "/broken", "500 Internal Server Error"},
		"takes too long":  {"HTTP", plain.URL, "/slow", "deadline exceeded"},
		"is gone":         {"HTTP", gone.URL, "/", "connection refused"},
		"listens":         {"TCP", plain.URL, "", ""},
		"does not listen": {"TCP", gone.URL, "", "connection refused"},
	} {
		t.Run(name, func(t *testing.T) {
			_, address, _ := strings.Cut(c.server, "://")
			timeout := hosttest.Patience.Seconds()
			if c.path == "/slow" {
				timeout = 0.05
			}
			ctx, cancel := context.WithTimeout(t.Context(), hosttest.Patience)
			defer cancel()
			answer, err := node.Messenger().Ask(ctx, messenger.Self(), &pb.Probe{
				TaskId: "t", Check: 1, Protocol: c.protocol, Address: address, Path: c.path, TimeoutSeconds: timeout,
			})
			if err != nil {
				t.Fatal(err)
			}
			probed := answer.(*pb.Probed)
			if probed.TaskId != "t" || probed.Check != 1 || (probed.Failure == "") != (c.failure == "") || !strings.Contains(probed.Failure, c.failure) {
				t.Errorf("got %q, want %q", probed.Failure, c.failure)
			}
		})
	}
}
