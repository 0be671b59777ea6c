package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/roleapi"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/resources"
)

func newReserveCommand() *cobra.Command {
	return reservationCommand("reserve", "Reserve resources of an agent for a role", func(id *mesos.AgentID, reserved []*mesos.Resource) *masterv1.Call {
		return &masterv1.Call{
			Type: masterv1.Call_RESERVE_RESOURCES.Enum(), ReserveResources: &masterv1.Call_ReserveResources{AgentId: id, Resources: reserved},
		}
	})
}

func newUnreserveCommand() *cobra.Command {
	return reservationCommand("unreserve", "Release reserved resources of an agent", func(id *mesos.AgentID, reserved []*mesos.Resource) *masterv1.Call {
		return &masterv1.Call{
			Type: masterv1.Call_UNRESERVE_RESOURCES.Enum(), UnreserveResources: &masterv1.Call_UnreserveResources{AgentId: id, Resources: reserved},
		}
	})
}

func reservationCommand(name, short string, call func(*mesos.AgentID, []*mesos.Resource) *masterv1.Call) *cobra.Command {
	command := &cobra.Command{
		Use:     name + " --role=ROLE AGENT RESOURCES",
		Short:   short,
		Long:    short + ". Resources that tasks use can't be changed; outstanding offers are rescinded.",
		Example: "  troupe " + name + " --role=eng node1 'cpus:2;mem:1024'",
		Args:    cli.Arguments(2, 2, "an agent id or hostname, and resources, as in node1 'cpus:2;mem:1024'"),
	}
	set := flags.On(command.Flags())
	role := set.Text("role", "", "role of the reservation")
	principal := set.Text("reserved_by", "", "principal of the reservation (default: yours)")
	cli.AtLeader(command, set, agentNames, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		reserved, err := roleapi.ReservedFor(*role, *principal, args[1])
		if err != nil {
			return cli.UsageError{Err: err}
		}
		ctx := command.Context()
		a, err := agentNamed(ctx, leader, args[0])
		if err != nil {
			return err
		}
		before := roleapi.ReservedOn(a)
		// A reservation without a principal is released as it is.
		if isAnonymous := name == "unreserve" && before.Contains(reserved); !set.Changed("reserved_by") && !isAnonymous {
			own, err := ownPrincipal(ctx, leader)
			if err != nil {
				return err
			}
			if reserved, err = roleapi.ReservedFor(*role, own, args[1]); err != nil {
				return err
			}
		}
		if err := leader.Call(ctx, call(a.GetAgentInfo().GetId(), reserved.Protos()), nil); err != nil {
			return err
		}
		now, err := awaitReservation(ctx, leader, a, before)
		if err != nil {
			return err
		}
		left := "nothing"
		if !now.IsEmpty() {
			left = now.String()
		}
		_, err = fmt.Fprintf(command.OutOrStdout(), "reserved on %s: %s\n", cli.Printable(a.GetAgentInfo().GetHostname()), left)
		return err
	})
	return command
}

// ownPrincipal returns the principal as which the master authenticates the caller. It is empty for an anonymous caller, and for a master
// of Mesos, which doesn't report it.
func ownPrincipal(ctx context.Context, leader cli.Endpoint) (string, error) {
	var own struct{ Principal string }
	if err := leader.Get(ctx, "/rights?grants=true", &own); err != nil && rest.StatusOf(err) != http.StatusNotFound {
		return "", err
	}
	return own.Principal, nil
}

// awaitReservation waits until the agent has applied the change, and returns its reserved resources.
func awaitReservation(ctx context.Context, leader cli.Endpoint, a *agent, before resources.Resources) (resources.Resources, error) {
	defer cli.ShowActivity(func() string { return "waiting for agent " + cli.Printable(a.GetAgentInfo().GetHostname()) })()
	for {
		now, err := agentNamed(ctx, leader, agentID(a))
		if err != nil {
			return before, err
		}
		if reserved := roleapi.ReservedOn(now); !reserved.Equal(before) {
			return reserved, nil
		}
		if !sleep.For(ctx, changeInterval) {
			return before, errors.New("the agent was notified, but has not confirmed the change yet")
		}
	}
}
