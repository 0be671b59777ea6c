package apps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/snapshot"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// restoreChosen implements `troupe volume restore --snapshot`.
func (p marathonAddress) restoreChosen(ctx context.Context, out io.Writer, name string, settings VolumeSettings, choice string) (Volume, error) {
	leader, err := p.leader(ctx)
	if err != nil {
		return Volume{}, err
	}
	status, err := snapshot.Status(ctx, leader)
	if err != nil {
		return Volume{}, err
	}
	one, err := snapshot.Choose(status.Snapshots, appid.Absolute(name), choice)
	if err != nil {
		return Volume{}, err
	}
	fmt.Fprintln(out, "restoring the", snapshot.Describe(one))
	return p.restoreSnapshot(ctx, name, settings, one)
}

// RestoreSnapshot creates a named volume with the files of a snapshot. If the volume exists, it is replaced.
func RestoreSnapshot(ctx context.Context, d Declared, name string, settings VolumeSettings, one *snapshots.Snapshot) (Volume, error) {
	return d.restoreSnapshot(ctx, name, settings, one)
}

// restoreSnapshot fills a new generation while the volume's apps run, and lets Marathon switch to it.
func (p marathonAddress) restoreSnapshot(ctx context.Context, name string, settings VolumeSettings, one *snapshots.Snapshot) (Volume, error) {
	leader, err := p.leader(ctx)
	if err != nil {
		return Volume{}, err
	}
	existing, err := VolumesOf(ctx, p.Service)
	if err != nil {
		return Volume{}, err
	}
	if settings.Size == 0 && !slices.ContainsFunc(existing, func(v Volume) bool { return v.ID == appid.Absolute(name) }) {
		settings.Size = one.Size
	}
	volume, err := p.volume(ctx, "POST", name, "::restore?online=true", settings)
	if err != nil {
		return volume, err
	}
	volume, err = p.awaitVolume(ctx, volume, func(v Volume) bool { return v.Available || v.State != "restoring" })
	if err == nil && volume.State != "restoring" {
		err = errors.New("another restore of the volume has replaced this one")
	}
	if err == nil {
		end := cli.ShowActivity(func() string { return "filling " + cli.Printable(volume.ID+" on "+volume.Host) })
		err = snapshot.Fill(ctx, leader, one, volume.AgentID, volume.PersistenceID)
		end()
	}
	if err != nil {
		p.abandon(ctx, volume.ID)
		return volume, fmt.Errorf("%w\n%s was not replaced", err, cli.Printable(volume.Name))
	}
	return p.switchTo(ctx, volume)
}

// switchTo repeats the commit until the tasks on the former generation have ended.
func (p marathonAddress) switchTo(ctx context.Context, volume Volume) (Volume, error) {
	var problem atomic.Pointer[string]
	problem.Store(new("switching to " + volume.ID))
	end := cli.ShowActivity(func() string { return cli.Printable(*problem.Load()) })
	for {
		now, err := p.volume(ctx, "POST", volume.ID, "::commit?online=true", nil)
		if err == nil && now.State != "restoring" {
			end()
			return p.awaitRecord(ctx, now)
		}
		if err != nil || !sleep.For(ctx, lookAgain) {
			end()
			return volume, fmt.Errorf("%w\nThe restored files are in %s; see `troupe volume list`", errors.Join(err, context.Cause(ctx)), cli.Printable(volume.ID))
		}
		problem.Store(new(now.Problem))
	}
}
