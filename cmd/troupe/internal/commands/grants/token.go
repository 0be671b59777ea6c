package grants

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/grantapi"
)

func newTokenCommand() *cobra.Command {
	command := &cobra.Command{Use: "token", Short: "Create and revoke credentials for CI and other programs"}
	command.AddCommand(newTokenCreateCommand(), newTokenListCommand(), newTokenRevokeCommand())
	return command
}

func newTokenCreateCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a token with levels in groups, and print its credential",
		Long: `Create the principal token:NAME, and print it with its secret. This line is a file for --credential; its two words are
MESOS_PRINCIPAL and MESOS_SECRET. The masters store only a hash of the secret, so it can't be shown again.`,
		Example: "  (umask 077; troupe token create ci --deployer=/shop --expires=90days > ci.credential)\n  troupe apply --credential=ci.credential shop.yaml",
		Args:    cli.Arguments(1, 1, "a name"),
	}
	set := flags.On(command.Flags())
	levels := grantapi.DefineLevelFlags(command, "token")
	validity := 90 * 24 * time.Hour
	set.DurationFunc("expires", "90days", "validity of the token, such as 12h or 30d, or never", flags.Into(&validity, parseValidity))
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		name := strings.TrimPrefix(args[0], "token:")
		grants, err := levels.Grants(name)
		if err != nil {
			return cli.UsageError{Err: err}
		}
		made, err := grantapi.CreateToken(command.Context(), leader, name, grants, validity)
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintln(command.OutOrStdout(), made.Principal, made.Secret); err != nil {
			return fmt.Errorf("print the secret: %w; run `troupe token revoke %s`, and create the token again", err, name)
		}
		return nil
	})
	return command
}

// parseValidity returns 0 for a token that doesn't expire.
func parseValidity(text string) (time.Duration, error) {
	if text == "never" {
		return 0, nil
	}
	validity, err := flags.ParseDuration(text)
	if err != nil || validity < time.Second || validity.Seconds() > math.MaxUint32 {
		return 0, fmt.Errorf("expected a duration such as 12h or 90d, or never, not %q", text)
	}
	return validity, nil
}

func newTokenListCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "list", Short: "List the tokens of the groups that you administer", Args: cli.NoArguments})
	defineList(command, func(ctx context.Context, leader cli.Endpoint, _ []string) (cli.Listed, error) {
		tokens, err := grantapi.ListTokens(ctx, leader)
		name := func(token access.TokenInfo) string { return token.Name }
		return listed(tokens, []cli.Column[access.TokenInfo]{
			{Name: "NAME", Text: name},
			{Name: "CREATOR", Text: func(token access.TokenInfo) string { return token.Creator }},
			{Name: "CREATED", Text: func(token access.TokenInfo) string { return time.Unix(token.Created, 0).Format(time.DateOnly) }},
			{Name: "EXPIRES", Text: expiry},
			{Name: "GRANTS", Text: func(token access.TokenInfo) string {
				var all []string
				if token.Metrics {
					all = append(all, "metrics")
				}
				for _, grant := range token.Grants {
					all = append(all, grant.Level.String()+"="+grant.Group+asUser(grant))
				}
				return strings.Join(all, ",")
			}},
		}, name), grantapi.Unsupported(err)
	})
	return command
}

func expiry(token access.TokenInfo) string {
	switch {
	case token.Expires == 0:
		return "never"
	case grantapi.IsExpired(token):
		return "expired"
	}
	return time.Unix(token.Expires, 0).Format(time.DateOnly)
}

func newTokenRevokeCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "revoke NAME",
		Short: "Delete a token, which ends its requests and terminals within five seconds",
		Args:  cli.Arguments(1, 1, "a name"),
	}
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		name := strings.TrimPrefix(args[0], "token:")
		if name == "" || strings.ContainsAny(name, "/?") {
			return cli.UsageError{Err: fmt.Errorf("invalid name %q; see `troupe token list`", name)}
		}
		report, err := grantapi.RevokeToken(command.Context(), leader, name)
		if err != nil {
			return err
		}
		return printReport(command, "revoked token:"+name, report)
	})
	return command
}

// asUser returns the end of a grant's description.
func asUser(grant access.Grant) string {
	if grant.User == "" {
		return ""
	}
	return " (user " + grant.User + ")"
}
