package detector

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/calls"
)

// countingMasters redirects all queries to a:5050.
type countingMasters struct {
	members     atomic.Value
	queries     atomic.Int32
	isConnected atomic.Bool
	isSlow      atomic.Bool
}

func (m *countingMasters) RoundTrip(r *http.Request) (*http.Response, error) {
	m.queries.Add(1)
	if m.isSlow.Load() {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	m.isConnected.Store(true)
	header := http.Header{"Location": {"//a:5050"}, calls.MastersHeader: {m.members.Load().(string)}}
	return &http.Response{StatusCode: http.StatusTemporaryRedirect, Header: header, Body: http.NoBody, Request: r}, nil
}

func (m *countingMasters) CloseIdleConnections() { m.isConnected.Store(false) }

func TestConfirmedLeaderIsNotQueried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		masters, broken := &countingMasters{}, make(chan struct{})
		masters.members.Store("a:5050,b:5050")
		source, err := election.ParseSource("a:5050,b:5050", election.SourceOptions{Client: &http.Client{Transport: masters}})
		if err != nil {
			t.Fatal(err)
		}
		var isSilent atomic.Bool
		election.Alert(source, broken).(confirmable).ConfirmedBy(func(known []string) time.Duration {
			if isSilent.Load() || strings.Join(known, ",") != masters.members.Load() {
				return 0
			}
			return time.Hour
		}).Watch(t.Context(), zerolog.Nop())
		expect := func(state string, period time.Duration, least, most int32) {
			t.Helper()
			hosttest.Advance(period)
			synctest.Wait()
			if got := masters.queries.Swap(0); got < least || got > most {
				t.Errorf("%s: got %d queries in %v, want %d to %d", state, got, period, least, most)
			}
		}
		if expect("confirmed", time.Minute, 1, 1); masters.isConnected.Load() {
			t.Error("the unused connection is open")
		}
		masters.members.Store("a:5050,b:5050,c:5050")
		expect("new master", time.Second, 1, 1)
		expect("confirmed again", time.Minute, 0, 0)
		isSilent.Store(true)
		expect("silent leader", 5*time.Second, 5, 5)
		isSilent.Store(false)
		broken <- struct{}{}
		expect("broken connection", 5*time.Second, 5, 31)
		expect("repair", 10*time.Minute, 1, 3)
	})
}

func TestConfirmedLeaderOutlastsFailedQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		masters := &countingMasters{}
		masters.members.Store("a:5050,b:5050")
		source, err := election.ParseSource("a:5050,b:5050", election.SourceOptions{Client: &http.Client{Transport: masters}})
		if err != nil {
			t.Fatal(err)
		}
		silence := time.Now().Add(time.Hour)
		statuses := source.(confirmable).ConfirmedBy(func([]string) time.Duration { return time.Until(silence) }).Watch(t.Context(), zerolog.Nop())
		<-statuses
		masters.isSlow.Store(true)
		if next := <-statuses; next.Leader != nil || time.Since(silence).Abs() > 5*time.Second {
			t.Errorf("got the leader %v at %v from its silence", next.Leader, time.Since(silence))
		}
	})
}
