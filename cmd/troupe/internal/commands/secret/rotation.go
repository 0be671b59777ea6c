package secret

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/secretapi"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/secrets"
)

// addProtectedApps adds the apps for which load balancers use a secret to its users.
func addProtectedApps(ctx context.Context, leader cli.Endpoint, all []*local.SecretInfo) error {
	ctx, cancel := context.WithTimeout(ctx, secretapi.LookupTimeout)
	defer cancel()
	var found struct{ Apps []map[string]any }
	if err := leader.Get(ctx, "/services/marathon/v2/apps?label="+pb.DomainLabel, &found); err != nil {
		return err
	}
	for _, fields := range found.Apps {
		one := apps.Definition{ID: fmt.Sprint(fields["id"]), Fields: fields}
		isListed := func(user *local.SecretUser) bool { return user.Kind == secretapi.KindApp && user.Id == one.ID }
		for _, secret := range all {
			if secretapi.Protects(one, secret.Name) && !slices.ContainsFunc(secret.Users, isListed) {
				secret.Users = append(secret.Users, secretapi.UserOf(one))
			}
		}
	}
	return nil
}

// checkDecided refuses to replace a value that a deployment is still trying, and that may therefore work. Only one earlier value
// is stored, so a rollback would skip either this one or the last one that has worked.
func checkDecided(ctx context.Context, marathon apps.Declared, name string) error {
	definitions, _ := (&secretapi.Services{Marathon: marathon}).AppsUsing(ctx, name) // The restart reports errors.
	var users []apps.Definition
	for _, one := range definitions {
		if secretapi.TasksGet(one, name) && apps.HasInstances(one) {
			users = append(users, one)
		}
	}
	if err := apps.CheckRestart(ctx, marathon, name, users); err != nil {
		return fmt.Errorf("the secret was not changed: %w", err)
	}
	return nil
}

// defineRotation makes a command change the value of a secret, and then restart its users. The function returns the
// secret and what it has done.
func defineRotation(command *cobra.Command, set *flags.Set, change func(*cobra.Command, cli.Endpoint, apps.Declared, string) (*local.SecretInfo, string, error)) {
	noRestart := set.Bool("no_restart", false, "let running tasks keep the value with which they started")
	var at secretapi.Services
	cluster := cli.AtLeader(command, set, completions, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		secret, done, err := change(command, leader, at.Marathon, secrets.Name(args[0]))
		if err != nil {
			return err
		}
		fmt.Fprintf(command.OutOrStdout(), "secret %s: %s\n", secret.Name, done)
		if *noRestart {
			return nil
		}
		return restartUsers(command, &at, secret)
	})
	at.Marathon = apps.DefineDeclared(set, cluster)
	apps.DefineRestarts(set, &at.Marathon)
}

// restartUsers replaces the instances that may have another value. It stops at the first app that fails, so that a wrong value
// doesn't reach the others.
func restartUsers(command *cobra.Command, s *secretapi.Services, secret *local.SecretInfo) error {
	ctx := command.Context()
	const again = "`troupe secret list` shows outdated tasks; repeat the command to restart them"
	definitions, err := s.AppsUsing(ctx, secret.Name)
	if err != nil {
		return fmt.Errorf("the value is stored, but no app was restarted: %w\n%s", err, again)
	}
	outdated := slices.DeleteFunc(slices.Clone(secret.Users),
		func(user *local.SecretUser) bool { return user.Outdated == 0 || user.Kind == secretapi.KindJob })
	if len(definitions) == 0 && len(outdated) > 0 {
		return cli.Refused(fmt.Errorf("the value is stored, but Marathon wasn't found, so %s not restarted\n%s", describe(outdated), again))
	}
	for _, one := range definitions {
		if !one.Spec().RunsItself() || !secretapi.TasksGet(one, secret.Name) {
			continue
		}
		if deployments, _ := s.Marathon.Deployments(ctx); slices.ContainsFunc(deployments,
			func(d *pb.Deployment) bool {
				return d.StepOf(one.ID, func(string) bool { return true }) > d.GetCurrentStep()
			}) {
			fmt.Fprintf(command.ErrOrStderr(), "note: the release step %s runs when the deployment in progress continues\n", cli.Printable(one.ID))
		} else {
			fmt.Fprintf(command.ErrOrStderr(), "note: the release step %s doesn't run now; it runs with the next change of the apps that depend on it, such as `troupe apply` of a Compose file\n", cli.Printable(one.ID))
		}
	}
	definitions = slices.DeleteFunc(definitions, func(one apps.Definition) bool {
		isOutdated := slices.ContainsFunc(outdated, func(user *local.SecretUser) bool { return user.Id == one.ID })
		isIdle := !secretapi.TasksGet(one, secret.Name) || !apps.HasInstances(one)
		return isIdle || secret.Unchanged && !isOutdated || s.Marathon.IsFinished(ctx, one)
	})
	var pending []*local.SecretUser
	for _, one := range definitions {
		pending = append(pending, secretapi.UserOf(one))
	}
	err = apps.Restart(ctx, s.Marathon, command.ErrOrStderr(), secret.Name, definitions, func(one apps.Definition) {
		pending = slices.DeleteFunc(pending, func(user *local.SecretUser) bool { return user.Id == one.ID })
		fmt.Fprintf(command.OutOrStdout(), "%s %s: restarted\n", secretapi.UserOf(one).Kind, cli.Printable(one.ID))
	})
	if err == nil {
		return nil
	}
	if len(definitions) > 1 {
		err = fmt.Errorf("%w\nNot restarted yet: %s", err, describe(pending))
	}
	if cli.StatusOf(cli.ForScripts(err)) != cli.StatusNotRunning {
		return fmt.Errorf("%w\n%s", err, again)
	}
	if command.Name() == "set" && secret.HasPrevious {
		return fmt.Errorf("%w\nSet another value, or go back: troupe secret rollback %s", err, secret.Name)
	}
	return err
}
