package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/grantapi"
	"github.com/troupe-project/troupe/messages/local"
)

func newRevokeCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "revoke HOST",
		Short: "Revoke the credentials of a host that joined the cluster",
		Long: `Revoke the credentials and the certificate of a host that joined the cluster with ` + "`troupe join`" + `, and all tokens of ` + "`troupe invite`" + `.
Run this command on the host of any master. With a new token, the host can join again.

The host's agent is disconnected, and its tunnel on the network troupe is closed. Its tasks count as unreachable, but continue until you stop
them there. ` + "`troupe drain --mark_gone`" + ` removes the agent permanently.

HOST is the name or the address of a host, or the name of a client from ` + "`troupe invite --client`" + `.`,
		Example: "  sudo troupe revoke host2",
		Args:    cli.Arguments(1, 1, "the name or address of a host"),
	}
	removed := flags.On(command.Flags()).Bool("removed", false, "also make the host stop its tasks when it next connects, because it has left the cluster")
	command.RunE = func(command *cobra.Command, args []string) error {
		if err := checkMaster(); err != nil {
			return err
		}
		if serviceMaster().Lookup("invitations").Value.String() == "" {
			return cli.NotFound(errors.New("no host or client has joined the cluster; `sudo troupe invite` invites them"))
		}
		master, err := ownMaster()
		if err != nil {
			return err
		}
		ctx := command.Context()
		if err := await(ctx, "the master doesn't respond; `journalctl --unit=troupe-master` shows why", reachMaster); err != nil {
			return err
		}
		revoke := master.Revoke
		if *removed {
			revoke = master.Remove
		}
		outcome, err := revoke(ctx, args[0])
		if errors.Is(err, invitation.ErrUnknownHost) {
			return cli.NotFound(errors.New(cli.Printable(err.Error()) + "; for a token, use `troupe token revoke`"))
		}
		if err != nil {
			return err
		}
		_, kept, err := revokeTokens(ctx, outcome.Hosts)
		if err != nil {
			return fmt.Errorf("the client's token is still valid; run this command again: %w", err)
		}
		for _, host := range outcome.Hosts {
			name := host.Name
			if host.Address != "" {
				name += " (" + host.Address + ")"
			}
			result := " can't authenticate any more"
			if host.Kind == local.JoinedHost_MASTER || host.Kind == local.JoinedHost_FIRST_MASTER {
				result = " can't run an agent, Marathon or Chronos any more, but can still authenticate as the host of a master"
			}
			if _, err := fmt.Fprintln(command.OutOrStdout(), cli.Printable(name)+result); err != nil {
				return err
			}
		}
		for _, name := range kept {
			outcome.Warnings = append(outcome.Warnings, fmt.Sprintf("the token %s was not created by the invitation, and stays valid; `troupe token revoke %[1]s` ends it", name))
		}
		for _, warning := range outcome.Warnings {
			fmt.Fprintln(command.ErrOrStderr(), "warning: "+cli.Printable(warning))
		}
		if leader, err := hostClusterLeader(ctx); err == nil { // The revocation has succeeded in any case.
			grantapi.WarnOfCreatedTokens(ctx, leader, command.ErrOrStderr(), tokenCreators(outcome.Hosts, kept)...)
		}
		return nil
	}
	return command
}

// tokenCreators returns the principals with which hosts and clients could create tokens. kept is the result of revokeTokens.
func tokenCreators(hosts []*local.JoinedHost, kept []string) (principals []string) {
	for _, host := range hosts {
		principals = append(principals, "root@"+host.Name+".troupe") // A limited client may have had all permissions before.
		if len(host.Tokens) > 0 && !slices.Contains(kept, host.Name) {
			principals = append(principals, "token:"+host.Name)
		}
	}
	return principals
}

// ownMaster returns the master of this host, which changes the list of joined hosts.
func ownMaster() (invitation.Master, error) {
	hosts, err := invitation.Directory(sslDir).Hosts(zerolog.Nop())
	if err != nil {
		return invitation.Master{}, err
	}
	client, err := hostClient()
	return invitation.Master{Hosts: hosts, Client: client, Address: localMaster()}, err
}

// revokeTokens deletes the tokens of the limited clients among the hosts, and reports whether there were any. A token that
// was created after its client's invitation belongs to somebody else; kept has the names of these.
func revokeTokens(ctx context.Context, hosts []*local.JoinedHost) (revoked bool, kept []string, err error) {
	for _, host := range hosts {
		if host.Kind != local.JoinedHost_LIMITED_CLIENT {
			continue
		}
		leader, err := hostClusterLeader(ctx)
		if err != nil {
			return revoked, kept, err
		}
		tokens, err := grantapi.ListTokens(ctx, leader)
		if err != nil {
			return revoked, kept, err
		}
		switch at := slices.IndexFunc(tokens, func(token access.TokenInfo) bool { return token.Name == host.Name }); {
		case at < 0:
		case tokens[at].Created > host.Joined:
			kept = append(kept, host.Name)
		default:
			if _, err := grantapi.RevokeToken(ctx, leader, host.Name); err != nil {
				return revoked, kept, err
			}
			revoked = true
		}
	}
	return revoked, kept, nil
}
