package portfeed

import (
	"errors"
	"fmt"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// The guard gets a table only when it has the requested groups and comes from the current master. Repeated reports cause no
// messages.
func TestReport(t *testing.T) {
	sent := make(chan *local.HostChanged, 10)
	f := New(func(msg actors.Message) { sent <- msg.(*local.HostChanged) })
	receive := func(msg actors.Message) { f.Receive(nil, actors.PID{}, msg) }
	report := routing.PortReport{NeedsTable: true, Groups: []string{"/shop"}}
	if _, err := f.Report(t.Context(), report); !errors.Is(err, errNoMaster) {
		t.Fatalf("before the registration: %v", err)
	}
	receive(&local.PortSourceChanged{Source: local.PortSourceChanged_MESSAGES})
	receive(&wire.ChangePorts{First: true, Change: &routing.PortChange{AddedGroups: (<-sent).Subscription.Groups}})

	report.Groups = []string{"/blog"}
	go func() {
		<-sent
		receive(&wire.ChangePorts{Change: &routing.PortChange{
			AddedGroups: []string{"/blog"}, RemovedGroups: []string{"/shop"}, Ports: []*routing.GroupPorts{{Group: "/blog", AgentId: "S1", Ports: []uint32{31000}}},
		}})
	}()
	table, err := f.Report(t.Context(), report)
	if err != nil || fmt.Sprint(table.Open) != "map[*:[] /blog:[{S1 31000}]]" || len(f.Changed()) == 0 {
		t.Fatalf("got %v, %v", table, err)
	}
	report.Version = table.Version
	if table, err := f.Report(t.Context(), report); table != nil || err != nil || len(sent) > 0 {
		t.Errorf("without a change: %v, %v, and %d messages", table, err, len(sent))
	}

	receive(&local.PortSourceChanged{})
	if _, err := f.Report(t.Context(), report); !errors.Is(err, errNoMaster) {
		t.Errorf("without a master: %v", err)
	}
	if _, err := f.Report(t.Context(), routing.PortReport{}); err != nil {
		t.Error(err)
	}
	if last := (<-sent).Subscription; last == nil || len(last.Groups) > 0 {
		t.Errorf("without containers, the subscription is %v instead of only the hosts", last)
	}
}
