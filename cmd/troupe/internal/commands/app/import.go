package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// NewImportCommand returns the command `troupe marathon import`.
func NewImportCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "import URL [APP or GROUP…]",
		Short: "Import apps from another Marathon",
		Long: `Import apps, pods and groups from another Marathon: all of them, or those given as arguments.

Without --apply or --move, only show the differences. The import can be repeated: identical apps, and the number of instances of existing
apps, are not changed.`,
		Example: `  troupe marathon import http://old:8080
  troupe marathon import http://old:8080 --apply
  troupe marathon import http://old:8080 --move /shop`,
		Args: cli.Arguments(1, cli.Any, "the URL of the other Marathon"),
	}
	set := flags.On(command.Flags())
	here := marathonapi.Define(set)
	apply := set.Bool("apply", false, "import the differences; instances run on both Marathons")
	move := set.Bool("move", false, "import the differences, and move instances: for each one started here, one is stopped there")
	step := set.Uint32("step", 1, "number of instances of an app to move at a time")
	command.RunE = func(command *cobra.Command, args []string) error {
		if *step == 0 {
			return cli.UsageError{Err: errors.New("flag --step: must be greater than zero")}
		}
		i := importer{from: apps.MarathonAt(args[0]).API, to: here, out: command.OutOrStdout(), step: int(*step)}
		return i.run(command.Context(), args[1:], *apply || *move, *move)
	}
	return command
}

// importer copies services from one Marathon instance to another.
type importer struct {
	from, to marathonapi.Client
	out      io.Writer
	step     int
}

func (i importer) run(ctx context.Context, only []string, apply, move bool) error {
	there, err := apps.ReadServices(ctx, i.from)
	if err != nil {
		return err
	}
	here, err := apps.ReadServices(ctx, i.to)
	if err != nil {
		return err
	}
	there = there.Within(only)
	if len(there.Definitions) == 0 {
		return fmt.Errorf("no such apps at %s", i.from.Name())
	}
	differ, failed := 0, 0
	for _, old := range there.Definitions {
		present := here.Find(old)
		difference := old.DifferenceTo(present)
		fmt.Fprintf(i.out, "%s: %s\n", cli.Printable(old.ID), difference)
		if difference != apps.TheSame {
			differ++
		}
		if !apply {
			continue
		}
		if err := i.take(ctx, old, present, difference, move); err != nil {
			failed++
			fmt.Fprintf(i.out, "  import failed: %v\n", err)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	if apply {
		err = i.takeGroups(ctx, there.Groups)
	}
	switch {
	case err != nil:
		return err
	case failed > 0:
		return fmt.Errorf("import of %d of %d failed", failed, len(there.Definitions))
	case !apply && differ > 0:
		fmt.Fprintln(i.out, "Nothing was changed. Use --apply to import the differences, or --move to also stop the instances at the other Marathon.")
	}
	return nil
}

// take imports one service, and moves its instances if requested.
func (i importer) take(ctx context.Context, old, present *apps.Definition, difference string, move bool) error {
	instances := old.Instances()
	switch {
	case present != nil:
		instances = present.Instances()
	case move:
		instances = 0
	}
	if difference != apps.TheSame {
		if err := putDefinition(ctx, i.to, old.With(instances), present == nil); err != nil {
			return err
		}
	}
	if !move {
		return nil
	}
	for left := old.Instances(); left > 0 && ctx.Err() == nil; {
		n := min(i.step, left)
		instances, left = instances+n, left-n
		if err := putDefinition(ctx, i.to, old.Scaled(instances), false); err != nil {
			return err
		}
		// If the command is interrupted here, these instances would otherwise run twice.
		finish, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		err := putDefinition(finish, i.from, old.Scaled(left), false)
		cancel()
		if err != nil {
			return fmt.Errorf("%d instances were started here, and as many must still be stopped there: %w", n, err)
		}
		fmt.Fprintf(i.out, "  %d here, %d there\n", instances, left)
	}
	return nil
}

// takeGroups imports the dependencies of groups. It runs last, because they refer to apps.
func (i importer) takeGroups(ctx context.Context, groups []apps.ServiceGroup) error {
	for _, group := range groups {
		if len(group.Dependencies) == 0 {
			continue
		}
		body := map[string]any{"dependencies": group.Dependencies}
		if err := i.to.Call(ctx, "PUT", "/v2/groups/"+strings.Trim(group.ID, "/"), body, nil); err != nil {
			return fmt.Errorf("dependencies of the group %s: %w", cli.Printable(group.ID), err)
		}
	}
	return nil
}

// putDefinition changes or creates a service, and waits until its deployment is complete.
func putDefinition(ctx context.Context, client marathonapi.Client, s *apps.Definition, create bool) error {
	method, path := "PUT", s.Path()
	if create && s.Pod {
		method, path = "POST", "/v2/pods"
	}
	if err := client.Call(ctx, method, path+"?minRunningTime="+marathonapi.MinRunningTime, s.Fields, nil); err != nil {
		return err
	}
	for {
		deployments, err := client.Deployments(ctx)
		if err != nil || !slices.ContainsFunc(deployments, func(d *pb.Deployment) bool { return slices.Contains(d.Affected(), s.ID) }) {
			return err
		}
		if !sleep.For(ctx, marathonapi.PollInterval) {
			return fmt.Errorf("the deployment of %s continues without this command: %w", s.ID, context.Cause(ctx))
		}
	}
}
