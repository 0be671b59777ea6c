package node

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/messages/local"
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
		{bridge, "127.0.0.1:5051", "127.0.0.1:5050", "the container can't reach the master at 127.0.0.1:5050"},
		{host, "10.0.0.1:5051", "127.0.0.1:5050", "127.0.0.1:5050"},
	} {
		masters, err := election.ParseSource(c.masters, election.SourceOptions{})
		if err != nil {
			t.Fatal(err)
		}
		order, err := frameworkHook{agent: c.agent, masters: masters}.forScheduler(&local.LaunchContainer{
			Container: &mesos.ContainerInfo{Docker: &mesos.ContainerInfo_DockerInfo{Image: new("scheduler"), Network: &c.network}},
			Labels:    &mesos.Labels{Labels: []*mesos.Label{{Key: new(secrets.GroupLabel), Value: new("/lab")}}},
		})
		var got string
		if err != nil {
			got, _, _ = strings.Cut(err.Error(), ";")
		}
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
