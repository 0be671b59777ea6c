package apps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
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
		i := importer{from: marathonAt(args[0]).api, to: here, out: command.OutOrStdout(), step: int(*step)}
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
	there, err := readServices(ctx, i.from)
	if err != nil {
		return err
	}
	here, err := readServices(ctx, i.to)
	if err != nil {
		return err
	}
	there = there.within(only)
	if len(there.all) == 0 {
		return fmt.Errorf("no such apps at %s", i.from.Name())
	}
	differ, failed := 0, 0
	for _, old := range there.all {
		present := here.find(old)
		difference := old.differenceTo(present)
		fmt.Fprintf(i.out, "%s: %s\n", cli.Printable(old.ID), difference)
		if difference != theSame {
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
		err = i.takeGroups(ctx, there.groups)
	}
	switch {
	case err != nil:
		return err
	case failed > 0:
		return fmt.Errorf("import of %d of %d failed", failed, len(there.all))
	case !apply && differ > 0:
		fmt.Fprintln(i.out, "Nothing was changed. Use --apply to import the differences, or --move to also stop the instances at the other Marathon.")
	}
	return nil
}

// take imports one service, and moves its instances if requested.
func (i importer) take(ctx context.Context, old, present *Definition, difference string, move bool) error {
	instances := old.instances()
	switch {
	case present != nil:
		instances = present.instances()
	case move:
		instances = 0
	}
	if difference != theSame {
		if err := putDefinition(ctx, i.to, old.with(instances), present == nil); err != nil {
			return err
		}
	}
	if !move {
		return nil
	}
	for left := old.instances(); left > 0 && ctx.Err() == nil; {
		n := min(i.step, left)
		instances, left = instances+n, left-n
		if err := putDefinition(ctx, i.to, old.scaled(instances), false); err != nil {
			return err
		}
		// If the command is interrupted here, these instances would otherwise run twice.
		finish, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		err := putDefinition(finish, i.from, old.scaled(left), false)
		cancel()
		if err != nil {
			return fmt.Errorf("%d instances were started here, and as many must still be stopped there: %w", n, err)
		}
		fmt.Fprintf(i.out, "  %d here, %d there\n", instances, left)
	}
	return nil
}

// takeGroups imports the dependencies of groups. It runs last, because they refer to apps.
func (i importer) takeGroups(ctx context.Context, groups []serviceGroup) error {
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
