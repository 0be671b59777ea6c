package election_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

func TestParseSource(t *testing.T) {
	file := filepath.Join(t.TempDir(), "zk")
	if err := os.WriteFile(file, []byte("zk://joe:secret@a:1,b/mesos\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	lines := filepath.Join(t.TempDir(), "masters")
	if err := os.WriteFile(lines, []byte("a:5050\r\nb:5050,\nc:5050\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"file://" + lines:             "a:5050,b:5050,c:5050",
		"zk://joe:secret@a,b:2/mesos": "zk://a:2181,b:2/mesos",
		"10.0.0.1:5050":               "10.0.0.1:5050",
		"master@10.0.0.1:5050":        "10.0.0.1:5050",
		"a:5050, b:5050":              "a:5050,b:5050",
		"file://" + file:              "zk://a:1,b:2181/mesos",
	} {
		source, err := election.ParseSource(text, election.SourceOptions{})
		if err != nil || source.String() != want {
			t.Errorf("ParseSource(%q) = %v, %v, want %s", text, source, err, want)
		}
	}
	for _, text := range []string{"", "host", "host:", ":5050", "host:port", "a:1,,b:2", "file:///nowhere", "http://a:5050"} {
		if _, err := election.ParseSource(text, election.SourceOptions{}); !errors.Is(err, election.ErrInvalidSource) {
			t.Errorf("ParseSource(%q) fails with %v, want ErrInvalidSource", text, err)
		}
	}
}

// All sources close their channel when the context ends. Otherwise their readers would never stop.
func TestSourcesAreCanceledByContext(t *testing.T) {
	for _, text := range []string{"127.0.0.1:1", "127.0.0.1:1,127.0.0.1:1", "zk://127.0.0.1:1/mesos"} {
		source, err := election.ParseSource(text, election.SourceOptions{})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		standings, late := source.Watch(ctx, zerolog.Nop()), time.After(patience)
		cancel()
		for open := true; open; {
			select {
			case _, open = <-standings:
			case <-late:
				t.Fatalf("%s is still watched", text)
			}
		}
	}
}

// Any running master in the list reports the leader, and is queried repeatedly.
func TestListOfMasters(t *testing.T) {
	var leader atomic.Value
	leader.Store("")
	standby := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if leader.Load() == "" {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Location", "//"+leader.Load().(string))
		w.WriteHeader(http.StatusTemporaryRedirect)
	}))
	defer standby.Close()
	source, err := election.ParseSource("127.0.0.1:1,"+strings.TrimPrefix(standby.URL, "http://"), election.SourceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	standings := source.Watch(t.Context(), zerolog.Nop())
	for _, address := range []string{"10.0.0.1:5050", "10.0.0.2:5050"} {
		leader.Store(address)
		select {
		case now := <-standings:
			if now.Leader.GetPid() != "master@"+address {
				t.Errorf("%v is the leader, want %s", now.Leader, address)
			}
		case <-time.After(patience):
			t.Fatalf("%s was not detected as the leader", address)
		}
	}
}

// redirects simulates masters that redirect to the leader, without a network.
type redirects struct{ leader atomic.Value }

func (r *redirects) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusTemporaryRedirect, Header: http.Header{"Location": {"//" + r.leader.Load().(string)}}, Body: http.NoBody}, nil
}

// After a broken connection, a list of masters is queried immediately and more often, until it reports another leader.
func TestAlertListOfMasters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		masters := &redirects{}
		masters.leader.Store("10.0.0.1:5050")
		source, err := election.ParseSource("10.0.0.1:5050,10.0.0.2:5050", election.SourceOptions{Client: &http.Client{Transport: masters}})
		if err != nil {
			t.Fatal(err)
		}
		broken := make(chan struct{}, 1)
		standings := election.Alert(source, broken).Watch(t.Context(), zerolog.Nop())
		<-standings
		broken <- struct{}{}
		const electionTime = 150 * time.Millisecond
		hosttest.Advance(electionTime)
		masters.leader.Store("10.0.0.2:5050")
		changed := time.Now()
		for now := range standings {
			if now.Leader.GetPid() == "master@10.0.0.2:5050" {
				break
			}
		}
		// The pause is random: up to 200 ms and a quarter of the time since the connection broke. Without the alert, it is a second.
		if took := time.Since(changed); took > 200*time.Millisecond+electionTime/4 {
			t.Errorf("the new leader was detected after %v", took)
		}
	})
}

// The roster contains the masters in ZooKeeper, beginning with the leader, or the configured ones.
func TestRoster(t *testing.T) {
	url := zktest.Start(t, 1).URL("/mesos")
	first := newMaster(t, "first").join(url, never)
	await(t, first.Group, "the first one to lead", leading)
	second := newMaster(t, "second").join(url, never)
	await(t, second.Group, "two masters", func(s election.Status) bool { return s.Masters == 2 && leads(first)(s) })
	for text, want := range map[string]string{
		url: first.listener.Addr().String() + " " + second.listener.Addr().String(), "10.0.0.1:5050": "10.0.0.1:5050", "a:1,b:1": "a:1 b:1",
	} {
		source, err := election.ParseSource(text, election.SourceOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if roster, err := election.Roster(t.Context(), source, zerolog.Nop()); err != nil || strings.Join(roster, " ") != want {
			t.Errorf("%s: %v, %v, want %s", text, roster, err, want)
		}
	}
}

// members simulates a network with these masters, each of which reports itself as the leader.
type members []string

func (m members) RoundTrip(r *http.Request) (*http.Response, error) {
	if !slices.Contains(m, r.URL.Host) {
		return nil, errors.New("connection refused")
	}
	header := http.Header{"Location": {"//" + r.URL.Host}, "Troupe-Masters": {strings.Join(m, ",")}}
	return &http.Response{StatusCode: http.StatusTemporaryRedirect, Header: header, Body: http.NoBody}, nil
}

// All masters of the list are replaced one by one. Expect: the next one is always found, also by a restarted daemon
// with the old list. A new configured list replaces the stored one.
func TestReplacedMastersAreFollowed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "masters")
	first := func(list string, up members) string {
		t.Helper()
		source, err := election.ParseSource(list, election.SourceOptions{MastersFile: file, Follow: true, Client: &http.Client{Transport: up}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		select {
		case now := <-source.Watch(ctx, zerolog.Nop()):
			return now.Leader.GetPid()
		case <-time.After(patience):
			t.Fatal("nothing is published")
			return ""
		}
	}
	for _, is := range []struct {
		list string
		up   members
		want string
	}{
		{"a:1,b:1", members{"b:1", "c:1"}, "master@b:1"},
		{"a:1,b:1", members{"c:1", "d:1"}, "master@c:1"},
		{"a:1,b:1", members{"d:1"}, "master@d:1"},
		{"x:1,y:1", members{"d:1", "y:1"}, "master@y:1"},
		{"z:1", members{"z:1", "d:1"}, "master@z:1"},
		{"z:1", members{"d:1"}, "master@d:1"},
	} {
		if got := first(is.list, is.up); got != is.want {
			t.Errorf("%s with %v running: %q leads, want %q", is.list, is.up, got, is.want)
		}
	}
}
