package cli

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/service"
)

// Calls are repeated while a new leader recovers. Other refusals are returned at once, since the call may have had an effect.
func TestCallsOfStartingMasters(t *testing.T) {
	for _, test := range []struct {
		text     string
		refusals int
		want     string // part of the error
	}{
		{"No leader elected", 2, ""},
		{"Master has not finished recovery", 2, ""},
		{"No answer from master: deadline exceeded", 1, "No answer from master"},
	} {
		calls := 0
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if calls++; calls <= test.refusals {
				http.Error(w, test.text, http.StatusServiceUnavailable)
			}
		}))
		defer server.Close()
		endpoint := Endpoint{Access: Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}
		_, err := endpoint.MasterCall(t.Context(), masterv1.Call_GET_HEALTH)
		if (err != nil) != (test.want != "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v after %d calls", test.text, err, calls)
		}
	}
}

// Each attempt has the whole body. A stream is sent only once.
func TestRequestsToStartingMasters(t *testing.T) {
	for _, test := range []struct {
		body io.Reader
		want string
	}{
		{nil, "[][]"},
		{bytes.NewReader([]byte("sesame")), "[sesame][sesame]"},
		{io.MultiReader(strings.NewReader("sesame")), "[sesame]"},
	} {
		received := ""
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			isFirst := received == ""
			if received += "[" + string(body) + "]"; isFirst {
				http.Error(w, "Master has not finished recovery", http.StatusServiceUnavailable)
			}
		}))
		endpoint := Endpoint{Access: Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}
		err := endpoint.Exchange(t.Context(), http.MethodPut, "/secrets/db", test.body, nil)
		server.Close()
		if received != test.want || (err == nil) != strings.Contains(test.want, "][") {
			t.Errorf("the master received %s, want %s; error: %v", received, test.want, err)
		}
	}
}

// Only the server must respond in time. A pager, for example, reads the rest of a long file when its user continues.
func TestSlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, watch := withTimeout(t.Context(), nil)
		watch.body = io.NopCloser(strings.NewReader("ab"))
		defer watch.Close()
		for range 2 {
			if _, err := watch.Read(make([]byte, 1)); err != nil {
				t.Error(err)
			}
			hosttest.Advance(2 * silence)
		}
		if err := watch.ctx.Err(); err != nil {
			t.Errorf("the connection was closed: %v", err)
		}
	})
}

// leaderAt returns the leading master at this address. The next one leads after it.
func leaderAt(address string, next Endpoint) Endpoint {
	leader := Endpoint{Access: Access{Scheme: "http", Client: &http.Client{}}, Address: address}
	leader.leading = &leading{find: func(context.Context) (Endpoint, error) { return next, nil }}
	leader.leading.address.Store(&leader.Address)
	return leader
}

// Commands that run for long, such as `troupe agents --watch`, continue with the next leading master. The request that
// fails isn't repeated, because the next master may not know all agents and tasks yet.
func TestNextLeader(t *testing.T) {
	start := func() *httptest.Server {
		server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		t.Cleanup(server.Close)
		return server
	}
	first := start()
	leader := leaderAt(first.Listener.Addr().String(), Endpoint{Address: start().Listener.Addr().String()})
	for i, want := range []int{0, StatusUnreachable, 0} {
		if i == 1 {
			first.Close()
		}
		_, err := leader.MasterCall(t.Context(), masterv1.Call_GET_HEALTH)
		if err == nil && want != 0 || err != nil && StatusOf(ForScripts(err)) != want {
			t.Errorf("call %d: %v, want status %d", i+1, err, want)
		}
	}
}

// The host of the leading master disappears before it has responded. The command notices this long before the timeout of
// a response.
func TestLostHost(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	lost, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lost.Close()
	control, err := lost.(*net.TCPListener).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	// The kernel accepts one connection, and then drops all packets of new ones.
	control.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) })
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	_, err = leaderAt(lost.Addr().String(), Endpoint{}).MasterCall(t.Context(), masterv1.Call_GET_HEALTH)
	if took := time.Since(began); StatusOf(ForScripts(err)) != StatusUnreachable || took > silence/2 {
		t.Errorf("got %v after %v", err, took)
	}
}

// The name of a framework doesn't overrule the kind that it declares.
func TestFrameworksOfAnotherKindAreIgnored(t *testing.T) {
	listed := &masterv1.Response{GetFrameworks: &masterv1.Response_GetFrameworks{}}
	for name, kind := range map[string]string{"marathon-jobs": service.Chronos, "apps": service.Marathon} {
		info := &mesos.FrameworkInfo{Name: &name, WebuiUrl: new("http://" + name)}
		service.Declare(info, kind)
		listed.GetFrameworks.Frameworks = append(listed.GetFrameworks.Frameworks, &masterv1.Response_GetFrameworks_Framework{FrameworkInfo: info})
	}
	if found := frameworksFor(service.Marathon, listed); len(found) != 1 || found[0].FrameworkInfo.GetName() != "apps" {
		t.Errorf("got %v, want apps", found)
	}
}
