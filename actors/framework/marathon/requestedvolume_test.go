package marathon_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/encoding/prototext"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// requestedVolumes contains the requests in the master's reports, and Marathon's last response to them.
type requestedVolumes struct {
	requests []*wire.VolumeRequest
	managed  *wire.ManagedVolumes
}

// runRequests handles the commands requests, whose input is a wire.VolumesSynced, and managed, which prints what the master knows.
func (w *world) runRequests(t *testing.T, d *datadriven.TestData) bool {
	switch d.Cmd {
	case "requests":
		report := &wire.VolumesSynced{}
		if err := prototext.Unmarshal([]byte(d.Input), report); err != nil {
			t.Fatal(err)
		}
		w.requested.requests, w.members.hosts = report.Requests, report.Hosts
		w.reports++
		w.receive(client, &local.SyncVolumesDue{})
	case "managed":
		w.see(w.rt.Advance(time.Second))
		for _, wanted := range w.requested.managed.GetWanted() {
			fmt.Fprintf(&w.out, "%s on '%s', %d MB, single writer: %t\n", wanted.Name, wanted.AgentId, wanted.Size, wanted.SingleWriter)
		}
		for _, unmet := range w.requested.managed.GetUnmet() {
			fmt.Fprintln(&w.out, "unmet:", unmet.Problem)
		}
	default:
		return false
	}
	return true
}

// The volumes of confined frameworks count towards the limit of their group, like those of its deployers.
func TestRequestedVolumesAreLimited(t *testing.T) {
	w := newLimitedWorld(t)
	w.accepts("call ChangeVolume", `kind: CREATE id: "/shop/dev/own"`)
	var requests strings.Builder
	for n := range 500 {
		fmt.Fprintf(&requests, `requests { name: "/shop/dev/v%d" create {} confined: true } `, n)
	}
	w.do("requests", requests.String()+`requests { name: "/shop/dev/admin" create {} }`)
	got := w.do("managed", "")
	if n := strings.Count(got, "single writer: true"); n != 500 || !strings.Contains(got, "unmet: volume /shop/dev/v499 isn't created: ") || !strings.Contains(got, "501 generations") {
		t.Errorf("got %d volumes with a single writer, want 499 and that of the admin: …%s", n, got[max(0, len(got)-500):])
	}
}
