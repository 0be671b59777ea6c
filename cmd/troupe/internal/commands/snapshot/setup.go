package snapshot

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/restic"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/snapshotapi"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/text"
)

// DataKeys gives the setup access to the masters' data key.
type DataKeys struct {
	Read         func(command *cobra.Command, leader cli.Endpoint, file string) (*secretstore.Key, error)
	MarkExported func(context.Context, cli.Endpoint, *secretstore.Key) error
}

func newSetupCommand(keys DataKeys) *cobra.Command {
	command := &cobra.Command{
		Use:   "setup --to=REPOSITORY --kit=FILE",
		Short: "Choose where snapshots are stored, and take the first ones",
		Long: `Create a repository of restic, check that all hosts reach it, and take the first snapshots. Run the command with a context
from "troupe host add", or as root on the host of a master. Repeat it with all its flags to change one of them.

The kit contains the repository, its credentials and the keys. Keep it outside the cluster: without it, nobody can read the
snapshots after the masters are lost.`,
		Example: "  troupe snapshot setup --to=s3:https://s3.example.com/shop --env_file=s3.env --kit=recovery.kit",
		Args:    cli.NoArguments,
	}
	set := flags.On(command.Flags())
	target, settings := &snapshots.Target{}, &snapshots.Settings{Defaults: snapshots.Defaults()}
	set.StringVar(&target.Repository, "to", "", "repository in the syntax of restic, or a folder that all hosts share")
	kit := set.Path("kit", "", "file to write the kit to")
	environment := set.Path("env_file", "", "file with the repository's credentials, such as AWS_ACCESS_KEY_ID=…")
	key := set.Path("ssh_key", "", "private key for an SFTP server, without a passphrase")
	hosts := set.Path("ssh_known_hosts", "", "file with the public key of an SFTP server")
	own := set.Path("secrets_key", "", "the masters' key on this host, if its path differs from that on the leading master")
	set.StringVar(&settings.Defaults.Schedule, "schedule", settings.Defaults.Schedule, "cron expression for the snapshots of volumes")
	set.StringVar(&settings.TimeZone, "time_zone", "UTC", "time zone of all schedules, such as Europe/Berlin")
	set.Uint32Var(settings.Defaults.Keep.Hours, "keep_hours", "hours for which all snapshots are kept")
	set.Uint32Var(settings.Defaults.Keep.Daily, "keep_daily", "number of earlier days whose last snapshot is kept")
	set.Uint32Var(settings.Defaults.Keep.Weekly, "keep_weekly", "number of earlier weeks whose last snapshot is kept")
	set.Uint32Var(settings.Defaults.Keep.Monthly, "keep_monthly", "number of earlier months whose last snapshot is kept")
	set.BoolVar(&settings.AppendOnly, "append_only", "never remove anything from the repository")
	command.Flags().StringArrayVar(&settings.SkippedPaths, "skip_path", nil, "host path that isn't saved; can be repeated")
	command.Flags().StringArrayVar(&settings.LivePaths, "live_path", nil, "host path that is read without a pause; can be repeated")
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, _ []string) (err error) {
		if target.Repository == "" || *kit == "" {
			return cli.UsageError{Err: errors.New("expected --to with the repository, and --kit with a file to write")}
		}
		if err := cmp.Or(readCredentials(target, *environment, *key, *hosts), restic.CheckTarget(target)); err != nil {
			return cli.UsageError{Err: err}
		}
		next := &snapshotapi.Kit{Target: target}
		if next.DataKey, err = keys.Read(command, leader, *own); err != nil {
			return err
		}
		target.Password = passwordOf(next.DataKey)
		return setUp(command, leader, keys, settings, next, *kit)
	})
	return command
}

func newDeclineCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "decline",
		Short: "Confirm that the cluster needs no snapshots",
		Long:  `End the warning of "troupe trouble" that backups aren't set up. "troupe snapshot setup" remains possible.`,
		Args:  cli.NoArguments,
	}
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, _ []string) error {
		_, err := snapshotapi.Request(command.Context(), leader, "decline", &snapshots.Decline{})
		if err == nil {
			_, err = fmt.Fprintln(command.OutOrStdout(), "declined snapshots; the loss of a disk loses its data")
		}
		return err
	})
	return command
}

// setUp writes a new kit before anything is encrypted for it. It replaces one only after the new credentials have worked.
func setUp(command *cobra.Command, leader cli.Endpoint, keys DataKeys,
	settings *snapshots.Settings, kit *snapshotapi.Kit, path string) error {
	former, err := snapshotapi.ReadKit(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err := kit.Write(path); err != nil {
			return err
		}
	case err != nil:
		return cli.Refused(fmt.Errorf("%w; use a new file name", err))
	case *former.DataKey != *kit.DataKey || snapshots.Redact(former.Target.Repository) != snapshots.Redact(kit.Target.Repository):
		return cli.Refused(fmt.Errorf("%s is the kit of another cluster or repository, whose snapshots need it; use a new file name", path))
	}
	before := &snapshots.Status{}
	_ = leader.Get(command.Context(), snapshots.Path, before) // It is only needed for a warning.
	outcome, err := snapshotapi.Configure(command.Context(), leader, &snapshots.Setup{Settings: settings, Target: kit.Target})
	if err != nil {
		if former == nil && cli.StatusOf(cli.ForScripts(err)) == cli.StatusRefused { // After other errors, the setup may have succeeded.
			os.Remove(path)
		}
		return err
	}
	if err := cmp.Or(kit.Write(path), keys.MarkExported(command.Context(), leader, kit.DataKey)); err != nil {
		return fmt.Errorf("%w; repeat the command", err)
	}
	fmt.Fprintf(command.OutOrStdout(), "%s: reached from %s\n%s: copy this kit to a safe place outside the cluster\n",
		snapshots.Redact(kit.Target.Repository), cli.Printable(listHosts(outcome.Hosts)), path)
	if len(before.Snapshots) > 0 {
		if after, err := snapshotapi.Status(command.Context(), leader); err == nil { // Otherwise the next step fails.
			warnOfUnlisted(command.ErrOrStderr(), before, after)
		}
	}
	if err := create(command, leader, &snapshots.CreateSnapshots{Expire: true}); err != nil {
		return fmt.Errorf("%w\nThe setup is stored; `troupe snapshot create` tries again", err)
	}
	return nil
}

// warnOfUnlisted says how to get back the snapshots that the cluster could restore only before a setup.
func warnOfUnlisted(out io.Writer, before, after *snapshots.Status) {
	unlisted := map[string]bool{}
	for _, one := range before.Snapshots {
		unlisted[one.Key] = true
	}
	for _, one := range after.Snapshots {
		delete(unlisted, one.Key)
	}
	switch former := before.Settings.GetRepository(); {
	case len(unlisted) == 0:
	case former != after.Settings.GetRepository():
		fmt.Fprintf(out, "warning: the snapshots in %s are no longer listed; keep their kit. To restore one, first repeat the setup with their --to and --kit\n",
			cli.Printable(former))
	default:
		fmt.Fprintf(out, "warning: %d of the snapshots in %s have disappeared; if its disk isn't mounted, mount it and repeat the setup\n", len(unlisted), cli.Printable(former))
	}
}

// readCredentials adds the content of the files whose paths aren't empty.
func readCredentials(target *snapshots.Target, environment, key, hosts string) error {
	var variables string
	for into, path := range map[*string]string{&variables: environment, &target.SshKey: key, &target.SshKnownHosts: hosts} {
		if path == "" {
			continue
		}
		content, err := text.ReadFile(path)
		if err != nil {
			return err
		}
		*into = strings.TrimRight(content, "\n") + "\n"
	}
	for number, line := range strings.Split(variables, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		name, value, found := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		if !found {
			return fmt.Errorf("%s, line %d: expected NAME=VALUE", environment, number+1)
		}
		target.Environment = append(target.Environment, strings.TrimSpace(name)+"="+envValue(value))
	}
	return nil
}

var quotedValue, trailingComment = pattern.Of(`^(?:"(.*?)"|'(.*?)')\s*(?:#.*)?$`), pattern.Of(`\s#.*`)

// envValue removes the quotes and the comment of a value, as in .env. Dollar signs and backslashes stay, because keys can contain them.
func envValue(value string) string {
	if match := quotedValue().FindStringSubmatch(strings.TrimSpace(value)); match != nil {
		return match[1] + match[2]
	}
	return strings.TrimSpace(trailingComment().ReplaceAllString(value, ""))
}

func listHosts(hostnames []string) string {
	named := make([]string, len(hostnames))
	for i, hostname := range hostnames {
		named[i] = target.Host(hostname)
	}
	return strings.Join(named, ", ")
}

// passwordOf derives the repository's password, so that a running cluster can replace a lost kit. It doesn't reveal the key.
func passwordOf(key *secretstore.Key) string {
	code := hmac.New(sha256.New, key[:])
	code.Write([]byte("troupe snapshots 1"))
	return hex.EncodeToString(code.Sum(nil))
}
