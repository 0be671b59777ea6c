package snapshotapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// responseWithDeadline refuses writes after its deadline, like a connection.
type responseWithDeadline struct {
	*httptest.ResponseRecorder
	deadline time.Time
}

func (w *responseWithDeadline) SetWriteDeadline(deadline time.Time) error {
	w.deadline = deadline
	return nil
}

func (w *responseWithDeadline) Write(p []byte) (int, error) {
	if time.Now().After(w.deadline) {
		return 0, os.ErrDeadlineExceeded
	}
	return w.ResponseRecorder.Write(p)
}

func TestOutcomeOfLongJobArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		response := &responseWithDeadline{ResponseRecorder: httptest.NewRecorder()}
		web.NewWatch(func(string, int64) {}, zerolog.Nop()).Serve(response, httptest.NewRequest(http.MethodPost, snapshots.Path+"/check", nil),
			http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				sendOutcome(w, r, func() *snapshots.Outcome {
					<-time.After(time.Hour)
					return &snapshots.Outcome{Parts: 12}
				})
			}))
		if got := strings.TrimSpace(response.Body.String()); got != `{"parts":12}` {
			t.Errorf("the response is %q", got)
		}
	})
}

// loadingActor refuses all requests before a time.
type loadingActor struct {
	actors.Messenger
	loaded time.Time
}

func (a loadingActor) Ask(context.Context, actors.PID, actors.Message) (actors.Message, error) {
	if time.Now().Before(a.loaded) {
		return &snapshots.Outcome{Status: http.StatusServiceUnavailable, Error: calls.NotLoaded}, nil
	}
	return &snapshots.Outcome{}, nil
}

func TestRequestsWaitForActorsOfNewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for delay, want := range map[time.Duration]string{time.Second: "", time.Hour: calls.NotLoaded} {
			server := New(Config{Messenger: loadingActor{loaded: time.Now().Add(delay)}})
			if got := server.askSnapshotter(t.Context(), &snapshots.CheckRepository{}).Error; got != want {
				t.Errorf("loaded after %v: got the error %q, want %q", delay, got, want)
			}
		}
	})
}

// A restarted snapshotter cancels only its own jobs, which count as running until their agents have stopped them.
func TestAbandonJobs(t *testing.T) {
	s := New(Config{})
	s.grant(&snapshots.Job{Id: "prune"}).ofSnapshotter = true
	s.grant(&snapshots.Job{Id: "setup"})
	for range 2 {
		if running := s.abandonJobs().Running; running != 1 {
			t.Errorf("%d jobs are running, want 1", running)
		}
	}
	for id, continues := range map[string]bool{"prune": false, "setup": true} {
		if _, err := s.renew(&snapshots.JobReport{Id: id}, true); (err == nil) != continues {
			t.Errorf("renewal of %s: %v", id, err)
		}
	}
}
