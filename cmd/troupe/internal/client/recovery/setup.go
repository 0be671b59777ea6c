package recovery

import (
	"fmt"
	"io"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/registrar"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// The registry contains the setup of snapshots. If a restore returned to an earlier one, the operator's kit would get no more snapshots.

// recordIn returns the record of the snapshotter. It is empty if the entry is missing or damaged.
func recordIn(entries []*local.Entry) *snapshots.Record {
	record := &snapshots.Record{}
	_ = each(&entries, snapshots.RegistryKey, func(stored *snapshots.Record) bool { record = stored; return false })
	return record
}

// KeepSetup gives a backup the present setup of snapshots, unless its secrets need another data key.
func KeepSetup(backup *statestore.Backup, present []*local.Entry) {
	record, former := recordIn(present), recordIn(backup.Entries)
	saved, _ := registrar.Secrets(backup.Entries)
	current, _ := registrar.Secrets(present)
	if record.Settings.GetSecret() == "" || record.Settings.ReadOnly || current.GetKey() == nil || saved.GetKey() != nil && saved.Key.Id != current.Key.Id {
		// Damage may have been found after the backup. The restore reports an invalid record.
		_ = each(&backup.Entries, snapshots.RegistryKey, func(stored *snapshots.Record) bool { stored.Unverified = true; return true })
		return
	}
	record.Recovery = former.Recovery                                     // It describes the rest of the state.
	value, _ := proto.MarshalOptions{Deterministic: true}.Marshal(record) // It was just decoded.
	isCredential := hasPrefix(keySecret+snapshots.SecretPrefix, keyDataKey)
	entries := []*local.Entry{{Key: snapshots.RegistryKey, Value: value}}
	for _, entry := range present {
		if isCredential(entry) {
			entries = append(entries, entry)
		}
	}
	backup.Entries = append(entries, slices.DeleteFunc(slices.Clone(backup.Entries), func(entry *local.Entry) bool {
		return isCredential(entry) || entry.Key == snapshots.RegistryKey
	})...)
	sortEntries(backup.Entries)
}

// WarnOfSetup prints what happens to snapshots after a restore, unless they are known to continue in the present repository.
func WarnOfSetup(out io.Writer, restored, present []*local.Entry) {
	settings := recordIn(restored).Settings
	next, now := cli.Printable(settings.GetRepository()), cli.Printable(recordIn(present).Settings.GetRepository())
	switch {
	case next == now, settings.GetReadOnly():
	case next == "":
		fmt.Fprintf(out, "warning: the backup is older than the setup of snapshots, so no more are saved in %s. "+
			"Keep that kit, and run `sudo troupe snapshot setup` with a new --to and --kit after the restore\n", now)
	case now == "":
		fmt.Fprintf(out, "note: snapshots will be saved in %s; if your kit names another repository, repeat `sudo troupe snapshot setup` after the restore\n", next)
	default:
		fmt.Fprintf(out, "warning: snapshots will be saved in %s instead of %s, so your present kit gets no new ones; "+
			"repeat `sudo troupe snapshot setup` after the restore\n", next, now)
	}
}
