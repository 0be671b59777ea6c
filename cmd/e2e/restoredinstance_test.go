package e2e

import (
	"bytes"
	"io"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// lateElection repeats the last result of the election to an instance while isLate is set. It keeps the status of its last subscription.
type lateElection struct {
	isLate       atomic.Bool
	result       atomic.Pointer[[]byte]
	subscription atomic.Int32
}

func (l *lateElection) RoundTrip(r *http.Request) (*http.Response, error) {
	call := &local.InstanceCall{}
	if r.URL.Path == "/instances" {
		body, _ := r.GetBody()
		content, _ := io.ReadAll(body)
		_ = proto.Unmarshal(content, call)
	}
	if call.GetStand() != nil && l.isLate.Load() {
		return &http.Response{StatusCode: ok, Request: r, Body: io.NopCloser(bytes.NewReader(*l.result.Load()))}, nil
	}
	response, err := http.DefaultTransport.RoundTrip(r)
	switch {
	case err != nil, response.StatusCode == http.StatusServiceUnavailable:
	case call.GetStand() != nil:
		defer response.Body.Close()
		result, _ := io.ReadAll(response.Body)
		l.result.Store(&result)
		response.Body = io.NopCloser(bytes.NewReader(result))
	case r.URL.Path == "/api/v1/scheduler" && r.Header.Get("Mesos-Stream-Id") == "":
		l.subscription.Store(int32(response.StatusCode))
	}
	return response, err
}

type idleScheduler struct{}

func (idleScheduler) Offers(*framework.Session, []*mesos.Offer)    {}
func (idleScheduler) Update(*framework.Session, *mesos.TaskStatus) {}

// An instance that was elected before a restore reaches the new leader before it notices the end of its term. Its former ID must not
// become a second, disconnected framework.
func TestInstanceOfReplacedStateIsRefused(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	e, election := electThemselves(t, 1, 0), &lateElection{}
	file, master := filepath.Join(t.TempDir(), "backup"), e.leader()
	eventually(t, "a backup is made", func() error {
		got := troupe(t, nil, "backup", "--master="+e.zk, file)
		return errorUnless(got.status == 0, got)
	})
	instance := &driver.Instance{ByMasters: true, Address: "127.0.0.1:" + freePort(t)}
	go instance.Run(t.Context(), driver.Options{
		Info: &mesos.FrameworkInfo{Name: new("later"), FailoverTimeout: new(3600.0)}, Log: zerolog.Nop(),
		HTTP: &client.Config{Masters: []string{master.address}, Client: &http.Client{Transport: election}},
	}, func() framework.Scheduler { return idleScheduler{} })
	awaitSubscription := func() int32 {
		eventually(t, "the instance subscribes", func() error { return errorUnless(election.subscription.Load() != 0) })
		return election.subscription.Swap(0)
	}
	awaitSubscription()

	election.isLate.Store(true)
	if got := troupe(t, nil, "restore", file, "--force", "--masters="+e.zk); got.status != 0 {
		t.Fatal(got)
	}
	if status, known := awaitSubscription(), frameworks(t, master).Frameworks; status != http.StatusConflict || len(known) > 0 {
		t.Fatalf("the subscription has the status %d, and the master knows %+v", status, known)
	}
	election.isLate.Store(false)
	eventually(t, "the instance registers again", func() error {
		known := frameworks(t, master).Frameworks
		return errorUnless(len(known) == 1, known)
	})
}
