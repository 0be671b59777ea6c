package secret

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Kinds of the users of secrets.
const (
	kindApp = "app"
	kindPod = "pod"
	kindJob = "job"
)

// services finds the definitions that use a secret. The masters only know the tasks that are active now.
type services struct {
	marathon apps.Declared
	chronos  jobs.Chronos
}

func (s *services) define(set *flags.Set, cluster *cli.Cluster) {
	s.marathon, s.chronos = apps.DefineDeclared(set, cluster), jobs.DefineChronos(set).In(cluster)
}

// apps returns the apps and pods in the scope of a secret, each after its dependencies.
func (s *services) apps(ctx context.Context, name string) ([]apps.Definition, error) {
	existing, err := s.marathon.Existing(ctx)
	if cli.IsNotFound(err) { // A cluster can have only jobs.
		return nil, nil
	}
	return slices.DeleteFunc(existing.Services, func(one apps.Definition) bool {
		return secrets.CheckScope(name, appid.Parent(one.ID), one.Fields["confined"] == true) != nil
	}), err
}

// refersTo reports whether the tasks of an app or pod get a secret.
func refersTo(one apps.Definition, name string) bool {
	declared, _ := one.Fields["secrets"].(map[string]any)
	for _, secret := range declared {
		fields, _ := secret.(map[string]any)
		if source, _ := fields["source"].(string); secrets.Name(source) == name {
			return true
		}
	}
	return false
}

// protects reports whether load balancers use a secret for an app, as its certificate or its passwords. The app then needs no restart.
func protects(one apps.Definition, name string) bool {
	labels, _ := one.Fields["labels"].(map[string]any)
	return slices.ContainsFunc([]string{pb.CertificateLabel, pb.PasswordLabel}, func(label string) bool {
		value, _ := labels[label].(string)
		return value != "" && secrets.Name(value) == name
	})
}

// addProtectedApps adds the apps for which load balancers use a secret to its users.
func addProtectedApps(ctx context.Context, leader cli.Endpoint, all []*local.SecretInfo) error {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var found struct{ Apps []map[string]any }
	if err := leader.Get(ctx, "/services/marathon/v2/apps?label="+pb.DomainLabel, &found); err != nil {
		return err
	}
	for _, fields := range found.Apps {
		one := apps.Definition{ID: fmt.Sprint(fields["id"]), Fields: fields}
		isListed := func(user *local.SecretUser) bool { return user.Kind == kindApp && user.Id == one.ID }
		for _, secret := range all {
			if protects(one, secret.Name) && !slices.ContainsFunc(secret.Users, isListed) {
				secret.Users = append(secret.Users, userOf(one))
			}
		}
	}
	return nil
}

func userOf(one apps.Definition) *local.SecretUser {
	if one.Pod {
		return &local.SecretUser{Kind: kindPod, Id: one.ID}
	}
	return &local.SecretUser{Kind: kindApp, Id: one.ID}
}

// allUsers returns the apps, pods and jobs whose definitions need a secret.
func (s *services) allUsers(ctx context.Context, name string) (users []*local.SecretUser, err error) {
	definitions, err := s.apps(ctx, name)
	if err != nil {
		return nil, err
	}
	for _, one := range definitions {
		if refersTo(one, name) || protects(one, name) {
			users = append(users, userOf(one))
		}
	}
	scheduled, err := jobs.All(ctx, s.chronos)
	for _, job := range scheduled {
		uses := slices.ContainsFunc(job.Secrets(), func(use chronos.SecretUse) bool { return secrets.Name(use.Source) == name })
		if uses && secrets.CheckScope(name, job.Group(), job.GetConfined()) == nil {
			users = append(users, &local.SecretUser{Kind: kindJob, Id: job.Name})
		}
	}
	return users, err
}

// ChangeTime returns the time of a secret's last change in the format of Marathon's versions.
func ChangeTime(secret *local.SecretInfo) string {
	return time.UnixMilli(int64(secret.Changed * 1000)).UTC().Format(apps.VersionFormat)
}

// lookupTimeout keeps an unavailable Marathon from delaying the change of a secret.
const lookupTimeout = 5 * time.Second

// IsRejected reports whether an app has never accepted the current value of a secret, which has an earlier one. It returns
// false if that is unknown.
func IsRejected(ctx context.Context, marathon apps.Declared, secret *local.SecretInfo) bool {
	if !secret.GetHasPrevious() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	definitions, _ := (&services{marathon: marathon}).apps(ctx, secret.Name)
	return slices.ContainsFunc(definitions, func(one apps.Definition) bool {
		hasNewTasks := slices.ContainsFunc(secret.Users, func(user *local.SecretUser) bool { return user.Id == one.ID && user.Tasks > user.Outdated })
		return !one.Pod && refersTo(one, secret.Name) && marathon.HasRejected(ctx, one.ID, ChangeTime(secret), hasNewTasks)
	})
}

// checkDecided refuses to replace a value that a deployment is still trying, and that may therefore work. Only one earlier value
// is stored, so a rollback would skip either this one or the last one that has worked.
func checkDecided(ctx context.Context, marathon apps.Declared, name string) error {
	definitions, _ := (&services{marathon: marathon}).apps(ctx, name) // The restart reports errors.
	var users []apps.Definition
	for _, one := range definitions {
		if refersTo(one, name) && apps.HasInstances(one) {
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
	var at services
	cluster := cli.AtLeader(command, set, completions, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		secret, done, err := change(command, leader, at.marathon, secrets.Name(args[0]))
		if err != nil {
			return err
		}
		fmt.Fprintf(command.OutOrStdout(), "secret %s: %s\n", secret.Name, done)
		if *noRestart {
			return nil
		}
		return at.restart(command, secret)
	})
	at.marathon = apps.DefineDeclared(set, cluster)
	apps.DefineRestarts(set, &at.marathon)
}

// restart replaces the instances that may have another value. It stops at the first app that fails, so that a wrong value
// doesn't reach the others.
func (s *services) restart(command *cobra.Command, secret *local.SecretInfo) error {
	ctx := command.Context()
	const again = "`troupe secret list` shows outdated tasks; repeat the command to restart them"
	definitions, err := s.apps(ctx, secret.Name)
	if err != nil {
		return fmt.Errorf("the value is stored, but no app was restarted: %w\n%s", err, again)
	}
	outdated := slices.DeleteFunc(slices.Clone(secret.Users), func(user *local.SecretUser) bool { return user.Outdated == 0 || user.Kind == kindJob })
	if len(definitions) == 0 && len(outdated) > 0 {
		return cli.Refused(fmt.Errorf("the value is stored, but Marathon wasn't found, so %s not restarted\n%s", describe(outdated), again))
	}
	for _, one := range definitions {
		if !apps.IsReleaseStep(one.Fields) || !refersTo(one, secret.Name) {
			continue
		}
		if deployments, _ := s.marathon.Deployments(ctx); slices.ContainsFunc(deployments, func(d marathonapi.Deployment) bool { return d.StepOf(one.ID) > d.CurrentStep }) {
			fmt.Fprintf(command.ErrOrStderr(), "note: the release step %s runs when the deployment in progress continues\n", cli.Printable(one.ID))
		} else {
			fmt.Fprintf(command.ErrOrStderr(), "note: the release step %s doesn't run now; it runs with the next change of the apps that depend on it, such as `troupe apply` of a Compose file\n", cli.Printable(one.ID))
		}
	}
	definitions = slices.DeleteFunc(definitions, func(one apps.Definition) bool {
		isOutdated := slices.ContainsFunc(outdated, func(user *local.SecretUser) bool { return user.Id == one.ID })
		return !refersTo(one, secret.Name) || !apps.HasInstances(one) || secret.Unchanged && !isOutdated || s.marathon.IsFinished(ctx, one)
	})
	var pending []*local.SecretUser
	for _, one := range definitions {
		pending = append(pending, userOf(one))
	}
	err = apps.Restart(ctx, s.marathon, command.ErrOrStderr(), secret.Name, definitions, func(one apps.Definition) {
		pending = slices.DeleteFunc(pending, func(user *local.SecretUser) bool { return user.Id == one.ID })
		fmt.Fprintf(command.OutOrStdout(), "%s %s: restarted\n", userOf(one).Kind, cli.Printable(one.ID))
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
