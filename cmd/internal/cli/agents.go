package cli

import (
	"cmp"
	"context"
	"slices"

	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

type agent = masterv1.Response_GetAgents_Agent

// AllAgents also includes agents that a new leader is still waiting for.
func AllAgents(ctx context.Context, leader Endpoint) ([]*agent, error) {
	answer, err := leader.MasterCall(ctx, masterv1.Call_GET_AGENTS)
	if err != nil {
		return nil, err
	}
	all := answer.GetGetAgents().GetAgents()
	for _, info := range answer.GetGetAgents().GetRecoveredAgents() {
		all = append(all, &agent{AgentInfo: info, TotalResources: info.GetResources()})
	}
	slices.SortFunc(all, CompareAgents)
	return all, nil
}

// CompareAgents orders agents by their hostnames, and then by their IDs.
func CompareAgents(a, b *agent) int {
	return cmp.Or(Natural(a.GetAgentInfo().GetHostname(), b.GetAgentInfo().GetHostname()), Natural(agentID(a), agentID(b)))
}

func agentID(a *agent) string { return a.GetAgentInfo().GetId().GetValue() }
