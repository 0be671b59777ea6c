package node

import (
	"testing"

	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

func TestMastersOfSchedulerApp(t *testing.T) {
	const bridge, host = mesos.ContainerInfo_DockerInfo_BRIDGE, mesos.ContainerInfo_DockerInfo_HOST
	for _, c := range []struct {
		network              mesos.ContainerInfo_DockerInfo_Network
		agent, masters, want string
	}{
		{bridge, "10.0.0.1:5051", "127.0.0.1:5050", "10.0.0.1:5050"},
		{bridge, "10.0.0.1:5051", "127.0.0.1:5050,10.0.0.1:5050,10.0.0.2:5050", "10.0.0.1:5050,10.0.0.2:5050"},
		{bridge, "10.0.0.1:5051", "10.0.0.2:5050", "10.0.0.2:5050"},
		{bridge, "127.0.0.1:5051", "127.0.0.1:5050", relayedMaster},
		{host, "127.0.0.1:5051", "127.0.0.1:5050", "127.0.0.1:5050"},
		{host, "10.0.0.1:5051", "127.0.0.1:5050", "127.0.0.1:5050"},
	} {
		masters, err := election.ParseSource(c.masters, election.SourceOptions{})
		if err != nil {
			t.Fatal(err)
		}
		order, err := frameworkHook{agent: c.agent, masters: masters}.prepare(&local.LaunchContainer{
			TaskId:    &mesos.TaskID{Value: new("scheduler")},
			Container: &mesos.ContainerInfo{Docker: &mesos.ContainerInfo_DockerInfo{Image: new("scheduler"), Network: &c.network}},
			Labels: &mesos.Labels{Labels: []*mesos.Label{
				{Key: new(secrets.GroupLabel), Value: new("/lab")}, {Key: new(marathon.FrameworkLabel), Value: new("true")},
			}},
		})
		if err != nil {
			t.Fatal(err)
		}
		var got string
		for _, variable := range order.GetEnvironment().GetVariables() {
			if variable.GetName() == "MESOS_MASTER" {
				got = variable.GetValue()
			}
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
