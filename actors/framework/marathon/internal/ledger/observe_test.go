package ledger

import (
	"testing"

	"github.com/troupe-project/troupe/messages/wire"
)

// The creation of a volume was lost with its agent. Only the return of the host shows that, and only if no task can have used the volume.
func TestCreationLostWithAgent(t *testing.T) {
	successor := []*wire.VolumeHost{{AgentId: "new", Host: "h1"}}
	for _, test := range []struct {
		name           string
		hosts          []*wire.VolumeHost
		created, waits bool
	}{
		{name: "host is absent", waits: true},
		{name: "host has returned", hosts: successor},
		{name: "volume has existed", hosts: successor, created: true, waits: true},
	} {
		w := &world{T: t, Ledger: &Ledger{}, stored: map[string]*Entry{}}
		g := &Entry{Name: name, State: Current, Created: test.created}
		w.New(w, g)
		w.Place(g, "old", "h1")
		w.Observe(w, &wire.VolumesSynced{ClusterId: "c", Unreachable: []string{"h1"}, Hosts: test.hosts})
		if waits := w.Current(name).AgentId == "old"; waits != test.waits {
			t.Errorf("%s: the current entry is {%v}", test.name, w.Current(name))
		}
	}
}
