package hosts

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/resources"
)

func TestListShowsAllocatedResources(t *testing.T) {
	total, _ := resources.Parse("cpus:4;mem:2048;disk:1024", "*")
	used, _ := resources.Parse("cpus:0.5;mem:256", "*")
	agent := &masterv1.Response_GetAgents_Agent{Active: new(true), TotalResources: total.Protos(), AllocatedResources: used.Protos()}
	var out strings.Builder
	if err := cli.WriteTable(&out, columns, []*host{
		{name: "host1", address: "10.0.0.1", agentID: "S0", agent: agent}, {name: "host2", address: "10.0.0.2", agentID: "S1"},
	}, false); err != nil {
		t.Fatal(err)
	}
	const want = "HOST ADDRESS MASTER AGENT SSH CPUS MEM DISK host1 10.0.0.1 - active - 0.5/4 256MB/2GB 0MB/1GB host2 10.0.0.2 - unreachable - - - -"
	if got := strings.Join(strings.Fields(out.String()), " "); got != want {
		t.Errorf("got\n%s", &out)
	}
}
