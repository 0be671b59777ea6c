package volume

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/snapshotapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// snapshotOptions are the flags of `troupe volume restore` for a snapshot.
type snapshotOptions struct {
	choice                        string
	discard, yes, together, alone bool
}

// restoreChosen implements `troupe volume restore --snapshot`. The first result is the volume with this name or, for a whole set,
// that of the chosen member.
func restoreChosen(ctx context.Context, c volumes.Client, out io.Writer, name string, settings marathonapi.VolumeSettings,
	o snapshotOptions, users restoreplan.Definitions) ([]marathonapi.Volume, error) {
	leader, err := c.Leader(ctx)
	if err != nil {
		return nil, err
	}
	status, err := snapshotapi.Status(ctx, leader)
	if err != nil {
		return nil, err
	}
	found, err := c.Volumes(ctx)
	if err != nil {
		return nil, err
	}
	candidates := o.candidates(status, found)
	if settings.WholeSet {
		chosen := chooseMember(candidates, users, name, o.choice)
		if chosen != name && (settings.Host != "" || o.discard) {
			return nil, cli.Refused(errors.New(cli.Printable("the snapshot to restore is that of " + chosen + ", but --host and --discard_current apply to " + name +
				"; name that volume instead, or choose a snapshot of this one by its ID")))
		}
		name = chosen
	}
	one, err := o.choose(candidates, appid.Absolute(name))
	if err != nil {
		return nil, err
	}
	if !o.yes {
		if err := confirmOrigin(ctx, c, appid.Absolute(name), one); err != nil {
			return nil, err
		}
	}
	restores, err := o.restores(status, users, volumes.Restore{Name: name, Snapshot: one, Settings: settings})
	if err != nil {
		return nil, err
	}
	for _, r := range restores {
		fmt.Fprintln(out, "restoring the", snapshotapi.Describe(r.Snapshot))
	}
	warnOfSecrets(ctx, out, leader, users, restores)
	if err := confirmDrop(ctx, c, out, name, settings.Host, o.yes); err != nil {
		return nil, err
	}
	if o.choice == "latest" {
		warnOfGeneration(out, found, one)
		if (warnOfNewStart(out, found, status, one) || warnOfEmptied(out, status, one)) && !o.yes {
			if err := terminal.Confirm("Restore the snapshot " + cli.Printable(one.Id) + " anyway?"); err != nil {
				return nil, err
			}
		}
	}
	if newest, err := snapshotapi.Choose(status, one.Volume, "latest"); err == nil && newest.Time > one.Time {
		fmt.Fprintln(out, "note: newer snapshots exist; the latest is the", snapshotapi.Describe(newest)+", of generation", newest.Generation)
	}
	if o.discard && !o.yes {
		if !terminal.IsAttended() {
			return nil, cli.Refused(errors.New("--discard_current deletes the present files of " + cli.Printable(appid.Absolute(name)) + "; confirm with --yes"))
		}
		if err := terminal.Confirm("Delete the present files of " + cli.Printable(appid.Absolute(name)) + " first? They are lost even if the restore fails."); err != nil {
			return nil, err
		}
	}
	return c.RestoreSnapshots(ctx, restores, o.discard)
}

// candidates returns the snapshots among which --snapshot selects. If a volume's current generation has a complete snapshot, "latest"
// ignores its other generations, whose files the operator has replaced. The generation of a lost volume doesn't count: it comes from a
// saved state, which can be older than the snapshots.
func (o snapshotOptions) candidates(status *snapshots.Status, volumes []marathonapi.Volume) *snapshots.Status {
	if o.choice != "latest" {
		return status
	}
	for _, v := range volumes {
		if !v.IsCurrent() || v.Lost {
			continue
		}
		narrowed := &snapshots.Status{Settings: status.Settings, Snapshots: slices.DeleteFunc(slices.Clone(status.Snapshots), func(one *snapshots.Snapshot) bool {
			return one.Volume == v.Name && (one.PersistenceId != v.PersistenceID || one.Behind)
		})}
		if _, err := snapshotapi.Choose(narrowed, v.Name, o.choice); err == nil {
			status = narrowed
		}
	}
	return status
}

// choose returns the snapshot that --snapshot selects. It prefers snapshots that were taken while the member was healthy, because an
// unhealthy member may still have been copying its data.
func (o snapshotOptions) choose(status *snapshots.Status, name string) (*snapshots.Snapshot, error) {
	complete := slices.DeleteFunc(slices.Clone(status.Snapshots), func(one *snapshots.Snapshot) bool { return one.Behind })
	if one, err := snapshotapi.Choose(&snapshots.Status{Settings: status.Settings, Snapshots: complete}, name, o.choice); err == nil {
		return one, nil
	}
	one, err := snapshotapi.Choose(status, name, o.choice)
	if err == nil && one.Behind && !o.yes {
		return nil, cli.Refused(fmt.Errorf("the %s may lack data, because its member wasn't healthy then; restore that of another member, or add --yes", snapshotapi.Describe(one)))
	}
	return one, err
}

// restores returns the requested restore, followed by the restores of the other volumes of its apps. Only the user knows whether these
// volumes must fit together. A database breaks on a later log, but must not lose its rows because a folder of uploads is restored.
func (o snapshotOptions) restores(status *snapshots.Status, users restoreplan.Definitions, own volumes.Restore) ([]volumes.Restore, error) {
	all, name := []volumes.Restore{own}, appid.Absolute(own.Name)
	if own.Snapshot.Volume != name {
		if o.together {
			return nil, cli.UsageError{Err: errors.New("flag --together requires a snapshot of the volume itself")}
		}
		return all, nil
	}
	plan := users.Plan(status.Snapshots, own.Snapshot)
	switch {
	case o.alone || len(plan.Companions) == 0:
		return all, nil
	case len(plan.Missing) > 0:
		return nil, cli.Refused(errors.New(cli.Printable(fmt.Sprintf("%s was not restored: its apps also use %s, without a snapshot of the same moment. "+
			"Choose another snapshot, or restore each volume with --alone if they needn't fit together", name, strings.Join(plan.Missing, ", ")))))
	case !o.together:
		return nil, cli.Refused(errors.New(cli.Printable(fmt.Sprintf("the apps of %s also use %s. Add --together to return all of them to the same moment, "+
			"as a database and its log need, or --alone to restore only %[1]s", name, strings.Join(plan.Companions, ", ")))))
	case o.discard:
		return nil, cli.UsageError{Err: errors.New("flag --discard_current can't be used with --together; scale the apps to 0, and restore each volume with --alone and the same time")}
	}
	for _, other := range plan.Found {
		all = append(all, volumes.Restore{Name: other.Volume, Snapshot: other,
			Settings: marathonapi.VolumeSettings{Host: own.Settings.Host, WholeSet: own.Settings.WholeSet}})
	}
	return all, nil
}

// warnOfGeneration warns if a snapshot is not of the current generation, which has none yet.
func warnOfGeneration(out io.Writer, volumes []marathonapi.Volume, one *snapshots.Snapshot) {
	for _, v := range volumes {
		if v.ID == one.Volume && v.PersistenceID != one.PersistenceId {
			fmt.Fprintln(out, cli.Printable(fmt.Sprintf("warning: this snapshot is of generation %d, but the current one is %d; "+
				"`troupe snapshot list %s` shows the others", one.Generation, v.Generation, v.Name)))
		}
	}
}

// warnOfNewStart warns if a snapshot is of a generation that may have begun empty, as after `troupe volume delete`, while an earlier
// generation has snapshots. It reports whether it has warned.
func warnOfNewStart(out io.Writer, volumes []marathonapi.Volume, status *snapshots.Status, one *snapshots.Snapshot) bool {
	first := slices.IndexFunc(status.Snapshots, func(other *snapshots.Snapshot) bool {
		return other.Volume == one.Volume && other.PersistenceId == one.PersistenceId
	})
	earlier, err := snapshotapi.Choose(&snapshots.Status{Settings: status.Settings, Snapshots: status.Snapshots[:first]}, one.Volume, "latest")
	hasData := func(v marathonapi.Volume) bool {
		// After a restore was undone, the generation is older than the snapshot of the one that had replaced it.
		created, err := time.Parse(time.RFC3339, v.CreatedAt)
		return v.PersistenceID == one.PersistenceId && (v.Restored || err == nil && created.Unix() < earlier.Time)
	}
	if err != nil || slices.ContainsFunc(volumes, hasData) {
		return false
	}
	fmt.Fprintln(out, cli.Printable(fmt.Sprintf("warning: this snapshot is of a new generation, which may have begun empty. The last one of the earlier generation "+
		"is the %s; `troupe volume restore %s --snapshot=%s` restores that", snapshotapi.Describe(earlier), one.Volume, earlier.Id)))
	return true
}

// warnOfEmptied warns if a snapshot has far less data than an earlier one of its generation. It reports whether it has warned.
func warnOfEmptied(out io.Writer, status *snapshots.Status, one *snapshots.Snapshot) bool {
	text := snapshotapi.Shrinking(status.Snapshots, one)
	if text != "" {
		fmt.Fprintln(out, "warning:", text)
	}
	return text != ""
}

// confirmOrigin asks before an existing volume gets the files of another one. Scripts are refused, because its apps would restart on them.
func confirmOrigin(ctx context.Context, c volumes.Client, name string, one *snapshots.Snapshot) error {
	if one.Volume == name {
		return nil
	}
	found, err := c.Volumes(ctx)
	if err != nil || !slices.ContainsFunc(found, func(v marathonapi.Volume) bool { return v.Name == name }) {
		return err
	}
	text := cli.Printable(one.Id + " is a snapshot of " + one.Volume + ", not of " + name)
	if terminal.IsAttended() {
		return terminal.Confirm("Continue, although " + text + "?")
	}
	return cli.Refused(errors.New(text + "; choose another snapshot or a new volume name, or confirm with --yes"))
}

// warnOfSecrets names the secrets of the volumes' apps that are newer than the snapshots.
func warnOfSecrets(ctx context.Context, out io.Writer, leader cli.Endpoint, users restoreplan.Definitions, restores []volumes.Restore) {
	var found []string
	for _, r := range restores {
		found = append(found, appid.Absolute(r.Name))
	}
	if len(users.Secrets(found...)) == 0 {
		return
	}
	list := &local.SecretList{}
	if err := leader.Get(ctx, secretstore.Path, list); err != nil {
		fmt.Fprintln(out, "warning: it is unknown whether secrets have changed since the snapshot:", cli.Printable(err.Error()))
	}
	if text := users.ChangedSecrets(found, restores[0].Snapshot.Time, restoreplan.ChangeTimes(list.Secrets)); text != "" {
		fmt.Fprintln(out, "warning:", cli.Printable(text))
	}
}
