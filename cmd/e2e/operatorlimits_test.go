package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/local"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// Calls of a framework that exceeds its rate limit wait in a queue. If it is full, they are rejected: over HTTP with
// 429, and over the transport by closing the connection. Others are not affected.
func TestRateLimits(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	known := filepath.Join(dir, "credentials")
	write(t, known, "eager secret\ncalm secret\n")
	// The first call of "eager" is accepted, the next one waits for a quarter of an hour, and the queue is full.
	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--credentials="+known, "--authenticate_http_frameworks", "--authenticate_frameworks",
		"--admins=eager,calm", `--rate_limits={"limits":[{"principal":"eager","qps":0.001,"capacity":1}]}`)
	awaitCalls(t, master)
	eager := access.Credential{Principal: "eager", Secret: "secret"}

	v := speak(t, master, "wire", eager)
	defer v.stop()
	if refusal := v.subscribe(shopOf("eager", "eager", "alice", "dev")); refusal != "" {
		t.Fatal(refusal)
	}
	v.messenger.Watch(v.master)
	for range 3 {
		v.messenger.Send(v.master, &schedulerv1.Call{Type: schedulerv1.Call_REVIVE.Enum(), FrameworkId: v.id})
	}
	for cut := false; !cut; {
		select {
		case msg := <-v.heard:
			_, cut = msg.(*local.NodeDisconnected)
		case <-t.Context().Done():
			t.Fatal("the connection is established")
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	answers := make(chan int, 3)
	for range cap(answers) {
		go func() { // one of them may wait in the queue until the test ends
			request, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+master.address+"/api/v1/scheduler", strings.NewReader(`{"type":"REVIVE","framework_id":{"value":"f"}}`))
			request.Header.Set("Content-Type", inJSON)
			request.SetBasicAuth(eager.Principal, eager.Secret)
			if response, err := http.DefaultClient.Do(request); err == nil {
				response.Body.Close()
				answers <- response.StatusCode
			}
		}()
	}
	if got := <-answers; got != http.StatusTooManyRequests {
		t.Errorf("a call above the limit is answered with %d", got)
	}

	for _, way := range []string{"HTTP", "wire"} {
		calm := speak(t, master, way, access.Credential{Principal: "calm", Secret: "secret"})
		defer calm.stop()
		if refusal := calm.subscribe(shopOf("calm", "calm", "alice", "dev")); refusal != "" {
			t.Errorf("%s: %s", way, refusal)
		}
	}
}

// A maintenance schedule of half a megabyte works normally, and survives a restart of the master.
func TestLargeMaintenanceSchedule(t *testing.T) {
	t.Parallel()
	master := start(t, "master", "--work_dir="+t.TempDir())
	const machines = 10_000
	var body bytes.Buffer
	body.WriteString(`{"windows":[{"unavailability":{"start":{"nanoseconds":1}},"machine_ids":[`)
	for i := range machines {
		if i > 0 {
			body.WriteByte(',')
		}
		fmt.Fprintf(&body, `{"hostname":"machine-%05d.%s"}`, i, strings.Repeat("long-", 12)+"name")
	}
	body.WriteString(`]}]}`)
	if body.Len() < 512<<10 {
		t.Fatalf("the schedule has %d bytes", body.Len())
	}
	awaitCalls(t, master)
	if status, text := post(t, "http://"+master.address+"/maintenance/schedule", inJSON, body.Bytes()); status != http.StatusOK {
		t.Fatalf("answered %d: %s", status, text)
	}
	master.kill(syscall.SIGKILL)
	master.restart()
	eventually(t, "the schedule is restored", func() error {
		var schedule struct {
			Windows []struct {
				Machines []struct{} `json:"machine_ids"`
			}
		}
		if err := master.get("/maintenance/schedule", &schedule); err != nil {
			return err
		}
		if len(schedule.Windows) != 1 || len(schedule.Windows[0].Machines) != machines {
			return errors.New("it is not")
		}
		return nil
	})
}
