package access_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/calls"
)

// An agent accepts the credentials that the leading master accepts, also while there is none.
func TestMastersDecide(t *testing.T) {
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch name, _, _ := r.BasicAuth(); name {
		case "ann":
			w.Write([]byte(`{"principal":"ann","actions":[]}`))
		case "reader":
			w.Write([]byte(`{"principal":"reader","actions":[],"read_only":true}`))
		case "anyone": // at a master that doesn't require authentication
			w.Write([]byte(`{"principal":"","actions":[]}`))
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer master.Close()
	var leaderless atomic.Bool
	masters := &access.Masters{Client: master.Client(), Leader: func(context.Context) (string, error) {
		if leaderless.Load() {
			return "", errors.New("no leading master")
		}
		return master.URL, nil
	}}
	guard := &access.Guard{Group: access.AgentEndpoints, Authenticators: map[access.Realm][]access.Authenticator{
		access.ReadOnly: {masters}, access.ReadWrite: {masters},
	}}
	var answer *httptest.ResponseRecorder
	status := func(name, endpoint string) int {
		request := httptest.NewRequest(http.MethodGet, endpoint, nil)
		answer = httptest.NewRecorder()
		answer.Header()[calls.CodeHeader] = nil // as by web.EnableCodes
		if name != "" {
			request.SetBasicAuth(name, "secret")
		}
		guard.Protect(endpoint, http.NotFoundHandler()).ServeHTTP(answer, request)
		return answer.Code
	}
	const read, change, allowed = "/state", "/unlisted", http.StatusNotFound
	for _, test := range []struct {
		name, endpoint string
		want           int
	}{
		{"ann", read, allowed}, {"ann", change, allowed},
		{"reader", read, allowed}, {"reader", change, http.StatusForbidden},
		{"bob", read, http.StatusUnauthorized}, {"anyone", read, http.StatusUnauthorized}, {"", read, http.StatusUnauthorized},
	} {
		if got := status(test.name, test.endpoint); got != test.want {
			t.Errorf("%q at %s: status %d, want %d", test.name, test.endpoint, got, test.want)
		}
	}
	const reason = "no leading master can verify"
	if status("bob", read); strings.Contains(answer.Body.String(), reason) || answer.Header().Get(calls.CodeHeader) != "" {
		t.Errorf("a wrong credential: %s", answer.Body)
	}
	leaderless.Store(true)
	if known, unknown := status("ann", read), status("eve", read); known != allowed || unknown != http.StatusUnauthorized || !strings.Contains(answer.Body.String(), reason) {
		t.Errorf("without a leading master: known %d, unknown %d: %s", known, unknown, answer.Body)
	}
	if code := answer.Header().Get(calls.CodeHeader); code != calls.CodeNoLeader {
		t.Errorf("without a leading master: code %q", code)
	}
}

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// Without a leading master, known credentials remain valid, but not for clients that disconnect before the check ends.
func TestDisconnectedClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leaderless atomic.Bool
		masters := &access.Masters{
			Leader: func(context.Context) (string, error) {
				if leaderless.Load() {
					return "", errors.New("no leading master")
				}
				return "http://master", nil
			},
			Client: &http.Client{Transport: roundTrip(func(*http.Request) (*http.Response, error) {
				w := httptest.NewRecorder()
				_, err := w.WriteString(`{"principal":"ann"}`)
				return w.Result(), err
			})},
		}
		principal := func(ctx context.Context) string {
			r := httptest.NewRequestWithContext(ctx, http.MethodDelete, "/", nil)
			r.SetBasicAuth("ann", "secret")
			who, _ := masters.Authenticate(r)
			return who.Name
		}
		if got := principal(t.Context()); got != "ann" {
			t.Errorf("with a leading master: %q", got)
		}
		leaderless.Store(true)
		hosttest.Advance(time.Minute)
		ended, end := context.WithCancel(t.Context())
		end()
		if connected, disconnected := principal(t.Context()), principal(ended); connected != "ann" || disconnected != "" {
			t.Errorf("without a leading master: connected %q, disconnected %q", connected, disconnected)
		}
	})
}

// A daemon learns of a revocation without a request of the client, which could otherwise wait until no master leads.
func TestRevocationOutlastsTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var revoked, leaderless atomic.Bool
		expires := time.Now().Add(30 * time.Minute).Unix()
		masters := &access.Masters{
			Leader: func(context.Context) (string, error) { return "http://master", nil },
			Client: &http.Client{Transport: roundTrip(func(r *http.Request) (*http.Response, error) {
				w := httptest.NewRecorder()
				switch name, _, _ := r.BasicAuth(); {
				case leaderless.Load():
					w.WriteHeader(http.StatusServiceUnavailable)
				case name == "revoked" && revoked.Load():
					w.WriteHeader(http.StatusUnauthorized)
				case name == "expiring":
					fmt.Fprintf(w, `{"principal": "expiring", "expires": %d}`, expires)
				default:
					fmt.Fprintf(w, `{"principal": %q, "read_only": %v}`, name, name == "lowered" && revoked.Load())
				}
				return w.Result(), nil
			})},
		}
		expect := func(mayChange bool, names ...string) {
			t.Helper()
			for _, name := range names {
				r := httptest.NewRequest(http.MethodDelete, "/", nil)
				r.SetBasicAuth(name, "secret")
				if who, err := masters.Authenticate(r); (err == nil && !who.ReadOnly) != mayChange {
					t.Errorf("%s: got %v, %v", name, who, err)
				}
			}
		}
		expect(true, "unused")
		hosttest.Advance(11 * time.Minute)
		expect(true, "valid", "revoked", "lowered", "expiring")
		revoked.Store(true)
		hosttest.Advance(5 * time.Second)
		leaderless.Store(true)
		hosttest.Advance(time.Minute)
		expect(true, "valid", "expiring")
		expect(false, "revoked", "lowered", "unused")
		hosttest.Advance(30 * time.Minute)
		expect(true, "valid")
		expect(false, "expiring")
		hosttest.Advance(30 * time.Minute)
		expect(false, "valid")
	})
}

// slowMaster responds with the state at the time of a request, after the delay for its principal.
type slowMaster struct {
	mu       sync.Mutex
	status   int
	readOnly bool
	delays   map[string]time.Duration
	requests int
}

func (m *slowMaster) set(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

func (m *slowMaster) RoundTrip(r *http.Request) (*http.Response, error) {
	name, _, _ := r.BasicAuth()
	w, delay := httptest.NewRecorder(), time.Duration(0)
	m.set(func() {
		w.WriteHeader(m.status)
		fmt.Fprintf(w, `{"principal": %q, "read_only": %v}`, name, m.readOnly)
		delay = m.delays[name]
		m.requests++
	})
	select {
	case <-time.After(delay):
		return w.Result(), nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func newSlowMaster() (master *slowMaster, mayChange func(name string) bool) {
	master = &slowMaster{status: http.StatusOK, delays: map[string]time.Duration{}}
	masters := &access.Masters{Leader: leaderAddress, Client: &http.Client{Transport: master}}
	return master, func(name string) bool {
		r := httptest.NewRequest(http.MethodDelete, "/", nil)
		r.SetBasicAuth(name, "secret")
		who, err := masters.Authenticate(r)
		return err == nil && !who.ReadOnly
	}
}

// A late response doesn't restore permissions that a newer one has removed.
func TestLateResponse(t *testing.T) {
	for name, reduce := range map[string]func(*slowMaster){
		"revoked": func(m *slowMaster) { m.status = http.StatusUnauthorized },
		"lowered": func(m *slowMaster) { m.readOnly = true },
	} {
		for _, isRecheck := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				master, mayChange := newSlowMaster()
				if isRecheck && !mayChange("ann") {
					t.Fatal("ann is refused at first")
				}
				master.set(func() { master.delays["ann"] = 6 * time.Second })
				if !isRecheck {
					go mayChange("ann")
				}
				hosttest.Advance(5 * time.Second)
				master.set(func() { reduce(master); clear(master.delays) })
				mayChange("ann")
				master.set(func() { master.status = http.StatusServiceUnavailable })
				hosttest.Advance(time.Minute)
				if mayChange("ann") {
					t.Errorf("%s, late recheck %v: ann has the former permissions", name, isRecheck)
				}
			})
		}
	}
}

// A slow check delays no other one, and the requests of a client replace the rechecks.
func TestRechecksAreIndependent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		master, mayChange := newSlowMaster()
		for range 10 {
			mayChange("busy")
			hosttest.Advance(3 * time.Second)
		}
		master.set(func() {
			if master.requests != 10 {
				t.Errorf("10 requests have caused %d checks", master.requests)
			}
		})
		const users = 100
		for n := range users {
			mayChange(fmt.Sprint(n))
			master.set(func() { master.delays[fmt.Sprint(n)] = time.Second / 2 })
		}
		master.set(func() { master.status = http.StatusUnauthorized })
		hosttest.Advance(5 * time.Second)
		master.set(func() { master.status = http.StatusServiceUnavailable; clear(master.delays) })
		for n := range users {
			if mayChange(fmt.Sprint(n)) {
				t.Fatalf("user %d is still accepted", n)
			}
		}
	})
}
