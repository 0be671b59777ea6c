package cli

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// If another service answers, the error says so, instead of only reporting that something doesn't exist.
func TestResponseOfOtherService(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/v2/info", func(http.ResponseWriter, *http.Request) {})
	server := httptest.NewServer(mux)
	defer server.Close()
	for _, test := range []struct{ flag, sign, want string }{
		{"marathon", "/v2/info", "service returned 404 Not Found"},
		{"chronos", "/v1/scheduler/leader", "no Chronos at " + server.URL + "; set --chronos to its address"},
	} {
		service := Service{Flag: test.flag, Address: server.URL, Sign: test.sign}
		if _, err := service.Send(t.Context(), http.MethodGet, "/job/none", nil); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", test.flag, err, test.want)
		}
	}
}

// A new user has no cluster yet, and doesn't know what Marathon is.
func TestServiceWithoutCluster(t *testing.T) {
	server := httptest.NewServer(nil)
	server.Close()
	for address, advisesHostAdd := range map[string]bool{"": true, server.URL: false} {
		service := Service{Flag: "marathon", Address: address, Default: server.URL, Cluster: &Cluster{places: map[string]place{"marathon": {}}}}
		_, err := service.Send(t.Context(), http.MethodGet, "/v2/apps", nil)
		if err == nil || strings.Contains(err.Error(), "`troupe host add`") != advisesHostAdd {
			t.Errorf("with the address %q: %v", address, err)
		}
	}
}

// Commands that run for long, such as `troupe app update`, wait until the next leading master knows the service.
func TestServiceAfterFailover(t *testing.T) {
	start := func(unknown int) (*httptest.Server, Endpoint) {
		mux := http.NewServeMux()
		mux.HandleFunc("/services", func(w http.ResponseWriter, _ *http.Request) {
			if unknown--; unknown < 0 {
				io.WriteString(w, `{"services": [{"kind": "marathon", "path": "/service"}]}`)
			}
		})
		mux.HandleFunc("/api/v1", func(http.ResponseWriter, *http.Request) {}) // no frameworks
		mux.HandleFunc("/service/", func(http.ResponseWriter, *http.Request) {})
		server := httptest.NewServer(mux)
		t.Cleanup(server.Close)
		return server, Endpoint{Access: Access{Scheme: "http", Client: &http.Client{}}, Address: server.Listener.Addr().String()}
	}
	for _, method := range []string{http.MethodGet, http.MethodPatch} {
		first, leader := start(0)
		_, next := start(2)
		leader.leading = &leading{find: func(context.Context) (Endpoint, error) { return next, nil }}
		leader.leading.address.Store(&leader.Address)
		service := Service{Flag: "marathon", Cluster: &Cluster{leader: &leader}}
		if _, err := service.Send(t.Context(), http.MethodGet, "/v2/apps/web", nil); err != nil {
			t.Fatal(err)
		}
		first.Close()
		if _, err := service.Send(t.Context(), method, "/v2/apps/web", nil); err != nil {
			t.Errorf("%s after the failover: %v", method, err)
		}
	}
}

// A change is only sent again if the service can't have received it, and a command that never reached the service doesn't
// wait for it.
func TestRepeatedRequests(t *testing.T) {
	var changes atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/services":
			io.WriteString(w, `{"services": [{"kind": "marathon", "path": "/service"}]}`)
		case r.URL.Path == "/service/works":
		default:
			if r.Method == http.MethodPatch {
				changes.Add(1)
			}
			panic(http.ErrAbortHandler)
		}
	}))
	defer server.Close()
	leader := Endpoint{Access: Access{Scheme: "http", Client: &http.Client{}}, Address: server.Listener.Addr().String()}
	service := Service{Flag: "marathon", Cluster: &Cluster{leader: &leader}}
	for i, request := range []struct{ method, path string }{{http.MethodGet, "/fails"}, {http.MethodGet, "/works"}, {http.MethodPatch, "/fails"}} {
		_, err := service.Send(t.Context(), request.method, request.path, nil)
		if (err == nil) != (request.path == "/works") {
			t.Errorf("request %d: %v", i+1, err)
		}
	}
	if sent := changes.Load(); sent != 1 {
		t.Errorf("the service received the change %d times", sent)
	}
}

// A command that starts right after a failover waits for the service, unless the election was long ago.
func TestServiceDuringFailover(t *testing.T) {
	for elected, wantFound := range map[time.Time]bool{time.Now(): true, time.Now().Add(-time.Hour): false} {
		var asked atomic.Bool
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			call, answer := &masterv1.Call{}, &masterv1.Response{}
			body, _ := io.ReadAll(r.Body)
			switch proto.Unmarshal(body, call); {
			case r.URL.Path == "/services" && asked.Load():
				io.WriteString(w, `{"services": [{"kind": "marathon", "path": "/service"}]}`)
				return
			case call.GetType() == masterv1.Call_GET_MASTER:
				asked.Store(true)
				answer.GetMaster = &masterv1.Response_GetMaster{ElectedTime: new(float64(elected.Unix()))}
			case call.GetType() == masterv1.Call_GET_FRAMEWORKS:
				answer.GetFrameworks = &masterv1.Response_GetFrameworks{Frameworks: []*masterv1.Response_GetFrameworks_Framework{{
					FrameworkInfo: &mesos.FrameworkInfo{Name: new("marathon"), User: new("")}, Active: new(false), Connected: new(false), Recovered: new(true),
				}}}
			}
			encoded, _ := proto.Marshal(answer)
			w.Write(encoded)
		}))
		leader := Endpoint{Access: Access{Scheme: "http", Client: &http.Client{}}, Address: server.Listener.Addr().String()}
		_, err := Service{Flag: "marathon", Cluster: &Cluster{leader: &leader}}.Send(t.Context(), http.MethodPatch, "/v2/apps/web", nil)
		server.Close()
		if wantFound && err != nil || !wantFound && !IsNotFound(err) {
			t.Errorf("elected at %v: %v", elected, err)
		}
	}
}
