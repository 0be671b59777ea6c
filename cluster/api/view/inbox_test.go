package view_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// A view applies changes in its own goroutine. A reader that is notified of a change must still see it.
func TestReadsIncludeEarlierMessages(t *testing.T) {
	node := live.NewNode(live.Config{Address: "127.0.0.1:0", Log: zerolog.Nop()})
	v := view.NewOfMaster(time.Now)
	messenger, err := node.Open("view", v)
	if err != nil {
		t.Fatal(err)
	}
	defer messenger.Close()
	leader := func() string { return v.Self().GetLeader().GetId() }
	read := ""
	reads := v.Fresh(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { read = leader() }))
	for i := range 1000 {
		id := fmt.Sprint("master-", i)
		node.Messenger().Send(messenger.Self(), &local.MasterViewChanged{Facts: []*local.MasterFact{{Fact: &local.MasterFact_Master{
			Master: &local.MasterChanged{Leader: &mesos.MasterInfo{Id: proto.String(id)}},
		}}}})
		if i == 0 { // the view is open after its first message
			for leader() != id {
				runtime.Gosched()
			}
		}
		reads.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/state", nil))
		if read != id {
			t.Fatalf("change %d was sent, %q was read", i, read)
		}
	}
}
