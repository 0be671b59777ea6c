package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/snapshotapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/consent"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/snapshots"
)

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
	c := Client{marathon, waiting}
	if restores[0].Snapshot == nil {
		volume, err := c.RestoreVolume(ctx, restores[0].Name, marathonapi.VolumeSettings{}, nil)
		return []marathonapi.Volume{volume}, err
	}
	return c.RestoreSnapshots(ctx, restores, false)
}

// RestoreSnapshots fills new generations while the apps run, and lets Marathon switch to all of them at once. With discard, it first
// deletes the current one.
func (c Client) RestoreSnapshots(ctx context.Context, restores []Restore, discard bool) ([]marathonapi.Volume, error) {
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
	return c.SwitchTo(ctx, filled)
}

// fill adds a generation with the files of a snapshot.
func (c Client) fill(ctx context.Context, name string, settings marathonapi.VolumeSettings, one *snapshots.Snapshot,
	discard bool) (marathonapi.Volume, error) {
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
		volume, err = c.AwaitVolume(ctx, volume, isCreated)
	}
	if discard && err == nil {
		err = c.discard(ctx, current)
	}
	if err == nil {
		volume, err = c.AwaitVolume(ctx, volume, isCreated)
	}
	if err == nil && volume.State != "restoring" {
		err = errors.New("another restore of the volume has replaced this one")
	}
	if err == nil {
		end := c.showActivity(func() string { return "filling " + cli.Printable(volume.ID+" on "+target.Host(volume.Host)) })
		err = snapshotapi.Fill(ctx, leader, one, volume.AgentID, volume.PersistenceID)
		err = snapshotapi.WithEarlier(ctx, leader, err, volume.Name, one)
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
func (c Client) giveUp(ctx context.Context, restoring marathonapi.Volume, mayBeDeleted bool) string {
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
	c.Abandon(ctx, restoring.ID)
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
	failure := snapshotapi.Verify(ctx, leader, one, current.AgentID, current.PersistenceID)
	return snapshotapi.WithEarlier(ctx, leader, failure, current.Name, one)
}

// discard deletes the current generation, and waits until its space is free.
func (c Client) discard(ctx context.Context, current marathonapi.Volume) error {
	remove := func() (marathonapi.Volume, error) {
		return c.DeleteVolumeOnline(consent.Deleting(ctx, current.ID), fmt.Sprintf("%s@%d", current.Name, current.Generation))
	}
	deleting, err := c.whenUnused(ctx, remove, func(v marathonapi.Volume) bool { return !v.IsCurrent() })
	if err != nil {
		return err
	}
	if _, err = c.AwaitVolume(ctx, deleting, func(v marathonapi.Volume) bool { return v.State != "deleting" }); cli.IsNotFound(err) {
		return nil
	}
	return err
}
