package grants

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/target"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/units"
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
	levels := DefineLevelFlags(command, "token")
	expires := command.Flags().String("expires", "90days", "validity of the token, such as 12hrs or 90days, or never")
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		name := strings.TrimPrefix(args[0], "token:")
		validity, err := parseValidity(*expires)
		grants, invalid := levels.Grants(name)
		if err = cmp.Or(invalid, err); err != nil {
			return cli.UsageError{Err: err}
		}
		made, err := CreateToken(command.Context(), leader, name, grants, validity)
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

// LevelFlags are the flags --viewer, --deployer, --admin and --user.
type LevelFlags struct {
	command *cobra.Command
	groups  map[rights.Level]*[]string
	user    *string
}

// DefineLevelFlags adds the flags to a command. holder names what gets the levels, for the help.
func DefineLevelFlags(command *cobra.Command, holder string) LevelFlags {
	f := LevelFlags{command, map[rights.Level]*[]string{}, defineUser(command)}
	for level := rights.Viewer; level <= rights.Admin; level++ {
		f.groups[level] = command.Flags().StringSlice(level.String(), nil, "groups in which the "+holder+" is "+level.String()+", comma-separated")
	}
	return f
}

// IsSet reports whether any of the flags was given, even without a group.
func (f LevelFlags) IsSet() bool {
	for level := range f.groups {
		if f.command.Flags().Changed(level.String()) {
			return true
		}
	}
	return f.command.Flags().Changed("user")
}

// Grants returns the levels for the token with this name. It needs at least one.
func (f LevelFlags) Grants(name string) (grants []access.Grant, err error) {
	for level := rights.Viewer; level <= rights.Admin; level++ {
		for _, group := range *f.groups[level] {
			err = cmp.Or(err, checkGrant("token:"+name, group))
			grant := access.Grant{Level: level, Group: appid.Absolute(group)}
			if level >= rights.Deployer {
				grant.User = *f.user
			}
			grants = append(grants, grant)
		}
	}
	if len(grants) == 0 {
		return nil, errors.New("expected --viewer, --deployer or --admin with a group, as in --deployer=/shop")
	}
	if grants[len(grants)-1].User != *f.user {
		return nil, errors.New("flag --user requires --deployer or --admin")
	}
	return grants, cmp.Or(err, checkUser(f.command, *f.user))
}

// CreateToken returns the credential of a new token. A validity of 0 is unlimited.
func CreateToken(ctx context.Context, leader cli.Endpoint, name string, grants []access.Grant, validity time.Duration) (made access.Credential, err error) {
	err = post(ctx, leader, "/tokens", map[string]any{"name": name, "grants": grants, "validity": int64(validity.Seconds())}, &made)
	return made, err
}

// ListTokens returns the tokens of the groups that the caller administers.
func ListTokens(ctx context.Context, leader cli.Endpoint) ([]access.TokenInfo, error) {
	var answer struct{ Tokens []access.TokenInfo }
	err := leader.Get(ctx, "/tokens", &answer)
	return answer.Tokens, err
}

// RevokeToken deletes a token.
func RevokeToken(ctx context.Context, leader cli.Endpoint, name string) error {
	return leader.Exchange(ctx, http.MethodDelete, "/tokens/"+name, nil, nil)
}

// WarnOfCreatedTokens names the valid tokens that these principals have created, because they may still know the secrets. It is called
// after a revocation has succeeded, which can have ended the caller's own permissions, so it ignores errors.
func WarnOfCreatedTokens(ctx context.Context, leader cli.Endpoint, warnings io.Writer, creators ...string) {
	tokens, _ := ListTokens(ctx, leader)
	for _, creator := range creators {
		var names []string
		for _, token := range tokens {
			if token.Creator == creator && !isExpired(token) {
				names = append(names, token.Name)
			}
		}
		if len(names) > 0 {
			fmt.Fprintf(warnings, "warning: the tokens that %s has created stay valid: %s; see `troupe token list`, and end them with `troupe token revoke`\n",
				cli.Printable(creator), cli.Printable(strings.Join(names, ", ")))
		}
	}
}

// parseValidity returns 0 for a token that doesn't expire.
func parseValidity(text string) (time.Duration, error) {
	if text == "never" {
		return 0, nil
	}
	validity, err := units.ParseDuration(text)
	if err != nil || validity < time.Second || validity.Seconds() > math.MaxUint32 {
		return 0, fmt.Errorf("flag --expires: expected a duration such as 12hrs or 90days, or never, not %q", text)
	}
	return validity, nil
}

func newTokenListCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "list", Short: "List the tokens of the groups that you administer", Args: cli.NoArguments})
	defineList(command, func(ctx context.Context, leader cli.Endpoint, _ []string) (cli.Listed, error) {
		tokens, err := ListTokens(ctx, leader)
		name := func(token access.TokenInfo) string { return token.Name }
		return listed(tokens, []cli.Column[access.TokenInfo]{
			{Name: "NAME", Text: name},
			{Name: "CREATOR", Text: func(token access.TokenInfo) string { return token.Creator }},
			{Name: "CREATED", Text: func(token access.TokenInfo) string { return time.Unix(token.Created, 0).Format(time.DateOnly) }},
			{Name: "EXPIRES", Text: expiry},
			{Name: "GRANTS", Text: func(token access.TokenInfo) string {
				var all []string
				for _, grant := range token.Grants {
					all = append(all, grant.Level.String()+"="+grant.Group+asUser(grant))
				}
				return strings.Join(all, ",")
			}},
		}, name), unsupported(err)
	})
	return command
}

func expiry(token access.TokenInfo) string {
	switch {
	case token.Expires == 0:
		return "never"
	case isExpired(token):
		return "expired"
	}
	return time.Unix(token.Expires, 0).Format(time.DateOnly)
}

func isExpired(token access.TokenInfo) bool {
	return token.Expires != 0 && token.Expires <= time.Now().Unix()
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
		if err := RevokeToken(command.Context(), leader, name); err != nil {
			return err
		}
		_, err := fmt.Fprintln(command.OutOrStdout(), "revoked token:"+name)
		WarnOfCreatedTokens(command.Context(), leader, command.ErrOrStderr(), "token:"+name)
		return err
	})
	return command
}
