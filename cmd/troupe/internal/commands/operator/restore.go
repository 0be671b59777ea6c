package operator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors/registrar"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/predecessor"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/masterlog"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/recovery"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/version"
)

func newRestoreCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "restore (--masters=HOST:PORT,… | --work_dir=DIR | --zk=URL) FILE | restore --kit=FILE",
		Short: "Restore a backup of the masters' state, or a whole cluster from its snapshots",
		Long: "Restore the masters' state from a file of `troupe backup`. The next master that leads waits for the agents and frameworks in the backup " +
			"to re-register. With --masters, the masters must be running; they create a new cluster from the backup. Otherwise all masters must be stopped. " +
			"A file that --force replaces is kept next to the new one, with the suffix .replaced. A state in ZooKeeper is saved as a backup " +
			"next to FILE. Tokens and grants stay revoked if the masters have recorded that; the command lists those that it brings back.\n\n" +
			"With --kit, restore apps, jobs, secrets, certificates, grants and volumes on a new, empty cluster. The command shows its plan first, " +
			"and continues if it is repeated after an interruption. On a laptop, it requires --context.",
		Example: "  troupe restore state.backup --masters=a:5050,b:5050,c:5050\n  troupe restore state.backup --work_dir=/var/lib/troupe/master\n" +
			"  troupe restore --kit=recovery.kit --context=restored",
	}
	set := flags.On(command.Flags())
	r := restore{
		masters: set.Text("masters", "", "comma-separated host:port of all running masters of a built-in quorum"),
		quorum:  set.Bool("quorum", false, "restore a master of a built-in quorum (--masters); run this on each master's host with the same backup"),
		workDir: set.Text("work_dir", "", "work directory of the only master, or of a quorum member"),
		zk:      set.Text("zk", "", "ZooKeeper URL of the masters' state: zk://[user:password@]host:port,…/path, or file:///path"),
		dataKey: set.Path("data_key", "", "file from troupe secret export-key, with which new --masters decrypt the secrets"),
		force:   set.Bool("force", false, "replace the existing state of the masters"),
		dryRun:  set.Bool("dry_run", false, "only name what the backup would bring back or erase; with --kit, only show the plan"),
	}
	way := cli.DefineAccessFlags(set)
	fromKit := defineKitRestore(set, way)
	command.Args = fromKit.checkUsage
	command.RunE = func(command *cobra.Command, args []string) error {
		if *fromKit.kit != "" {
			return cli.ForScripts(fromKit.run(command, r))
		}
		places := 0
		for _, place := range []string{*r.masters, *r.workDir, *r.zk} {
			if place != "" {
				places++
			}
		}
		if places != 1 {
			return cli.UsageError{Err: errors.New("one of the flags --masters, --work_dir and --zk is required")}
		}
		r.warnings = command.ErrOrStderr()
		if *r.dryRun {
			r.warnings = command.OutOrStdout()
		}
		if *r.masters != "" {
			if err := fromKit.useContextOf(cli.SplitList(*r.masters)); err != nil {
				return err
			}
			return r.atMasters(command.Context(), command.OutOrStdout(), way, args[0])
		}
		if set.Changed("context") {
			return cli.UsageError{Err: errors.New("flag --context requires --kit or --masters")}
		}
		if *r.dataKey != "" {
			return cli.UsageError{Err: errors.New("flag --data_key requires running --masters; restore without it, start the masters, and run `troupe secret import-key`")}
		}
		if *r.quorum && *r.workDir == "" {
			return cli.UsageError{Err: errors.New("flag --quorum requires --work_dir, the directory of the master on this host")}
		}
		return r.run(command.Context(), command.OutOrStdout(), args[0])
	}
	return command
}

type restore struct {
	masters     *string
	dataKey     *string
	workDir, zk *string
	force       *bool
	quorum      *bool
	dryRun      *bool
	warnings    io.Writer
}

// readBackup reads a backup, verifies that it can be restored, and adapts it to the state of the services that is restored with it.
func (r restore) readBackup(path string) (statestore.Backup, error) {
	file, err := os.Open(path)
	if err != nil {
		return statestore.Backup{}, fmt.Errorf("open backup: %w", err)
	}
	defer file.Close()
	backup, err := statestore.ReadBackup(file)
	if err == nil {
		err = registrar.Check(backup.Entries)
	}
	restored := backup
	if *r.masters == "" && !*r.quorum { // Only a quorum stores the state of services.
		restored.Frameworks = nil
	}
	if err == nil {
		err = recovery.AdaptServices(&restored)
	}
	backup.Entries = restored.Entries
	if err != nil {
		return statestore.Backup{}, fmt.Errorf("restore %s: %w", path, err)
	}
	return backup, nil
}

// prepare adapts a backup to the entries that it replaces, and prints its effects. unreadable is the error from reading them.
func (r restore) prepare(backup *statestore.Backup, revocations access.Revocations, present []*local.Entry, unreadable error) {
	if !*r.quorum { // All members need the same backup, but their logs can differ.
		recovery.KeepSetup(backup, present)
	}
	r.keepRevoked(backup, revocations, present, unreadable)
	r.nameLosses(*backup, present, unreadable)
	recovery.WarnOfSetup(r.warnings, backup.Entries, present)
}

func (r restore) run(ctx context.Context, out io.Writer, path string) error {
	backup, err := r.readBackup(path)
	if err != nil {
		return err
	}
	put := func(store statestore.Store) error { return r.replace(store, backup.Entries) }
	if *r.workDir != "" {
		present, err := r.presentOnDisk(ctx)
		record, _ := access.ReadRecord(*r.workDir) // Without it, the restore lists more permissions as valid.
		r.prepare(&backup, record.Revocations, present.Entries, err)
		if *r.quorum {
			recovery.WarnOfLaterInstances(r.warnings, backup)
			recovery.WarnOfErased(r.warnings, backup, present.Frameworks, err)
		}
		if *r.dryRun {
			return nil
		}
	}
	switch {
	case *r.quorum:
		err = r.inQuorum(ctx, backup)
	case *r.workDir != "":
		err = r.inFile(put)
	default:
		var saved string
		err = r.inZooKeeper(ctx, func(store statestore.Store) (err error) {
			present, err := store.Fetch()
			if r.prepare(&backup, nil, present, err); *r.dryRun {
				return nil
			}
			if *r.force {
				if saved, err = saveReplaced(store, path); err != nil {
					return fmt.Errorf("save the masters' current state: %w; nothing was changed", err)
				}
			}
			return put(store)
		})
		if saved != "" {
			defer fmt.Fprintln(out, "the former state is saved as", saved)
		}
	}
	if err != nil || *r.dryRun {
		return err
	}
	fmt.Fprintf(out, "restored %s\n", describeBackup(backup.Header, backup.Entries))
	if _, err := os.Stat(filepath.Join(*r.workDir, "quorum", "log")); err == nil && *r.workDir != "" && !*r.quorum {
		fmt.Fprintln(out, "not restored: the log in the folder quorum, which a master with --masters uses instead. To restore it, add --quorum")
	}
	for _, one := range backup.Frameworks {
		if *r.quorum {
			fmt.Fprintf(out, "restored the state of %s: %d entries\n", one.Framework, len(one.Entries))
			continue
		}
		fmt.Fprintf(out, "not restored: the state of %s, which only masters with a built-in quorum can store. To store it in a directory or ZooKeeper, run "+
			"`troupe move %s --from=%s --to=PLACE`\n", one.Framework, one.Framework, path)
	}
	return nil
}

// atMasters sends the backup to all running masters. They start a new cluster with it when all have written it to disk.
func (r restore) atMasters(ctx context.Context, out io.Writer, way cli.AccessFlags, path string) error {
	backup, err := r.readBackup(path)
	if err != nil {
		return err
	}
	key, err := readDataKey(*r.dataKey, backup)
	if err != nil {
		return fmt.Errorf("nothing was changed: flag --data_key: %w", err)
	}
	access, err := way.Access()
	if err != nil {
		return err
	}
	var masters []cli.Endpoint
	for i, address := range cli.SplitList(*r.masters) {
		if i == 0 {
			access = accessTo(ctx, access, address)
		}
		master, err := access.Endpoint(address)
		if err != nil {
			return cli.UsageError{Err: fmt.Errorf("flag --masters: %w", err)}
		}
		masters = append(masters, master)
	}
	before := survey(ctx, masters)
	for _, one := range before {
		if cli.StatusOf(cli.ForScripts(one.err)) == cli.StatusRefused {
			return cli.ForScripts(fmt.Errorf("nothing was changed: %w", one.err))
		}
	}
	present, err := backupAtMasters(ctx, access, before)
	r.prepare(&backup, revocationsAt(ctx, masters...), present.Entries, err)
	recovery.StopReplaced(r.warnings, &backup, present)
	if recovery.KeepInstances(r.warnings, &backup, present.Frameworks); err != nil {
		recovery.WarnOfLaterInstances(r.warnings, backup)
	}
	recovery.KeepUncovered(r.warnings, &backup, present.Frameworks)
	if leader, err := leaderAmong(access, before); err == nil {
		recovery.Warn(r.warnings, recovery.AbsentServices(ctx, leader, backup))
	}
	if recovery.WarnOfErased(r.warnings, backup, present.Frameworks, err); *r.dryRun {
		return nil
	}
	if err := r.checkMasters(before, len(masters)); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	recovery.MarkBatchQueue(&backup, present.Frameworks)
	leader, err := r.beginCluster(ctx, out, masters, before, backup)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, mastersTimeout)
	defer cancel()
	return unlockSecrets(ctx, out, leader, backup, key)
}

// beginCluster sends a backup to all masters, and returns the leader of their new cluster. before is their present state.
func (r restore) beginCluster(ctx context.Context, out io.Writer, masters []cli.Endpoint, before []surveyed, backup statestore.Backup) (leader cli.Endpoint, err error) {
	var content bytes.Buffer
	if err := backup.Write(&content); err != nil {
		return leader, err
	}
	path := "/quorum/restore"
	if *r.force {
		path += "?" + url.Values{"force": {"true"}, "id": {uuid.NewString()}, "member": membersOf(before)}.Encode()
	}
	for _, master := range masters {
		if err := sendBackup(ctx, master, path, content.Bytes()); err != nil {
			return leader, cli.ForScripts(fmt.Errorf("restore the backup on %s: %w", master.Address, err))
		}
		fmt.Fprintf(out, "%s has the backup\n", master.Address)
	}
	ctx, cancel := context.WithTimeout(ctx, mastersTimeout)
	defer cancel()
	for {
		found := survey(ctx, masters)
		if i := slices.IndexFunc(found, func(one surveyed) bool {
			return one.leads() && !slices.ContainsFunc(before, func(former surveyed) bool { return former.shown.Id == one.shown.Id })
		}); i >= 0 {
			fmt.Fprintf(out, "restored %s; %s leads the new cluster\n", describeBackup(backup.Header, backup.Entries), found[i].address)
			return cli.Endpoint{Access: masters[0].Access, Address: found[i].address}, nil
		}
		if !sleep.For(ctx, changeInterval) {
			return leader, cli.ForScripts(errors.New("the masters have the backup, but none is leading yet; see `troupe trouble --master=" + *r.masters + "`"))
		}
	}
}

// membersOf returns the addresses that any of the masters has for the members of its cluster. The flags of masters that
// joined one by one list only the earlier ones.
func membersOf(all []surveyed) (addresses []string) {
	for _, one := range all {
		for _, member := range one.shown.GetMembers() {
			addresses = append(addresses, member.Address)
		}
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// accessTo returns the TLS settings and the credential of this host's cluster if the user has set none, and the master
// responds over TLS. A refusal counts as a response, because it names the missing permission.
func accessTo(ctx context.Context, given cli.Access, master string) cli.Access {
	secure, known := given.WithHostTLS(master)
	if given.Scheme == "http" && known && !ownView(ctx, cli.Endpoint{Access: secure, Address: master}).missing {
		return secure
	}
	return given
}

// checkMasters returns an error if a restore on the listed masters, which are the first ones, would have no effect.
func (r restore) checkMasters(all []surveyed, listed int) error {
	var others []string
	for i, one := range all {
		switch {
		case one.shown == nil:
			return fmt.Errorf("%s doesn't respond like a master with a built-in quorum: %v\nAll masters must be running, and a restore requires "+
				"the level admin in /. While none of them leads, or if they require TLS, run this command with the cluster's --context, or as root on one of its hosts", one.address, one.err)
		case one.shown.Id != "" && !*r.force:
			return fmt.Errorf("%s has the state of cluster %s; to replace it with the backup, use --force", one.address, one.shown.Id)
		case i >= listed && !slices.ContainsFunc(all[:listed], func(alias surveyed) bool {
			return alias.shown.Member == one.shown.Member // The same master can have several addresses.
		}):
			others = append(others, one.address)
		}
	}
	if len(others) >= listed {
		return fmt.Errorf("--masters must list all masters, including %s", strings.Join(others, ","))
	}
	return nil
}

// sendBackup returns once a master has the backup on disk.
func sendBackup(ctx context.Context, master cli.Endpoint, path string, backup []byte) error {
	for start := time.Now(); time.Since(start) < mastersTimeout; {
		answer, err := master.Ask(ctx, http.MethodPost, path, bytes.NewReader(backup), "application/octet-stream")
		if err != nil {
			return err
		}
		body, err := io.ReadAll(answer)
		answer.Close()
		changed := &local.MastersChanged{}
		if err == nil {
			err = codec.UnmarshalJSON(body, changed)
		}
		if err != nil || !changed.Again {
			return err
		}
		if !sleep.For(ctx, changeInterval) {
			return ctx.Err()
		}
	}
	return errors.New("the master is busy with its log; repeat the command")
}

func (r restore) replace(store statestore.Store, entries []*local.Entry) error {
	present, err := store.Fetch()
	if err != nil {
		return fmt.Errorf("read the masters' current state: %w", err)
	}
	if len(present) > 0 && !*r.force {
		return fmt.Errorf("the masters' state already has %d entries; nothing was changed. Use --force to replace them", len(present))
	}
	if err := statestore.Replace(store, registrar.RestoreMarker(), entries); err != nil {
		return fmt.Errorf("write the masters' state: %w", err)
	}
	return nil
}

// saveReplaced writes a backup of a registry to a new file next to the restored backup, or else to the temporary
// directory. It returns the path, which is empty for an empty registry.
func saveReplaced(store statestore.Store, restored string) (string, error) {
	entries, err := store.Fetch()
	if err != nil || len(entries) == 0 {
		return "", err
	}
	header := &local.BackupHeader{Build: version.Number, Node: "ZooKeeper", MadeNanos: time.Now().UnixNano()}
	name := fmt.Sprintf("%s.replaced-%d", filepath.Base(restored), rand.Uint32())
	for _, folder := range []string{filepath.Dir(restored), os.TempDir()} {
		file := durable.File{Path: filepath.Join(folder, name), Mode: 0o600, Existing: durable.Refuse}
		if err = file.Stream(func(to *os.File) error { return statestore.WriteBackup(to, header, entries) }); err == nil {
			return file.Path, nil
		}
	}
	return "", err
}

// inFile opens the registry in --work_dir. With --force, it creates a new one, since the old one may be damaged.
func (r restore) inFile(put func(statestore.Store) error) error {
	edit := statestore.EditFile
	if *r.force {
		edit = statestore.RewriteFile
	}
	err := edit(*r.workDir, put)
	if errors.Is(err, statestore.ErrInUse) {
		err = fmt.Errorf("%w; stop the master first", err)
	}
	return err
}

// inQuorum creates the log of a quorum member with the backup.
func (r restore) inQuorum(ctx context.Context, backup statestore.Backup) error {
	logs, err := masterlog.From(ctx)
	if err != nil {
		return err
	}
	recovery.MarkBatchQueue(&backup, nil) // All members need the same backup, but their logs can differ.
	return logs.Restore(*r.workDir, backup, *r.force)
}

func (r restore) inZooKeeper(ctx context.Context, put func(statestore.Store) error) error {
	ensemble, err := zookeeper.Parse(*r.zk)
	if err != nil {
		return cli.UsageError{Err: fmt.Errorf("flag --zk: %w", err)}
	}
	session, err := cli.OpenZooKeeper(ctx, ensemble)
	if err != nil {
		return err
	}
	defer session.Close()
	led, _, err := statestore.WasLed(session, ensemble)
	if err != nil {
		return err
	}
	if led {
		masters, err := election.RosterAt(ctx, ensemble, zookeeper.DefaultSessionTimeout, zerolog.Nop())
		if err != nil {
			return err
		}
		masters = slices.DeleteFunc(masters, func(address string) bool { return predecessor.IsMaster(ctx, address) })
		if len(masters) > 0 {
			return fmt.Errorf("%d masters are running at %s; stop all of them first: %s", len(masters), ensemble, strings.Join(masters, ", "))
		}
	}
	store, err := statestore.EditZooKeeper(session, ensemble)
	if err != nil {
		return err
	}
	if err := put(store); err != nil || *r.dryRun {
		return err
	}
	return store.Unclaim()
}
