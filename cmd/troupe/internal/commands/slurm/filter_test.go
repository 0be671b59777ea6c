package slurm

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/user"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// A job in an image has no Unix user, and belongs to the principal that has submitted it.
func TestOwnJobsIncludeThoseInImages(t *testing.T) {
	caller, err := user.Current()
	if err != nil {
		hosttest.Need(t, "a user with an entry in /etc/passwd: "+err.Error())
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/rights" {
			fmt.Fprint(w, `{"principal": "token:ann"}`)
			return
		}
		fmt.Fprintf(w, `{"jobs": [
			{"id": 1, "principal": "token:ann", "job": {"user": %q}}, {"id": 2, "principal": "token:ann", "job": {"user": "somebody"}},
			{"id": 3, "principal": "token:ann", "job": {"image": "train"}}, {"id": 4, "principal": "token:bob", "job": {"image": "train"}}]}`, caller.Username)
	}))
	defer server.Close()
	c := batchjobs.Client{Leader: cli.Endpoint{Access: cli.Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}}
	for _, test := range []struct {
		filter filter
		want   string
	}{
		{filter{mine: true}, "1 3"},
		{filter{users: []string{caller.Username}}, "1 3"},
		{filter{users: []string{caller.Uid}}, "1 3"},
		{filter{users: []string{"somebody"}}, "2"},
	} {
		rows, err := test.filter.rows(t.Context(), c)
		if got := strings.Join(jobIDs(rows), " "); err != nil || got != test.want {
			t.Errorf("%+v: got the jobs %q, %v; want %q", test.filter, got, err, test.want)
		}
	}
}

func TestRequeuedItemHasNoElapsedTime(t *testing.T) {
	for state, want := range map[pb.State]time.Duration{pb.State_FAILED: time.Minute, pb.State_WAITING: 0} {
		if got := (row{item: &pb.Item{State: state, Started: 100, Ended: 160}}).elapsed(); got != want {
			t.Errorf("an item in the state %v has run for %v, want %v", state, got, want)
		}
	}
}

func TestFiltersAcceptAllStates(t *testing.T) {
	// These are in the manual of squeue.
	const states = `BF BOOT_FAIL CA CANCELLED CD COMPLETED CF CONFIGURING CG COMPLETING DL DEADLINE F FAILED NF NODE_FAIL OOM OUT_OF_MEMORY PD PENDING
		PR PREEMPTED R RUNNING RD RESV_DEL_HOLD RF REQUEUE_FED RH REQUEUE_HOLD RQ REQUEUED RS RESIZING RV REVOKED SI SIGNALING SE SPECIAL_EXIT
		SO STAGE_OUT ST STOPPED S SUSPENDED TO TIMEOUT`
	if err := (&filter{states: strings.Fields(strings.ToLower(states))}).normalize(); err != nil {
		t.Error(err)
	}
}
