package execution

import (
	"testing"

	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/resources"
)

// The message shows which resources the cluster lacks.
func TestShortage(t *testing.T) {
	agent := func(total, used string) *masterv1.Response_GetAgents_Agent {
		return &masterv1.Response_GetAgents_Agent{
			Active: new(true), TotalResources: parsed(t, total).Protos(), AllocatedResources: parsed(t, used).Protos(),
		}
	}
	small, busy := agent("cpus:4;mem:1024", ""), agent("cpus:8;mem:512", "cpus:7.5")
	for _, test := range []struct {
		needs, role string
		agents      []*masterv1.Response_GetAgents_Agent
		want        string
	}{
		{"cpus:1", "*", nil, "the cluster has no active agents"},
		{"cpus:1", "*", []*masterv1.Response_GetAgents_Agent{{TotalResources: parsed(t, "cpus:4").Protos()}}, "the cluster has no active agents"},
		{"cpu:1;mem:32", "*", []*masterv1.Response_GetAgents_Agent{small}, "no agent has cpu (did you mean cpus?); available resources: cpus, mem"},
		{"gpus:1", "*", []*masterv1.Response_GetAgents_Agent{small}, "no agent has gpus; available resources: cpus, mem"},
		{"cpus:64;mem:32", "*", []*masterv1.Response_GetAgents_Agent{small, busy}, "no agent is large enough: the maximum on one of 2 agents is cpus:8; mem:1024"},
		{"cpus:6", "*", []*masterv1.Response_GetAgents_Agent{small, busy}, "the agents that are large enough (1 of 2) are in use: the maximum free on one is cpus:0.5"},
		{"cpus:1", "*", []*masterv1.Response_GetAgents_Agent{agent("cpus(prod):4", "")}, "enough resources are reserved for roles other than *: prod (see --role)"},
		{"cpus:1", "prod", []*masterv1.Response_GetAgents_Agent{agent("cpus(prod):4", "")}, "1 of 1 agents have enough free resources; waiting for an offer"},
	} {
		if got := shortage(parsed(t, test.needs), test.role, test.agents); got != test.want {
			t.Errorf("%s as %s:\ngot  %s\nwant %s", test.needs, test.role, got, test.want)
		}
	}
}

func parsed(t *testing.T, text string) resources.Resources {
	t.Helper()
	list, err := resources.Parse(text, "*")
	if err != nil {
		t.Fatal(err)
	}
	return list
}
