// Package secret contains the command `troupe secret`.
package secret

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/secretapi"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	parent := &cobra.Command{
		Use:   "secret",
		Short: "Manage passwords and keys for apps and jobs",
		Long: `Manage secrets, which the masters store in encrypted form. The secret shop/db is for the apps, pods and jobs in the group /shop and its
subgroups. No command shows a value.`,
	}
	parent.AddCommand(newSetCommand(), newListCommand(), newRollbackCommand(), newDeleteCommand(), newExportKeyCommand(), newImportKeyCommand(), newResetKeyCommand(),
		newPrintKeyCommand())
	return []*cobra.Command{parent}
}

// oneName accepts the name of a secret. It doesn't repeat a second argument, which is often the value.
func oneName(_ *cobra.Command, args []string) error {
	if len(args) != 1 {
		return cli.UsageError{Err: errors.New("expected only the name of a secret, such as shop/db; values are read from standard input")}
	}
	if strings.Contains(args[0], "=") {
		return cli.UsageError{Err: errors.New("expected a name without '='; values are read from standard input")}
	}
	if err := secrets.CheckName(secrets.Name(args[0])); err != nil {
		return cli.UsageError{Err: err}
	}
	return nil
}

func infos(ctx context.Context, leader cli.Endpoint) ([]*local.SecretInfo, error) {
	list, err := secretapi.ListWith(ctx, leader, "?definitions=true")
	return list.Secrets, err
}

func namesOf(secret *local.SecretInfo) []string { return []string{secret.Name, "/" + secret.Name} }

var completions = cli.NamesOf(infos, func(secret *local.SecretInfo) []string { return []string{secret.Name} })

func newSetCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "set NAME",
		Short: "Store a secret, and restart the apps that use it",
		Long: `Store the value from standard input. A single line of text is stored without its line end. On a terminal, the command asks for it.

The apps and pods that use the secret are restarted one after the other, and the command waits for them. Jobs get the value at their next run.
If the secret already has this value, only apps with older tasks are restarted, so you can repeat a command that has failed.`,
		Example: `  troupe secret set shop/db < password
  troupe secret set shop/tls --file=shop.pem
  troupe secret set shop/pull --registry=registry.example --user=ci`,
		Args: oneName,
	}
	set := flags.On(command.Flags())
	source := defineSource(set)
	defineRotation(command, set, func(command *cobra.Command, leader cli.Endpoint, marathon apps.Declared, name string) (*local.SecretInfo, string, error) {
		value, err := source.read(command, name)
		if err != nil {
			return nil, "", err
		}
		before, _ := secretapi.Compare(command.Context(), leader, name, value) // Set reports errors.
		rejected := !before.GetUnchanged() && secretapi.IsRejected(command.Context(), marathon, before)
		if rejected && command.Flag("no_restart").Value.String() != "true" {
			if err := checkDecided(command.Context(), marathon, name); err != nil {
				return nil, "", err
			}
		}
		info, err := secretapi.Set(command.Context(), leader, name, value, rejected)
		switch {
		case info.GetUnchanged():
			return info, "unchanged", err
		case info.GetHasPrevious():
			return info, "changed", err
		}
		return info, "created", err
	})
	return command
}

func newRollbackCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "rollback NAME",
		Short: "Restore the previous value of a secret, and restart the apps that use it",
		Long: `Restore the value that the secret had before the last "troupe secret set", and restart the apps and pods that use it. Repeating the command
doesn't change the value again.`,
		Args: oneName,
	}
	defineRotation(command, flags.On(command.Flags()), func(command *cobra.Command, leader cli.Endpoint, _ apps.Declared, name string) (*local.SecretInfo, string, error) {
		info, err := secretapi.Rollback(command.Context(), leader, name)
		if info.GetUnchanged() {
			return info, "already rolled back", err
		}
		return info, "rolled back", err
	})
	return command
}

func newListCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "list [NAME...]",
		Short: "List secrets, and the apps and jobs that use them",
		Long: `List the names of secrets. OUTDATED counts the tasks that started before the last change, and therefore may have another value.
USED BY also names apps and jobs without tasks, and the apps that have a secret as their certificate or passwords.`,
	})
	count := func(of func(*local.SecretUser) uint32) func(*local.SecretInfo) string {
		return func(secret *local.SecretInfo) string {
			sum := 0
			for _, user := range secret.Users {
				sum += int(of(user))
			}
			return strconv.Itoa(sum)
		}
	}
	cli.List[*local.SecretInfo]{
		Thing: "secret",
		Columns: []cli.Column[*local.SecretInfo]{
			{Name: "NAME", Text: (*local.SecretInfo).GetName},
			{Name: "AGE", Text: func(secret *local.SecretInfo) string { return cli.Age(secret.Changed) }},
			{Name: "AUTHOR", Text: (*local.SecretInfo).GetAuthor},
			{Name: "TASKS", Text: count((*local.SecretUser).GetTasks), Right: true},
			{Name: "OUTDATED", Text: count((*local.SecretUser).GetOutdated), Right: true},
			{Name: "USED BY", Text: func(secret *local.SecretInfo) string { return describe(secret.Users) }},
		},
		Names:   namesOf,
		Message: func(secret *local.SecretInfo) proto.Message { return secret },
		Fetch: func(ctx context.Context, leader cli.Endpoint, _ []string) ([]*local.SecretInfo, error) {
			all, err := infos(ctx, leader)
			if err != nil || len(all) == 0 {
				return all, err
			}
			if err := addProtectedApps(ctx, leader, all); err != nil && !cli.IsNotFound(err) { // A cluster can have only jobs.
				fmt.Fprintln(command.ErrOrStderr(), cli.Printable("warning: the users of certificates and passwords are unknown: "+err.Error()))
			}
			return all, nil
		},
	}.Define(command, flags.On(command.Flags()))
	return command
}

func describe(users []*local.SecretUser) string {
	var names []string
	for _, user := range users {
		if user.Kind == secretapi.KindJob {
			names = append(names, "job "+user.Id)
		} else {
			names = append(names, user.Id)
		}
	}
	return cli.Printable(strings.Join(names, ", "))
}

func newDeleteCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a secret that no app or job uses",
		Args:  oneName,
	}
	set := flags.On(command.Flags())
	force := set.Bool("force", false, "delete it although it is used; tasks that need it can't start again")
	var at secretapi.Services
	at.Define(set, cli.AtLeader(command, set, completions, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		ctx, name, query := command.Context(), secrets.Name(args[0]), "?force=true"
		if !*force {
			query = ""
			users, err := at.AllUsers(ctx, name)
			if err != nil {
				return fmt.Errorf("find the users of %s: %w", name, err)
			}
			all, err := infos(ctx, leader)
			if err != nil {
				return err
			}
			if len(users) > 0 && slices.ContainsFunc(all, func(secret *local.SecretInfo) bool { return secret.Name == name }) {
				return cli.Refused(fmt.Errorf("the secret %s is used by %s; remove it from their definitions first", name, describe(users)))
			}
		}
		if _, err := secretapi.Change(ctx, leader, http.MethodDelete, name, query, nil); err != nil {
			return err
		}
		_, err := fmt.Fprintf(command.OutOrStdout(), "secret %s: deleted\n", name)
		return err
	}))
	return command
}
