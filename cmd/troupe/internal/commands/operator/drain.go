package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/consent"
	"github.com/troupe-project/troupe/messages/consequence"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/routing"
)

func newDrainCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "drain AGENT...",
		Short: "Drain agents: stop their tasks and make no new offers",
		Long: `Drain agents: stop their tasks and make no new offers until they are reactivated. The command waits until all tasks have stopped; draining
continues if it is interrupted.

If a task is a member of a set, such as a replicated database, the drain first waits until enough other members are available. After ten
minutes without progress it fails: the agent stays deactivated, and the exit status is 6.

With --move, Marathon first replaces the instances of its apps on other agents, within the limits of each upgradeStrategy, and one-off
commands and releases can finish. If an instance can't move, it keeps running, the agent stays deactivated, and the exit status is 6.

With --mark_gone, the agents are removed with their persistent volumes, whose files stay on the hosts. If one is the only copy, a terminal
asks, and a script needs --accept. The service troupe-agent then stays stopped until "sudo troupe join --again" on its host.
Disconnected and unreachable agents are removed at once, and their tasks count as lost. If their host returns, it gets a new agent ID.`,
		Args: cli.Arguments(1, cli.Any, "ids or hostnames of agents"),
	}
	set := flags.On(command.Flags())
	grace := set.Duration("grace", 0, "maximum grace period for tasks (default: that of each task)")
	set.Lookup("grace").DefValue = "" // The help describes the default.
	gone := set.Bool("mark_gone", false, "permanently remove the agents from the cluster when they are drained")
	user := consent.Define(set)
	set.BoolP("yes", "y", false, "has no effect; leaving the only copy of a volume behind needs --accept")
	detach := set.Bool("detach", false, "don't wait until the agents are drained")
	all := set.Bool("all", false, "apply a hostname to all agents of that host")
	move := set.Bool("move", false, "replace the instances of apps on other agents before they stop")
	ignoreLimits := set.Bool("ignore_disruption_limit", false, "stop members of sets at once, even if their database or service then fails")
	marathon, timeout := apps.DefineMarathons(set), apps.DefineMoveTimeout(set)
	var cluster *cli.Cluster
	cluster = cli.AtLeader(command, set, agentNames, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		ctx := command.Context()
		switch {
		case *move && *detach:
			return cli.UsageError{Err: errors.New("--move and --detach can't be used together, because this command drains the agents after the moves")}
		case *move && *ignoreLimits:
			return cli.UsageError{Err: errors.New("--move and --ignore_disruption_limit can't be used together, because moves always respect the limits of sets")}
		case !*move && set.Changed("timeout"):
			return cli.UsageError{Err: errors.New("flag --timeout requires --move")}
		}
		chosen, absent, err := chooseToDrain(ctx, leader, args, *gone)
		if err != nil {
			return err
		}
		if err := checkUnambiguous(chosen, hostnames.Listed(ctx, leader, args...)); err != nil && !*all {
			return err
		}
		if *gone {
			if err := user.Require(leftVolumes(ctx, command.ErrOrStderr(), leader, marathon.In(cluster), chosen)); err != nil {
				return err
			}
		}
		present := slices.DeleteFunc(slices.Clone(chosen), func(a *agent) bool { return absent[agentID(a)] })
		apps.NoteLostAddresses(ctx, command.ErrOrStderr(), marathon.In(cluster), agentIDs(present))
		if *move {
			if err := moveInstances(ctx, leader, marathon.In(cluster), present, *timeout); err != nil {
				return err
			}
		}
		for _, a := range chosen {
			drain := &masterv1.Call_DrainAgent{AgentId: a.GetAgentInfo().GetId(), MarkGone: gone}
			if set.Changed("grace") {
				drain.MaxGracePeriod = durationpb.New(*grace)
			}
			if absent[agentID(a)] {
				err = leader.Call(ctx, markGone(a), nil)
			} else {
				err = user.Do(ctx, func(ctx context.Context) error { return startDrain(ctx, leader, drain, *ignoreLimits) })
			}
			if err != nil {
				return err
			}
		}
		if *gone && len(present) > 0 {
			fmt.Fprintf(command.ErrOrStderr(), "note: to start troupe-agent on %s again later, run `sudo troupe join --again` there\n", hosts(present))
		}
		if *detach {
			return printAgentStates(command, chosen, "draining")
		}
		if err := awaitDrained(ctx, command.ErrOrStderr(), leader, chosen, *gone); err != nil {
			return err
		}
		return printAgentStates(command, chosen, map[bool]string{false: "drained", true: "gone"}[*gone])
	})
	return command
}

// chooseToDrain returns the named agents. To mark agents gone, it includes unreachable ones, and also returns the IDs of
// those that can't be drained first.
func chooseToDrain(ctx context.Context, leader cli.Endpoint, words []string, gone bool) (chosen []*agent, absent map[string]bool, err error) {
	if !gone {
		chosen, err = chooseAgents(ctx, leader, words)
		return chosen, nil, err
	}
	listed, err := chooseListed(ctx, leader, words)
	absent = map[string]bool{}
	for _, a := range listed {
		chosen = append(chosen, a.agent)
		absent[agentID(a.agent)] = a.Active == nil || a.state() == disconnected
	}
	return chosen, absent, err
}

// chooseListed is like chooseAgents, but includes unreachable agents.
func chooseListed(ctx context.Context, leader cli.Endpoint, words []string) ([]listedAgent, error) {
	listed, err := listedAgents(ctx, leader)
	if err != nil {
		return nil, err
	}
	registered := map[string]bool{} // by hostname
	for _, a := range listed {
		if a.state() != unreachable {
			registered[a.GetAgentInfo().GetHostname()] = true
		}
	}
	return cli.Choose("agent", listed, func(a listedAgent) []string {
		if a.state() == unreachable && registered[a.GetAgentInfo().GetHostname()] {
			return []string{agentID(a.agent)} // The hostname means the host's current agent.
		}
		return hostnames.OfAgent(a.agent)
	}, hostnames.Listed(ctx, leader, words...))
}

// leftVolumes returns the consequences of marking agents as gone, and warns of the other volumes on them. Marathon also knows the volumes
// on unreachable agents, which the master may not.
func leftVolumes(ctx context.Context, out io.Writer, leader cli.Endpoint, marathon apps.Marathons,
	agents []*agent) (all []*consequence.Consequence) {
	known, err := volumes.ByAgent(ctx, marathon, leader)
	for _, a := range agents {
		host := hosts([]*agent{a})
		if err != nil && a.Active == nil { // The master knows only the resources of registered agents.
			fmt.Fprintf(out, "warning: failed to list the volumes on %s: %v\n", host, err)
		}
		for _, volume := range volumes.WithOthers(known[agentID(a)], a.GetTotalResources()) {
			if volume.IsOnlyCopy() {
				all = append(all, volume.LeftOn(host))
			} else {
				fmt.Fprintf(out, "warning: left behind on %s: volume %v\n", host, volume)
			}
		}
	}
	return all
}

func markGone(a *agent) *masterv1.Call {
	return &masterv1.Call{Type: masterv1.Call_MARK_AGENT_GONE.Enum(), MarkAgentGone: &masterv1.Call_MarkAgentGone{AgentId: a.GetAgentInfo().GetId()}}
}

// checkUnambiguous rejects a hostname that matches several agents, so that users don't accidentally stop the tasks of
// other agents.
func checkUnambiguous(chosen []*agent, words []string) error {
	for _, word := range words {
		var ids []string
		for _, a := range chosen {
			if a.GetAgentInfo().GetHostname() == word {
				ids = append(ids, agentID(a))
			}
		}
		if len(ids) > 1 {
			return cli.UsageError{Err: fmt.Errorf("%d agents are on %s; use one of the ids, or --all for all of them: %s", len(ids), cli.Printable(word), strings.Join(ids, ", "))}
		}
	}
	return nil
}

// changeInterval is the interval between checks whether a change is complete.
const changeInterval = 100 * time.Millisecond

// awaitDrained waits until the agents are drained. Agents that are marked gone are then removed.
func awaitDrained(ctx context.Context, stderr io.Writer, leader cli.Endpoint, chosen []*agent, gone bool) error {
	left, notes := chosen, &drainNotes{out: stderr, printed: map[string]string{}}
	defer cli.ShowActivity(func() string { return "waiting for the tasks of " + hosts(chosen) + " to stop" })()
	for {
		all, err := cli.AllAgents(ctx, leader)
		if err != nil {
			return err
		}
		left = slices.DeleteFunc(slices.Clone(left), func(a *agent) bool {
			now := slices.IndexFunc(all, func(b *agent) bool { return agentID(b) == agentID(a) })
			if now < 0 {
				if gone {
					err = errors.Join(err, markGoneIfLost(ctx, leader, a))
				}
				return gone
			}
			if all[now].Active != nil && all[now].GetDrainInfo() == nil { // Recovering agents have no information yet.
				err = errors.Join(err, endedDrain(ctx, leader, all[now]))
			}
			return !gone && all[now].GetDrainInfo().GetState() == mesos.DrainState_DRAINED
		})
		if err != nil || len(left) == 0 {
			return err
		}
		if notes.update(ctx, leader, left); !sleep.For(ctx, changeInterval) {
			return errors.New("still draining: " + hosts(left))
		}
	}
}

// markGoneIfLost removes an agent that became unreachable before it was drained.
func markGoneIfLost(ctx context.Context, leader cli.Endpoint, a *agent) error {
	listed, err := listedAgents(ctx, leader)
	if err != nil || !slices.ContainsFunc(listed, func(b listedAgent) bool { return agentID(b.agent) == agentID(a) }) {
		return err
	}
	return leader.Call(ctx, markGone(a), nil)
}

func newDeactivateCommand() *cobra.Command {
	return agentCommand("deactivate", "Stop offering agents' resources; running tasks continue", "deactivated", chooseAgents, func(id *mesos.AgentID) *masterv1.Call {
		return &masterv1.Call{Type: masterv1.Call_DEACTIVATE_AGENT.Enum(), DeactivateAgent: &masterv1.Call_DeactivateAgent{AgentId: id}}
	})
}

func newReactivateCommand() *cobra.Command {
	return agentCommand("reactivate", "Offer resources of deactivated or drained agents again", "active", awaitAgents, func(id *mesos.AgentID) *masterv1.Call {
		return &masterv1.Call{Type: masterv1.Call_REACTIVATE_AGENT.Enum(), ReactivateAgent: &masterv1.Call_ReactivateAgent{AgentId: id}}
	})
}

// agentCommand returns a command that makes one call for each agent.
func agentCommand(name, short, becomes string, choose func(context.Context, cli.Endpoint, []string) ([]*agent, error),
	call func(*mesos.AgentID) *masterv1.Call) *cobra.Command {
	command := &cobra.Command{Use: name + " AGENT...", Short: short, Args: cli.Arguments(1, cli.Any, "ids or hostnames of agents")}
	cli.AtLeader(command, flags.On(command.Flags()), agentNames, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		chosen, err := choose(command.Context(), leader, args)
		if err != nil {
			return err
		}
		for _, a := range chosen {
			if err := leader.Call(command.Context(), call(a.GetAgentInfo().GetId()), nil); err != nil {
				return err
			}
		}
		return printAgentStates(command, chosen, becomes)
	})
	return command
}

func chooseAgents(ctx context.Context, leader cli.Endpoint, words []string) ([]*agent, error) {
	all, err := cli.AllAgents(ctx, leader)
	if err != nil {
		return nil, err
	}
	return cli.Choose("agent", all, hostnames.OfAgent, hostnames.Listed(ctx, leader, words...))
}

// returnTimeout is how long a command waits for an agent whose host is booting.
const returnTimeout = time.Minute

// awaitAgents is like chooseAgents, but waits for those that are unreachable or recovering. Masters reactivate only
// registered agents.
func awaitAgents(ctx context.Context, leader cli.Endpoint, words []string) (chosen []*agent, err error) {
	defer cli.ShowActivity(func() string { return "waiting for the agent to register" })()
	for began := time.Now(); ; {
		listed, err := chooseListed(ctx, leader, words)
		at := slices.IndexFunc(listed, func(a listedAgent) bool { return a.Active == nil })
		switch {
		case err != nil || at < 0:
			for _, a := range listed {
				chosen = append(chosen, a.agent)
			}
			return chosen, err
		case time.Since(began) > returnTimeout:
			return nil, cli.Refused(fmt.Errorf("agent %s is still %s after %v; start troupe-agent on its host, and repeat the command",
				hosts([]*agent{listed[at].agent}), listed[at].state(), returnTimeout))
		case !sleep.For(ctx, changeInterval):
			return nil, context.Cause(ctx)
		}
	}
}

// agentNamed returns the only agent with an ID or hostname.
func agentNamed(ctx context.Context, leader cli.Endpoint, name string) (*agent, error) {
	all, err := cli.AllAgents(ctx, leader)
	if err != nil {
		return nil, err
	}
	return cli.ChooseOne("agent", all, hostnames.OfAgent, hostnames.Listed(ctx, leader, name)[0])
}

// agentNames are for shell completion.
var agentNames = cli.NamesOf(cli.AllAgents, func(a *agent) []string { return []string{a.GetAgentInfo().GetHostname()} })

func hosts(agents []*agent) string {
	var names []string
	for _, a := range agents {
		names = append(names, cli.Printable(routing.HostName(a.GetAgentInfo().GetAttributes(), a.GetAgentInfo().GetHostname())))
	}
	return strings.Join(names, ", ")
}

// printAgentStates prints the new state of each agent.
func printAgentStates(command *cobra.Command, agents []*agent, state string) error {
	for _, a := range agents {
		if _, err := fmt.Fprintf(command.OutOrStdout(), "agent %s: %s\n", cli.Printable(a.GetAgentInfo().GetHostname()), state); err != nil {
			return err
		}
	}
	return nil
}
