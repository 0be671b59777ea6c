package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/calls"
)

// beginRestore is a request that adds a generation.
type beginRestore func(context.Context, string, marathonapi.VolumeSettings) (marathonapi.Volume, error)

// FillFromArchive adds a generation with the files of an archive. A nil archive leaves it empty.
func (c Client) FillFromArchive(ctx context.Context, begin beginRestore, name string, settings marathonapi.VolumeSettings,
	archive io.Reader) (marathonapi.Volume, error) {
	settings.Empty = archive == nil
	volume, err := c.afterMove(ctx, func() (marathonapi.Volume, error) { return begin(ctx, name, settings) })
	if err != nil {
		return volume, err
	}
	volume, err = c.AwaitVolume(ctx, volume, func(v marathonapi.Volume) bool { return v.Available || v.State != "restoring" })
	if err == nil && volume.State != "restoring" {
		err = errors.New("another restore of the volume has replaced this one")
	}
	if err == nil && archive != nil {
		var answer *http.Response
		if answer, err = c.Transfer(ctx, volume, "PUT", url.Values{}, io.NopCloser(archive)); err == nil {
			answer.Body.Close()
		}
	}
	if err != nil {
		if overtaken := c.checkOvertaken(ctx, volume); overtaken != nil {
			return volume, overtaken
		}
		c.Abandon(ctx, volume.ID)
		return volume, fmt.Errorf("%w\n%s was not replaced", err, cli.Printable(volume.Name))
	}
	return volume, nil
}

// RestoreVolume replaces a volume that isn't in use by a new generation; see FillFromArchive.
func (c Client) RestoreVolume(ctx context.Context, name string, settings marathonapi.VolumeSettings,
	archive io.Reader) (marathonapi.Volume, error) {
	volume, err := c.FillFromArchive(ctx, c.BeginRestore, name, settings, archive)
	if err != nil {
		return volume, err
	}
	now, err := c.CommitRestore(ctx, volume.ID)
	if cli.IsNotFound(err) || cli.StatusOf(cli.ForScripts(err)) == cli.StatusRefused {
		return volume, cmp.Or(c.checkOvertaken(ctx, volume), err)
	}
	if err != nil {
		return volume, withUnknownCommit(err, volume)
	}
	return c.AwaitRecord(ctx, now)
}

// checkOvertaken returns an error if a later restore of the same volume has begun. Marathon then abandons the earlier generation, so any
// step of the earlier restore can fail, each with a different error.
func (c Client) checkOvertaken(ctx context.Context, own marathonapi.Volume) error {
	volumes, _ := c.Volumes(ctx) // Without them, the caller reports its own error.
	for _, v := range volumes {
		if v.Name == own.Name && v.Generation > own.Generation && (v.State == "restoring" || v.IsCurrent()) {
			return cli.Refused(errors.New(cli.Printable(fmt.Sprintf("%s was not replaced by this command, because another restore of it has begun meanwhile, "+
				"with generation %d; only the later one continues. `troupe volume list` shows its result", v.Name, v.Generation))))
		}
	}
	return nil
}

// Abandon deletes the generation of a failed restore. If the deletion fails too, `troupe volume list` keeps showing the generation.
func (c Client) Abandon(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.ToolTimeout)
	defer cancel()
	if volume, err := c.Volume(ctx, id); err == nil && volume.State == "restoring" {
		c.DeleteVolume(ctx, id)
	}
}

// SwitchTo makes complete generations the current ones. Marathon stops the instances on their volumes first.
func (c Client) SwitchTo(ctx context.Context, filled []marathonapi.Volume) ([]marathonapi.Volume, error) {
	var ids []string
	for _, volume := range filled {
		ids = append(ids, volume.ID)
	}
	first := filled[0]
	commit := func() (marathonapi.Volume, error) { return c.CommitOnlineRestore(ctx, first.ID, ids[1:]...) }
	now, err := c.whenUnused(ctx, commit, func(v marathonapi.Volume) bool { return v.State != "restoring" })
	if rest.CodeOf(err) == calls.CodeUnaccepted {
		return nil, err
	}
	if cli.IsNotFound(err) || cli.StatusOf(cli.ForScripts(err)) == cli.StatusRefused {
		return nil, cmp.Or(c.checkOvertaken(ctx, first),
			fmt.Errorf("%w\nThis command hasn't replaced %s, but another restore may have; see `troupe volume list`", err, cli.Printable(first.Name)))
	}
	if err != nil {
		return nil, withUnknownCommit(err, first)
	}
	for i := range filled {
		if i > 0 {
			if now, err = c.Volume(ctx, filled[i].ID); err != nil {
				return nil, withUnknownCommit(err, filled[i])
			}
		}
		if filled[i], err = c.AwaitRecord(ctx, now); err != nil {
			return nil, err
		}
	}
	return filled, nil
}

// whenUnused repeats a request that stops the instances on a volume, until it has had its effect.
func (c Client) whenUnused(ctx context.Context, request func() (marathonapi.Volume, error),
	done func(marathonapi.Volume) bool) (marathonapi.Volume, error) {
	var problem atomic.Pointer[string]
	problem.Store(new("waiting for Marathon"))
	defer c.showActivity(func() string { return cli.Printable(*problem.Load()) })()
	if c.waiting != nil {
		defer c.waiting("")
	}
	for {
		now, err := request()
		if err != nil || done(now) {
			return now, err
		}
		if problem.Store(new(now.Problem)); c.waiting != nil {
			c.waiting(now.Problem)
		}
		if !sleep.For(ctx, marathonapi.PollInterval) {
			return now, context.Cause(ctx)
		}
	}
}

// withUnknownCommit adds to the error of a commit that the volume may have been switched, because Marathon may have received the request.
func withUnknownCommit(err error, restored marathonapi.Volume) error {
	return fmt.Errorf("%w\n%s may have been switched to the restored files in generation %d; see `troupe volume list`", err, cli.Printable(restored.Name), restored.Generation)
}
