package porttable

import (
	"fmt"
	"testing"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
)

// A chosen port is open to its group. A port that the definition names is open to all, in the agent's resources or not.
func TestOpenPorts(t *testing.T) {
	labels := routing.WithListedPorts(nil, routing.FixedPortsLabel, []uint16{31501})
	task := &mesos.Task{
		TaskId:  &mesos.TaskID{Value: new("prod_web.instance-1._app.1")},
		AgentId: &mesos.AgentID{Value: new("S2")},
		Labels:  routing.WithHostPorts(labels, []routing.HostPort{{Number: 31005, Protocol: "tcp"}}),
		Resources: []*mesos.Resource{{
			Name: new("ports"), Ranges: &mesos.Value_Ranges{Range: []*mesos.Value_Range{{Begin: new(uint64(31500)), End: new(uint64(31501))}}},
		}},
	}
	var got string
	for _, entry := range OpenPorts("S2", []*mesos.Task{task}) {
		got += fmt.Sprintln(entry.Group, entry.AgentId, entry.Ports)
	}
	if want := "* S2 [31005 31501]\n/prod S2 [31500]\n"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
