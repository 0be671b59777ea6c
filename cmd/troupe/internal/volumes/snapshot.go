package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/snapshot"
	"github.com/troupe-project/troupe/cmd/troupe/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/terminal"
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
func (c client) restoreChosen(ctx context.Context, out io.Writer, name string, settings marathonapi.VolumeSettings, o snapshotOptions, users restoreplan.Definitions) ([]marathonapi.Volume, error) {
	leader, err := c.Leader(ctx)
	if err != nil {
		return nil, err
	}
	status, err := snapshot.Status(ctx, leader)
	if err != nil {
		return nil, err
	}
	volumes, err := c.Volumes(ctx)
	if err != nil {
		return nil, err
	}
	candidates := o.candidates(status, volumes)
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
		if err := c.confirmOrigin(ctx, appid.Absolute(name), one); err != nil {
			return nil, err
		}
	}
	restores, err := o.restores(status, users, Restore{Name: name, Snapshot: one, Settings: settings})
	if err != nil {
		return nil, err
	}
	for _, r := range restores {
		fmt.Fprintln(out, "restoring the", snapshot.Describe(r.Snapshot))
	}
	warnOfSecrets(ctx, out, leader, users, restores)
	if err := c.confirmDrop(ctx, out, name, settings.Host, o.yes); err != nil {
		return nil, err
	}
	if o.choice == "latest" {
		warnOfGeneration(out, volumes, one)
		if (warnOfNewStart(out, volumes, status, one) || warnOfEmptied(out, status, one)) && !o.yes {
			if err := terminal.Confirm("Restore the snapshot " + cli.Printable(one.Id) + " anyway?"); err != nil {
				return nil, err
			}
		}
	}
	if newest, err := snapshot.Choose(status, one.Volume, "latest"); err == nil && newest.Time > one.Time {
		fmt.Fprintln(out, "note: newer snapshots exist; the latest is the", snapshot.Describe(newest)+", of generation", newest.Generation)
	}
	if o.discard && !o.yes {
		if !terminal.IsAttended() {
			return nil, cli.Refused(errors.New("--discard_current deletes the present files of " + cli.Printable(appid.Absolute(name)) + "; confirm with --yes"))
		}
		if err := terminal.Confirm("Delete the present files of " + cli.Printable(appid.Absolute(name)) + " first? They are lost even if the restore fails."); err != nil {
			return nil, err
		}
	}
	return c.restoreSnapshots(ctx, restores, o.discard)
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
		if _, err := snapshot.Choose(narrowed, v.Name, o.choice); err == nil {
			status = narrowed
		}
	}
	return status
}

// choose returns the snapshot that --snapshot selects. It prefers snapshots that were taken while the member was healthy, because an
// unhealthy member may still have been copying its data.
func (o snapshotOptions) choose(status *snapshots.Status, name string) (*snapshots.Snapshot, error) {
	complete := slices.DeleteFunc(slices.Clone(status.Snapshots), func(one *snapshots.Snapshot) bool { return one.Behind })
	if one, err := snapshot.Choose(&snapshots.Status{Settings: status.Settings, Snapshots: complete}, name, o.choice); err == nil {
		return one, nil
	}
	one, err := snapshot.Choose(status, name, o.choice)
	if err == nil && one.Behind && !o.yes {
		return nil, cli.Refused(fmt.Errorf("the %s may lack data, because its member wasn't healthy then; restore that of another member, or add --yes", snapshot.Describe(one)))
	}
	return one, err
}

// restores returns the requested restore, followed by the restores of the other volumes of its apps. Only the user knows whether these
// volumes must fit together. A database breaks on a later log, but must not lose its rows because a folder of uploads is restored.
func (o snapshotOptions) restores(status *snapshots.Status, users restoreplan.Definitions, own Restore) ([]Restore, error) {
	all, name := []Restore{own}, appid.Absolute(own.Name)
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
		all = append(all, Restore{Name: other.Volume, Snapshot: other, Settings: marathonapi.VolumeSettings{Host: own.Settings.Host, WholeSet: own.Settings.WholeSet}})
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
	earlier, err := snapshot.Choose(&snapshots.Status{Settings: status.Settings, Snapshots: status.Snapshots[:first]}, one.Volume, "latest")
	hasData := func(v marathonapi.Volume) bool {
		// After a restore was undone, the generation is older than the snapshot of the one that had replaced it.
		created, err := time.Parse(time.RFC3339, v.CreatedAt)
		return v.PersistenceID == one.PersistenceId && (v.Restored || err == nil && created.Unix() < earlier.Time)
	}
	if err != nil || slices.ContainsFunc(volumes, hasData) {
		return false
	}
	fmt.Fprintln(out, cli.Printable(fmt.Sprintf("warning: this snapshot is of a new generation, which may have begun empty. The last one of the earlier generation "+
		"is the %s; `troupe volume restore %s --snapshot=%s` restores that", snapshot.Describe(earlier), one.Volume, earlier.Id)))
	return true
}

// warnOfEmptied warns if a snapshot has far less data than an earlier one of its generation. It reports whether it has warned.
func warnOfEmptied(out io.Writer, status *snapshots.Status, one *snapshots.Snapshot) bool {
	text := snapshot.Shrinking(status.Snapshots, one)
	if text != "" {
		fmt.Fprintln(out, "warning:", text)
	}
	return text != ""
}

// confirmOrigin asks before an existing volume gets the files of another one. Scripts are refused, because its apps would restart on them.
func (c client) confirmOrigin(ctx context.Context, name string, one *snapshots.Snapshot) error {
	if one.Volume == name {
		return nil
	}
	volumes, err := c.Volumes(ctx)
	if err != nil || !slices.ContainsFunc(volumes, func(v marathonapi.Volume) bool { return v.Name == name }) {
		return err
	}
	text := cli.Printable(one.Id + " is a snapshot of " + one.Volume + ", not of " + name)
	if terminal.IsAttended() {
		return terminal.Confirm("Continue, although " + text + "?")
	}
	return cli.Refused(errors.New(text + "; choose another snapshot or a new volume name, or confirm with --yes"))
}

// Restore is a volume that gets the files of a snapshot.
type Restore struct {
	Name     string
	Snapshot *snapshots.Snapshot
	Settings marathonapi.VolumeSettings
}

// RestoreLost restores volumes from their snapshots, and switches to all of them at once. A single volume without a snapshot gets an empty
// generation. RestoreLost prints nothing, and can be called concurrently. It calls waiting with the reason why the switch is delayed, and
// with an empty string afterwards.
func RestoreLost(ctx context.Context, marathon marathonapi.Client, restores []Restore, waiting func(string)) ([]marathonapi.Volume, error) {
	c := client{marathon, waiting}
	if restores[0].Snapshot == nil {
		volume, err := c.restoreVolume(ctx, restores[0].Name, marathonapi.VolumeSettings{}, nil)
		return []marathonapi.Volume{volume}, err
	}
	return c.restoreSnapshots(ctx, restores, false)
}

// restoreSnapshots fills new generations while the apps run, and lets Marathon switch to all of them at once. With discard, it first
// deletes the current one.
func (c client) restoreSnapshots(ctx context.Context, restores []Restore, discard bool) ([]marathonapi.Volume, error) {
	var filled []marathonapi.Volume
	for _, r := range restores {
		volume, err := c.fill(ctx, r.Name, r.Settings, r.Snapshot, discard)
		if err != nil {
			for _, earlier := range filled {
				err = fmt.Errorf("%w\n%s", err, cli.Printable(c.giveUp(ctx, earlier, true)))
			}
			return nil, err
		}
		filled = append(filled, volume)
	}
	return c.switchTo(ctx, filled)
}

// fill adds a generation with the files of a snapshot.
func (c client) fill(ctx context.Context, name string, settings marathonapi.VolumeSettings, one *snapshots.Snapshot, discard bool) (marathonapi.Volume, error) {
	leader, err := c.Leader(ctx)
	if err != nil {
		return marathonapi.Volume{}, err
	}
	existing, err := c.Volumes(ctx)
	if err != nil {
		return marathonapi.Volume{}, err
	}
	var current marathonapi.Volume
	if at := slices.IndexFunc(existing, func(v marathonapi.Volume) bool { return v.ID == appid.Absolute(name) }); at >= 0 {
		current = existing[at]
	}
	if settings.Size == 0 && current.Size == 0 && (current.ID == "" || current.Lost) {
		settings.Size = one.Size
	}
	isRepeated := slices.ContainsFunc(existing, func(v marathonapi.Volume) bool { return v.Name == appid.Absolute(name) && v.State == "restoring" })
	discard = discard && current.PersistenceID != ""
	if discard {
		if err := checkDiscard(ctx, leader, current, settings, one); err != nil {
			return marathonapi.Volume{}, fmt.Errorf("%w\n%s was not changed", err, cli.Printable(current.Name))
		}
	}
	volume, err := c.afterMove(ctx, func() (marathonapi.Volume, error) { return c.BeginOnlineRestore(ctx, name, settings) })
	if err != nil {
		return volume, err
	}
	isCreated := func(v marathonapi.Volume) bool { return v.Available || v.State != "restoring" }
	if discard && settings.Size > current.Size { // The deletion may not free enough for it.
		volume, err = c.awaitVolume(ctx, volume, isCreated)
	}
	if discard && err == nil {
		err = c.discard(ctx, current)
	}
	if err == nil {
		volume, err = c.awaitVolume(ctx, volume, isCreated)
	}
	if err == nil && volume.State != "restoring" {
		err = errors.New("another restore of the volume has replaced this one")
	}
	if err == nil {
		end := c.showActivity(func() string { return "filling " + cli.Printable(volume.ID+" on "+target.Host(volume.Host)) })
		err = snapshot.WithEarlier(ctx, leader, snapshot.Fill(ctx, leader, one, volume.AgentID, volume.PersistenceID), volume.Name, one)
		end()
	}
	if err != nil {
		if overtaken := c.checkOvertaken(ctx, volume); overtaken != nil {
			return volume, overtaken
		}
		return volume, fmt.Errorf("%w\n%s", err, cli.Printable(c.giveUp(ctx, volume, discard || isRepeated)))
	}
	return volume, nil
}

// giveUp ends a failed restore, and returns a sentence about the state of the volume. If the current generation was deleted for the
// restore, the new generation is kept, so that an update doesn't start the apps with an empty volume.
func (c client) giveUp(ctx context.Context, restoring marathonapi.Volume, mayBeDeleted bool) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.ToolTimeout)
	defer cancel()
	if mayBeDeleted {
		switch _, err := c.Volume(ctx, restoring.Name); {
		case cli.IsNotFound(err):
			return restoring.Name + " has no files now; its apps wait until you repeat the restore, or use an earlier snapshot"
		case err != nil:
			return "The former files of " + restoring.Name + " may have been deleted; see `troupe volume list`. Its apps then wait until you repeat the restore"
		}
	}
	c.abandon(ctx, restoring.ID)
	return restoring.Name + " was not replaced"
}

// checkDiscard returns an error if a restore is known to fail after the current generation was deleted.
func checkDiscard(ctx context.Context, leader cli.Endpoint, current marathonapi.Volume, settings marathonapi.VolumeSettings, one *snapshots.Snapshot) error {
	switch limit := cmp.Or(settings.Size, current.Size); {
	case !current.Available || !slices.Contains([]string{"", current.Host, current.AgentID}, settings.Host):
		return cli.Refused(errors.New(cli.Printable("--discard_current frees space only on " + current.Host + ", if that host is connected; leave the flag out")))
	case limit > 0 && one.Bytes > limit<<20:
		return cli.Refused(fmt.Errorf("the files need %d MB, but the volume has %d MB; restore them with a larger --size", one.Bytes>>20+1, limit))
	}
	return snapshot.WithEarlier(ctx, leader, snapshot.Verify(ctx, leader, one, current.AgentID, current.PersistenceID), current.Name, one)
}

// discard deletes the current generation, and waits until its space is free.
func (c client) discard(ctx context.Context, current marathonapi.Volume) error {
	remove := func() (marathonapi.Volume, error) {
		return c.DeleteVolumeOnline(ctx, fmt.Sprintf("%s@%d", current.Name, current.Generation))
	}
	deleting, err := c.whenUnused(ctx, remove, func(v marathonapi.Volume) bool { return !v.IsCurrent() })
	if err != nil {
		return err
	}
	if _, err = c.awaitVolume(ctx, deleting, func(v marathonapi.Volume) bool { return v.State != "deleting" }); cli.IsNotFound(err) {
		return nil
	}
	return err
}

// warnOfSecrets names the secrets of the volumes' apps that are newer than the snapshots.
func warnOfSecrets(ctx context.Context, out io.Writer, leader cli.Endpoint, users restoreplan.Definitions, restores []Restore) {
	var volumes []string
	for _, r := range restores {
		volumes = append(volumes, appid.Absolute(r.Name))
	}
	if len(users.Secrets(volumes...)) == 0 {
		return
	}
	list := &local.SecretList{}
	if err := leader.Get(ctx, secretstore.Path, list); err != nil {
		fmt.Fprintln(out, "warning: it is unknown whether secrets have changed since the snapshot:", cli.Printable(err.Error()))
	}
	if text := users.ChangedSecrets(volumes, restores[0].Snapshot.Time, restoreplan.ChangeTimes(list.Secrets)); text != "" {
		fmt.Fprintln(out, "warning:", cli.Printable(text))
	}
}
