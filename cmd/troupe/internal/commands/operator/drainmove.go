package operator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// moveInstances deactivates agents, and waits until Marathon has replaced their instances on other agents.
func moveInstances(ctx context.Context, leader cli.Endpoint, marathon apps.Marathons, agents []*agent, timeout time.Duration) error {
	if len(agents) == 0 {
		return nil
	}
	if err := apps.CheckMoves(ctx, marathon); err != nil {
		return fmt.Errorf("flag --move: %w", err)
	}
	ids := agentIDs(agents)
	for _, a := range agents {
		if a.GetDeactivated() {
			continue
		}
		call := &masterv1.Call{Type: masterv1.Call_DEACTIVATE_AGENT.Enum(), DeactivateAgent: &masterv1.Call_DeactivateAgent{AgentId: a.GetAgentInfo().GetId()}}
		if err := leader.Call(ctx, call, nil); err != nil {
			return err
		}
	}
	checkDeactivated := func() error {
		all, err := cli.AllAgents(ctx, leader)
		for _, a := range all {
			if slices.Contains(ids, agentID(a)) && a.Active != nil && !a.GetDeactivated() { // Recovering agents have no information yet.
				return fmt.Errorf("%s was reactivated before it was drained", hosts([]*agent{a}))
			}
		}
		return err
	}
	err := apps.MoveFrom(ctx, marathon, ids, timeout, checkDeactivated)
	if cli.StatusOf(cli.ForScripts(err)) == cli.StatusNotRunning {
		return fmt.Errorf("%w\nStill deactivated: %s. Repeat the command, stop the remaining tasks with `troupe drain`, or undo with `troupe reactivate`", err, hosts(agents))
	}
	if err != nil {
		return err
	}
	return checkDeactivated()
}

func agentIDs(agents []*agent) (ids []string) {
	for _, a := range agents {
		ids = append(ids, agentID(a))
	}
	return ids
}
