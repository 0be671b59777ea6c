package daemon

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/messages/local"
)

func newRevokeCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "revoke HOST",
		Short: "Revoke the credentials of a host that joined the cluster",
		Long: `Revoke the credentials and the certificate of a host that joined the cluster with ` + "`troupe join`" + `, and all tokens of ` + "`troupe invite`" + `.
Run this command on the host of the master where the host joined. With a new token, it can join again.

The host's agent remains connected, and its tasks continue, but its tunnel on the network troupe is closed.
` + "`troupe drain --mark_gone`" + ` removes it.

HOST can also be the name of a client from ` + "`troupe invite --client`" + `.`,
		Example: "  sudo troupe revoke host2",
		Args:    cli.Arguments(1, 1, "the name or address of a host"),
	}
	command.RunE = func(command *cobra.Command, args []string) error {
		if err := checkMaster(); err != nil {
			return err
		}
		name, address, err := joinedHost(args[0])
		if err != nil {
			return err
		}
		revoked, err := invitation.Directory(sslDir).Revoke(name, time.Now())
		if err != nil {
			return err
		}
		list, err := json.Marshal(revoked)
		if err != nil {
			return err
		}
		ctx := command.Context()
		leader, err := hostClusterLeader(ctx)
		if err != nil {
			return err
		}
		masters := &local.QuorumShown{}
		if err := leader.Get(ctx, "/masters", masters); err != nil {
			return err
		}
		var errs []error
		for _, master := range masters.Members {
			one, err := leader.Access.Endpoint(master.Address)
			if err == nil {
				err = one.Exchange(ctx, http.MethodPut, invitation.Path, bytes.NewReader(list), nil)
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("master %s still accepts %s; run this command again: %w", master.Address, name, err))
			}
		}
		isClient := address == ""
		if !isClient {
			query := url.Values{"hostname": {name}, "ip": {address}}
			if err := leader.Exchange(ctx, http.MethodPost, "/network/revoke?"+query.Encode(), nil, nil); err != nil && !cli.IsNotFound(err) {
				errs = append(errs, fmt.Errorf("the tunnel of %s is still open; run this command again: %w", name, err))
			}
		}
		if err := errors.Join(errs...); err != nil {
			return err
		}
		message := cli.Printable(name) + " can't authenticate any more"
		if !isClient {
			message += "; its agent stays connected until `troupe drain --mark_gone`"
		}
		_, err = fmt.Fprintln(command.OutOrStdout(), message)
		return err
	}
	return command
}

// joinedHost returns the name with which a host joined, or a client was invited. A client has no address.
func joinedHost(text string) (name, address string, err error) {
	joined, err := invitation.Directory(sslDir).Joined()
	if err != nil {
		return "", "", err
	}
	for name, address := range joined {
		if text == name || text == address && address != "" {
			return name, address, nil
		}
	}
	return "", "", cli.NotFound(fmt.Errorf("no host %s has joined at this master; hosts: %s", cli.Printable(text), cli.Printable(strings.Join(slices.Sorted(maps.Keys(joined)), ", "))))
}
