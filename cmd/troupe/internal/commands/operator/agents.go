package operator

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/resources"
)

type agent = masterv1.Response_GetAgents_Agent

func newAgentsCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "agents [AGENT]...",
		Short: "List agents with their states and resource usage",
		Long: "List agents with their states and resource usage: all of them, or those with these ids or hostnames. Agents that the master removed are " +
			"listed with the time since their removal.",
	})
	set := flags.On(command.Flags())
	state := set.Text("state", "", "filter by state: "+strings.Join(agentStates, ", "))
	otherNames := map[string][]string{} // The arguments, by the hostname of the agent that they refer to.
	cli.List[listedAgent]{
		Thing: "agent",
		Columns: []cli.Column[listedAgent]{
			{Name: "HOST", Text: func(a listedAgent) string { return a.GetAgentInfo().GetHostname() }},
			{Name: "STATE", State: true, Text: listedAgent.condition},
			{Name: "CPUS", Right: true, Text: inUse("cpus", cli.Number, cli.Capacity)},
			{Name: "MEM", Right: true, Text: inUse("mem", cli.Megabytes, cli.Capacity)},
			{Name: "DISK", Right: true, Text: inUse("disk", cli.Megabytes, cli.Capacity)},
			{Name: "GPUS", Right: true, Wide: true, Text: inUse("gpus", cli.Number, cli.Capacity)},
			{Name: "AGENT ID", Text: func(a listedAgent) string { return agentID(a.agent) }},
			{Name: "ADDRESS", Wide: true, Text: func(a listedAgent) string { return actors.AddressOf(a.GetPid()) }},
			{Name: "UP", Wide: true, Right: true, Text: func(a listedAgent) string { return cli.Age(float64(a.GetRegisteredTime().GetNanoseconds()) / 1e9) }},
			{Name: "VERSION", Wide: true, Text: func(a listedAgent) string { return a.GetVersion() }},
			{Name: "ATTRIBUTES", Wide: true, Text: func(a listedAgent) string { return resources.FormatAttributes(a.GetAgentInfo().GetAttributes()) }},
			{Name: "REVOCABLE CPUS", Right: true, Wide: true, Text: inUse("cpus", cli.Number, revocable)},
			{Name: "ISOLATION", Wide: true, Text: func(a listedAgent) string { return a.isolation }},
		},
		Names: func(a listedAgent) []string {
			return append(hostnames.OfAgent(a.agent), otherNames[a.GetAgentInfo().GetHostname()]...)
		},
		Message: func(a listedAgent) proto.Message { return a.agent },
		Fetch: func(ctx context.Context, leader cli.Endpoint, args []string) ([]listedAgent, error) {
			for i, hostname := range hostnames.Listed(ctx, leader, args...) {
				otherNames[hostname] = append(otherNames[hostname], args[i])
			}
			if err := cli.CheckStates(*state, agentStates...); err != nil {
				return nil, err
			}
			all, err := listedAgents(ctx, leader)
			if set.Lookup("output").Value.String() == "wide" {
				addIsolation(ctx, leader, all)
			}
			chosen := cli.Chooser(*state)
			return slices.DeleteFunc(all, func(a listedAgent) bool { return !chosen(a.state()) }), err
		},
	}.Define(command, set)
	return command
}

var agentStates = []string{"active", disconnected, "deactivated", "draining", "drained", "recovering", impeded, unreachable}

// listedAgent is an agent with data that GET_AGENTS, which is defined by Mesos, doesn't contain.
type listedAgent struct {
	*agent
	impediment string  // reason why it can't launch tasks at the moment, if it reports one
	lostSince  float64 // time of its removal by the master in seconds since 1970; 0 if it wasn't removed
	isolation  string  // its isolators, for -o wide
}

// isolationTimeout limits the time for the queries of all agents.
const isolationTimeout = 5 * time.Second

// addIsolation queries the isolators of the agents, which masters don't know. Agents that don't respond have none.
func addIsolation(ctx context.Context, leader cli.Endpoint, all []listedAgent) {
	ctx, cancel := context.WithTimeout(ctx, isolationTimeout)
	defer cancel()
	var queries errgroup.Group
	queries.SetLimit(32)
	for i := range all {
		if all[i].GetPid() == "" {
			continue
		}
		queries.Go(func() error {
			var answer struct{ Flags struct{ Isolation string } }
			if agent, err := leader.Access.Agent(all[i].GetPid()); err == nil && agent.Get(ctx, "/flags", &answer) == nil {
				all[i].isolation = answer.Flags.Isolation
			}
			return nil
		})
	}
	queries.Wait()
}

const (
	impeded     = "impeded"
	unreachable = "unreachable"
)

func (a listedAgent) state() string {
	switch {
	case a.lostSince != 0:
		return unreachable
	case a.impediment != "" && agentState(a.agent) == disconnected:
		return impeded
	}
	return agentState(a.agent)
}

// condition returns the state with additional details for operators.
func (a listedAgent) condition() string {
	switch state := a.state(); state {
	case impeded:
		return impeded + " (" + a.impediment + ")"
	case unreachable:
		return unreachable + " (" + cli.Age(a.lostSince) + ")"
	default:
		return state
	}
}

// listedAgents also includes agents that the master removed, so that operators find the names of failed hosts.
func listedAgents(ctx context.Context, leader cli.Endpoint) ([]listedAgent, error) {
	var more struct {
		Slaves []struct{ ID, Impediment string }
		Lost   []struct {
			ID, Hostname string
			Since        float64 `json:"unreachable_time"`
		} `json:"lost_slaves"`
	}
	// Mesos ignores the parameter and returns all agents, which makes no difference here.
	if err := leader.Get(ctx, "/slaves?impeded=true", &more); err != nil {
		return nil, err
	}
	// The lost agents are read first, so that one that registers between the requests is in both lists instead of none.
	all, err := cli.AllAgents(ctx, leader)
	if err != nil {
		return nil, err
	}
	impediments := map[string]string{}
	for _, a := range more.Slaves {
		impediments[a.ID] = a.Impediment
	}
	var listed []listedAgent
	isKnown := map[string]bool{}
	for _, a := range all {
		isKnown[agentID(a)] = true
		listed = append(listed, listedAgent{agent: a, impediment: impediments[agentID(a)]})
	}
	for _, a := range more.Lost {
		if isKnown[a.ID] {
			continue
		}
		info := &mesos.AgentInfo{Id: &mesos.AgentID{Value: &a.ID}, Hostname: &a.Hostname}
		listed = append(listed, listedAgent{agent: &agent{AgentInfo: info}, lostSince: a.Since})
	}
	slices.SortFunc(listed, func(a, b listedAgent) int { return cli.CompareAgents(a.agent, b.agent) })
	return listed, nil
}

func agentID(a *agent) string { return a.GetAgentInfo().GetId().GetValue() }

const disconnected = "disconnected"

func agentState(a *agent) string {
	switch drain := a.GetDrainInfo(); {
	case a.Active == nil:
		return "recovering"
	case drain != nil && drain.GetState() != mesos.DrainState_UNKNOWN:
		return cli.StateName(drain.GetState(), "")
	case a.GetDeactivated():
		return "deactivated"
	case !a.GetActive():
		return disconnected
	}
	return "active"
}

// inUse formats the allocated and the total quantity of a resource.
func inUse(name string, format func(float64) string, sum func([]*mesos.Resource, string) float64) func(listedAgent) string {
	return func(a listedAgent) string {
		if a.lostSince != 0 {
			return "-"
		}
		return format(sum(a.GetAllocatedResources(), name)) + "/" + format(sum(a.GetTotalResources(), name))
	}
}

func revocable(list []*mesos.Resource, name string) float64 {
	return cli.Scalar(slices.DeleteFunc(slices.Clone(list), func(r *mesos.Resource) bool { return r.Revocable == nil }), name)
}
