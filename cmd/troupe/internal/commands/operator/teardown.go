package operator

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/service"
)

func newTeardownCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "teardown FRAMEWORK...",
		Short: "Permanently remove frameworks and kill their tasks",
		Long: `Permanently remove frameworks, and kill their tasks and executors. Their schedulers are notified, and can't register again with the same id.
On a terminal, the command asks for confirmation.`,
		Args: cli.Arguments(1, cli.Any, "ids or names of frameworks"),
	}
	set := flags.On(command.Flags())
	yes := set.Bool("yes", false, "skip the confirmation")
	cli.AtLeader(command, set, frameworkNames, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		ctx := command.Context()
		all, err := registeredFrameworks(ctx, leader)
		if err != nil {
			return err
		}
		var chosen []*framework
		for _, word := range args {
			f, err := cli.ChooseOne("framework", all, namesOfFramework, word)
			if err != nil {
				return err
			}
			if !slices.Contains(chosen, f) {
				chosen = append(chosen, f)
			}
		}
		for _, f := range chosen {
			if service.ClaimedKind(f.GetFrameworkInfo()) != "" {
				fmt.Fprintf(command.ErrOrStderr(), "warning: this doesn't delete the definitions that %s has stored, but ends the protection of their images, "+
					"secrets and volumes; before it runs them again, check that no deployer has changed these\n", cli.Printable(f.GetFrameworkInfo().GetName()))
			}
		}
		if !*yes && terminal.IsAttended() {
			if err := confirm(chosen); err != nil {
				return err
			}
		}
		for _, f := range chosen {
			call := &masterv1.Call{Type: masterv1.Call_TEARDOWN.Enum(), Teardown: &masterv1.Call_Teardown{FrameworkId: f.GetFrameworkInfo().GetId()}}
			if err := leader.Call(ctx, call, nil); err != nil {
				return err
			}
		}
		return awaitRemoval(ctx, leader, chosen)
	})
	return command
}

// confirm shows the frameworks, and asks for confirmation.
func confirm(frameworks []*framework) error {
	for _, f := range frameworks {
		fmt.Fprintf(os.Stderr, "%s (%s) uses %s CPUs and %s of memory\n", cli.Printable(f.GetFrameworkInfo().GetName()), frameworkID(f),
			cli.Number(cli.Scalar(f.GetAllocatedResources(), "cpus")), cli.Megabytes(cli.Scalar(f.GetAllocatedResources(), "mem")))
	}
	return terminal.Ask("Remove it and kill all its tasks?")
}

func awaitRemoval(ctx context.Context, leader cli.Endpoint, frameworks []*framework) error {
	defer cli.ShowActivity(func() string { return "waiting for tasks to stop" })()
	for {
		left, err := registeredFrameworks(ctx, leader)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(left, func(f *framework) bool {
			return slices.ContainsFunc(frameworks, func(torn *framework) bool { return frameworkID(torn) == frameworkID(f) })
		}) {
			return nil
		}
		if !sleep.For(ctx, changeInterval) {
			return errors.New("the master was notified and continues the removal")
		}
	}
}

func registeredFrameworks(ctx context.Context, leader cli.Endpoint) ([]*framework, error) {
	answer, err := leader.MasterCall(ctx, masterv1.Call_GET_FRAMEWORKS)
	return answer.GetGetFrameworks().GetFrameworks(), err
}

// namesOfFramework returns the names of a framework, beginning with its ID.
func namesOfFramework(f *framework) []string {
	return []string{frameworkID(f), f.GetFrameworkInfo().GetName()}
}

// frameworkNames are for shell completion.
var frameworkNames = cli.NamesOf(registeredFrameworks, namesOfFramework)
