// Package grants contains the commands `troupe access`, `troupe token` and `troupe scrape-config`.
package grants

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/grantapi"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{newAccessCommand(), newTokenCommand(), newScrapeConfigCommand()}
}

func newAccessCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "access",
		Short: "Give users viewer, deployer or admin access to groups",
		Long: `Give users, groups of an identity provider (group:NAME) and tokens (token:NAME) a level in a group and its subgroups:

  viewer    sees definitions without their values, tasks, logs, usage and the names of secrets
  deployer  also changes confined apps and jobs, secrets and volumes, and runs commands in tasks
  admin     also manages grants and tokens; in the group /, everything else

Users have no other permissions, except for those in rules of the ACLs.`,
	}
	command.AddCommand(newListCommand(), newGrantCommand(), newRevokeCommand(), newWhoamiCommand())
	return command
}

// defineList makes a command print the result of fetch in the format of --output.
func defineList(command *cobra.Command, fetch func(ctx context.Context, leader cli.Endpoint, args []string) (cli.Listed, error)) {
	set := flags.On(command.Flags())
	listing := cli.DefineListing(set)
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		return listing.Print(command, func(ctx context.Context) (cli.Listed, error) { return fetch(ctx, leader, args) })
	})
}

func listed[T any](all []T, columns []cli.Column[T], name func(T) string) cli.Listed {
	list := cli.Listed{Objects: append([]T{}, all...), Table: func(out io.Writer) error { return cli.WriteTable(out, columns, all, false) }}
	for _, one := range all {
		list.Names = append(list.Names, name(one))
	}
	return list
}

func listedGrants(all []access.Grant) cli.Listed {
	principal := func(grant access.Grant) string { return grant.Principal }
	columns := []cli.Column[access.Grant]{
		{Name: "GROUP", Text: func(grant access.Grant) string { return grant.Group }},
		{Name: "PRINCIPAL", Text: principal},
		{Name: "LEVEL", Text: func(grant access.Grant) string { return grant.Level.String() }},
	}
	if slices.ContainsFunc(all, func(grant access.Grant) bool { return grant.User != "" }) {
		columns = append(columns, cli.Column[access.Grant]{Name: "USER", Text: func(grant access.Grant) string { return grant.User }})
	}
	return listed(all, columns, principal)
}

func newListCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "list [GROUP]",
		Short: "List the grants in your groups, or those that apply within one",
		Long: "List the grants in your groups, or those that apply within one. Admins of / also see the laptops and other clients, as " +
			"root@NAME.troupe or reader@NAME.troupe. `troupe revoke NAME` ends their access.",
		Args: cli.Arguments(0, 1, ""),
	})
	defineList(command, func(ctx context.Context, leader cli.Endpoint, args []string) (cli.Listed, error) {
		all, err := grantapi.ListAt(ctx, leader, "/access?clients=true")
		if len(args) > 0 {
			group := appid.Absolute(args[0])
			all = slices.DeleteFunc(all, func(grant access.Grant) bool {
				return grant.Group != group && !appid.Inside(grant.Group, group) && !appid.Inside(group, grant.Group)
			})
		}
		return listedGrants(all), err
	})
	return command
}

func newWhoamiCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "whoami", Short: "Show your principal and your levels in groups", Args: cli.NoArguments})
	defineList(command, func(ctx context.Context, leader cli.Endpoint, _ []string) (cli.Listed, error) {
		var own struct {
			Principal string
			Levels    map[string]rights.Level
			Users     map[string]string
		}
		err := leader.Get(ctx, "/rights?grants=true", &own)
		if len(own.Levels) == 0 {
			own.Levels = map[string]rights.Level{"/": rights.None}
		}
		var all []access.Grant
		for _, group := range slices.Sorted(maps.Keys(own.Levels)) {
			all = append(all, access.Grant{Principal: cmp.Or(own.Principal, "(anonymous)"), Level: own.Levels[group], Group: group, User: own.Users[group]})
		}
		return listedGrants(all), err
	})
	return command
}

func newGrantCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "grant PRINCIPAL LEVEL GROUP",
		Short:   "Set the level of a principal in a group",
		Example: "  troupe access grant group:shop-dev deployer /shop\n  troupe access grant ann@example.com admin /",
		Args:    cli.Arguments(3, 3, "a principal, a level and a group, as in ann deployer /shop"),
	}
	user := grantapi.DefineUser(command)
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		level, err := rights.ParseLevel(args[1])
		grant := access.Grant{Principal: args[0], Level: level, Group: appid.Absolute(args[2]), User: *user}
		if err := cmp.Or(err, grantapi.CheckGrant(args[0], args[2]), grantapi.CheckUser(command, *user)); err != nil {
			return cli.UsageError{Err: err}
		}
		report, err := grantapi.Change(command.Context(), leader, []access.Grant{grant}, false)
		if err != nil {
			return err
		}
		return printReport(command, fmt.Sprintf("%s is now %s of %s%s", grant.Principal, level, grant.Group, asUser(grant)), report)
	})
	return command
}

func newRevokeCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "revoke PRINCIPAL GROUP",
		Short:   "Remove the grant of a principal in a group",
		Example: "  troupe access revoke group:shop-dev /shop",
		Args:    cli.Arguments(2, 2, "a principal and a group, as in ann /shop"),
	}
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		if err := grantapi.CheckGrant(args[0], args[1]); err != nil {
			return cli.UsageError{Err: err}
		}
		principal, group := args[0], appid.Absolute(args[1])
		all, err := grantapi.List(command.Context(), leader)
		if err != nil {
			return err
		}
		exists := slices.ContainsFunc(all, func(grant access.Grant) bool { return grant.Principal == principal && grant.Group == group })
		revoked, credential := access.Grant{Principal: principal, Group: group}, ""
		if _, domain, _ := strings.Cut(principal, "@"); strings.HasSuffix(domain, ".troupe") {
			credential = "; `troupe revoke " + strings.TrimSuffix(domain, ".troupe") + "` ends its credential"
		}
		if !exists { // A misspelled name must not look like a success.
			return cli.NotFound(fmt.Errorf("%s has no grant for %s%s%s; see `troupe access list`", principal, group, access.HigherGrants(all, revoked), credential))
		}
		report, err := grantapi.Change(command.Context(), leader, []access.Grant{revoked}, false)
		if err != nil {
			return err
		}
		report.Remaining += credential
		return printReport(command, "revoked the grant of "+principal+" for "+group, report)
	})
	return command
}

// printReport prints that a change was made, with the master's remarks.
func printReport(command *cobra.Command, done string, report access.ChangeReport) error {
	_, err := fmt.Fprintln(command.OutOrStdout(), done+cli.Printable(report.Remaining))
	if report.Warning != "" {
		fmt.Fprintln(command.ErrOrStderr(), "warning: "+cli.Printable(report.Warning))
	}
	return err
}
