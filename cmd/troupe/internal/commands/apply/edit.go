package apply

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

func newEditCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "edit APP|JOB",
		Short: "Edit the definition of an app or job",
		Long: `Open the definition of an app, pod or job in an editor (VISUAL, EDITOR or vi), show what the changes would do, and ask before they are made.

The definition has the format of troupe export: fields with default values are left out, and a removed field gets its default.

Only your changes are made, so those of others in the meantime stay. The edit is refused if both have changed the same field.`,
		Example: "  troupe edit shop/web",
		Args:    cli.Arguments(1, 1, "the id of an app or the name of a job"),
	}
	set := flags.On(command.Flags())
	planner := definePlanner(set)
	planner.marathon.DefineChanges(set)
	command.ValidArgsFunction = planner.complete
	yes := set.BoolP("yes", "y", false, "make the changes without asking")
	command.RunE = func(command *cobra.Command, args []string) error {
		return cli.ForScripts(planner.edit(command, args[0], *yes))
	}
	return command
}

// complete returns the apps, pods and jobs that can be edited.
func (p planner) complete(command *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return cli.CompleteFrom(func(ctx context.Context) (names []string, err error) {
		existing, err := p.marathon.Existing(ctx)
		for _, service := range existing.Services {
			names = append(names, strings.TrimPrefix(service.ID, "/"))
		}
		scheduled, noJobs := p.chronos.Definitions(ctx)
		for _, fields := range scheduled {
			names = append(names, fmt.Sprint(fields["name"]))
		}
		if len(names) > 0 { // A cluster can have only one of Marathon and Chronos.
			return names, nil
		}
		return nil, errors.Join(err, noJobs)
	})(command, args, typed)
}

// edit lets the user change a definition until it is valid.
func (p planner) edit(command *cobra.Command, name string, yes bool) error {
	ctx := command.Context()
	edited, version, err := p.find(ctx, name)
	if err != nil {
		return err
	}
	if p.marathon.Base = version; edited.kind == job {
		p.chronos.Base = edited.fields
	}
	before, err := definitionText(edited.fields)
	if err != nil {
		return err
	}
	file, err := os.CreateTemp("", "troupe-*.yaml") // readable only by its owner, because definitions can contain secrets
	if err != nil {
		return err
	}
	path := file.Name()
	if _, err := file.Write(before); err != nil {
		return errors.Join(err, file.Close(), os.Remove(path))
	}
	if err := errors.Join(file.Close(), runEditor(ctx, path)); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	changes, err := p.edited(command, edited, path, before)
	if err == nil {
		err = p.confirm(command, changes, yes)
	}
	if err != nil {
		return fmt.Errorf("%w\nyour changes are kept in %s", err, path)
	}
	return os.Remove(path)
}

// confirm shows changes and makes them if the user agrees.
func (p planner) confirm(command *cobra.Command, changes []change, yes bool) error {
	if err := printChanges(command.OutOrStdout(), changes); err != nil || !slices.ContainsFunc(changes, change.isOne) {
		return err
	}
	needsConsent := slices.ContainsFunc(changes, func(c change) bool { return !p.marathon.Consent.Accepts(c.Consequences) })
	if !yes && !needsConsent { // Otherwise, apply asks.
		if err := terminal.Ask("Make these changes?"); err != nil {
			return err
		}
	}
	return p.apply(command.Context(), command.OutOrStdout(), changes)
}

// find returns the definition of an app, a pod or a job, without default values. Jobs have no version.
func (p planner) find(ctx context.Context, name string) (_ definition, version string, _ error) {
	existing, err := p.marathon.Existing(ctx)
	if err != nil && !cli.IsNotFound(err) { // A cluster can have only jobs.
		return definition{}, "", err
	}
	for _, service := range existing.Services {
		if service.ID == appid.Absolute(name) {
			one := []definition{{kind: app, id: service.ID, fields: service.Fields}}
			if service.Pod {
				one[0].kind = pod
			}
			err := p.shorten(ctx, one)
			return one[0], service.Version, err
		}
	}
	scheduled, err := p.chronos.Definitions(ctx)
	if err != nil && !cli.IsNotFound(err) {
		return definition{}, "", err
	}
	for _, fields := range scheduled {
		if fields["name"] == name {
			return definition{kind: job, id: name, fields: fields}, "", nil
		}
	}
	return definition{}, "", cli.NotFound(fmt.Errorf("app or job %s not found", cli.Printable(name)))
}

// edited returns the effect of the changes in a file.
func (p planner) edited(command *cobra.Command, before definition, path string, content []byte) ([]change, error) {
	after, err := os.ReadFile(path)
	if err != nil || bytes.Equal(content, after) {
		return nil, err
	}
	sources, err := document.Parse(path, after)
	if err != nil {
		return nil, err
	}
	found, err := readDefinitions(sources, variables{}, nil)
	if err != nil {
		return nil, err
	}
	found.warn(command.ErrOrStderr())
	if len(found.all) != 1 || found.all[0].kind != before.kind || found.all[0].id != before.id {
		return nil, fmt.Errorf("%s: expected only the definition of %s %s", path, before.kind, before.id)
	}
	if found.all[0].hasBuild() {
		return nil, fmt.Errorf("%s: this command builds no images; use `troupe apply`", path)
	}
	return p.plan(command.Context(), found, false)
}

// runEditor opens a file in the user's editor, and waits until it is closed.
func runEditor(ctx context.Context, path string) error {
	editor, command := terminal.Editor(ctx, path)
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := command.Run(); err != nil {
		return fmt.Errorf("editor %s: %w", editor, err)
	}
	return nil
}
