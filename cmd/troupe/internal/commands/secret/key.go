package secret

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/masterhost"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/secretapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/local"
)

func newExportKeyCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "export-key FILE",
		Short: "Write the key that decrypts the secrets in backups",
		Long: `Write the data key, which encrypts all secrets, to a new file. Run the command with a context from "troupe host add", or as
root on the host of a master.

Keep the file for as long as your backups, but not in the same place: new masters need both to restore the secrets. The key never changes,
so one export is enough. It can't issue certificates, and gives no access to the cluster.`,
		Example: "  sudo troupe secret export-key data.key",
		Args:    cli.Arguments(1, 1, "a file to write"),
	}
	set := flags.On(command.Flags())
	own := set.Path("secrets_key", "", "the masters' key on this host, if its path differs from that on the leading master")
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		key, err := DataKey(command, leader, *own)
		if err != nil {
			return err
		}
		if err := writeKey(args[0], key); err != nil {
			return err
		}
		if err := MarkExported(command.Context(), leader, key); err != nil {
			return fmt.Errorf("%s was written, but the masters didn't record it; repeat the command: %w", args[0], err)
		}
		_, err = fmt.Fprintf(command.OutOrStdout(), "%s: data key %s; copy it from this host, and keep it for as long as your backups\n", args[0], key.ID())
		return err
	})
	return command
}

// newPrintKeyCommand returns the part of DataKey that runs on a host. The key doesn't count as exported until the caller has stored it.
func newPrintKeyCommand() *cobra.Command {
	command := &cobra.Command{Use: "print-key", Short: "Print the data key for a command that connects through SSH", Hidden: true, Args: cli.NoArguments}
	set := flags.On(command.Flags())
	own := set.Path("secrets_key", "", "the masters' key on this host")
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, _ []string) error {
		key, err := unwrapKey(command.Context(), leader, *own)
		if err == nil {
			_, err = command.OutOrStdout().Write(key.Marshal())
		}
		return err
	})
	return command
}

// DataKey returns the masters' data key. If the command connects through SSH, the host of a master decrypts it.
func DataKey(command *cobra.Command, leader cli.Endpoint, own string) (*secretstore.Key, error) {
	ctx, route := command.Context(), masterhost.RouteOf(command.Flags())
	if !route.Exists() || own != "" {
		return unwrapKey(ctx, leader, own)
	}
	host, err := route.Connect(ctx)
	if err != nil {
		return nil, err
	}
	var key bytes.Buffer
	if err := host.Troupe(ctx, "", &key, command.ErrOrStderr(), "secret", "print-key", masterhost.OwnCluster); err != nil {
		return nil, fmt.Errorf("read the data key through SSH: %v", err)
	}
	return secretstore.ParseKey(key.Bytes())
}

// unwrapKey decrypts the masters' data key with a file on this host; if own is empty, with the one that the leader names.
func unwrapKey(ctx context.Context, leader cli.Endpoint, own string) (*secretstore.Key, error) {
	wrapped := &local.WrappedDataKey{}
	answer, err := secretapi.Send(ctx, leader, http.MethodPost, secretstore.KeyPath, nil)
	if err == nil {
		err = codec.UnmarshalJSON(answer, wrapped)
	}
	if err != nil {
		return nil, err
	}
	if own != "" {
		wrapped.Files = []string{own}
	}
	key, _, err := secretstore.Unwrap(wrapped.Key, wrapped.Files)
	if err != nil {
		return nil, cli.Refused(fmt.Errorf("%w\nRun this command as root on the host of a master", err))
	}
	return key, nil
}

// MarkExported records in the masters that a file contains their data key.
func MarkExported(ctx context.Context, leader cli.Endpoint, key *secretstore.Key) error {
	_, err := secretapi.Send(ctx, leader, http.MethodPost, secretstore.KeyPath+"?exported="+key.ID(), nil)
	return err
}

// writeKey creates a file that only its owner can read. It never replaces one, which may be the key of other backups.
func writeKey(path string, key *secretstore.Key) error {
	err := durable.File{Path: path, Mode: 0o600, Existing: durable.Refuse}.Write(key.Marshal())
	if errors.Is(err, fs.ErrExist) {
		if present, err := secretapi.ReadKey(path); err == nil && *present == *key {
			return nil
		}
		return fmt.Errorf("%s already exists; use a new file name", path)
	}
	return err
}

func newImportKeyCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "import-key FILE",
		Short: "Let new masters decrypt restored secrets",
		Long:  "Give the masters the data key from `troupe secret export-key`. They need it once, after a backup was restored on other hosts.",
		Args:  cli.Arguments(1, 1, "a file from troupe secret export-key"),
	}
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		key, err := secretapi.ReadKey(args[0])
		if err != nil {
			return err
		}
		if err := secretapi.ImportKey(command.Context(), leader, key); err != nil {
			return err
		}
		_, err = fmt.Fprintf(command.OutOrStdout(), "imported the data key %s\n", key.ID())
		return err
	})
	return command
}

func newResetKeyCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "reset-key",
		Short: "Replace a lost data key, and delete the certificates that it encrypts",
		Long: `Create a new data key. Use this only if no master has the former one, and the file of "troupe secret export-key" is lost too.

Delete all secrets first, and set them again afterwards. The command deletes the certificates of all domains, which Marathon then
orders again. On a terminal, it asks for confirmation.`,
		Args: cli.NoArguments,
	}
	yes := command.Flags().BoolP("yes", "y", false, "don't ask for confirmation")
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, _ []string) error {
		if !*yes {
			if err := terminal.Confirm("Replace the data key, and delete the certificates of all domains?"); err != nil {
				return err
			}
		}
		if _, err := secretapi.Send(command.Context(), leader, http.MethodDelete, secretstore.KeyPath, nil); err != nil {
			return err
		}
		_, err := fmt.Fprintln(command.OutOrStdout(), "replaced the data key; export the new one with `sudo troupe secret export-key FILE`")
		return err
	})
	return command
}
