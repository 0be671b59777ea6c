package grantapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
)

// LevelFlags are the flags --viewer, --deployer, --admin and --user.
type LevelFlags struct {
	command *cobra.Command
	groups  map[rights.Level]*[]string
	user    *string
}

// DefineLevelFlags adds the flags to a command. holder names what gets the levels, for the help.
func DefineLevelFlags(command *cobra.Command, holder string) LevelFlags {
	f := LevelFlags{command, map[rights.Level]*[]string{}, DefineUser(command)}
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
			err = cmp.Or(err, CheckGrant("token:"+name, group))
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
	return grants, cmp.Or(err, CheckUser(f.command, *f.user))
}

// CreateToken returns the credential of a new token. A validity of 0 is unlimited.
func CreateToken(ctx context.Context, leader cli.Endpoint, name string, grants []access.Grant, validity time.Duration) (made access.Credential, err error) {
	err = post(ctx, leader, "/tokens", map[string]any{"name": name, "grants": grants, "validity": int64(validity.Seconds())}, &made)
	return made, err
}

// CreateMetricsToken returns the credential of a new token that only reads metrics.
func CreateMetricsToken(ctx context.Context, leader cli.Endpoint, name string) (token access.Credential, err error) {
	err = post(ctx, leader, "/tokens", map[string]any{"name": name, "metrics": true}, &token)
	return token, err
}

// ListTokens returns the tokens of the groups that the caller administers.
func ListTokens(ctx context.Context, leader cli.Endpoint) ([]access.TokenInfo, error) {
	var answer struct{ Tokens []access.TokenInfo }
	err := leader.Get(ctx, "/tokens", &answer)
	return answer.Tokens, err
}

// RevokeToken deletes a token.
func RevokeToken(ctx context.Context, leader cli.Endpoint, name string) (report access.ChangeReport, err error) {
	err = leader.Exchange(ctx, http.MethodDelete, "/tokens/"+name, nil, &report)
	return report, err
}

// WarnOfCreatedTokens names the valid tokens that these principals have created, because they may still know the secrets. It is called
// after a revocation has succeeded, which can have ended the caller's own permissions, so it ignores errors.
func WarnOfCreatedTokens(ctx context.Context, leader cli.Endpoint, warnings io.Writer, creators ...string) {
	tokens, _ := ListTokens(ctx, leader)
	for _, creator := range creators {
		if warning := access.CreatedTokensWarning(creator, tokens, time.Now()); warning != "" {
			fmt.Fprintln(warnings, "warning: "+cli.Printable(warning))
		}
	}
}

// IsExpired reports whether a token is no longer valid.
func IsExpired(token access.TokenInfo) bool {
	return token.Expires != 0 && token.Expires <= time.Now().Unix()
}
