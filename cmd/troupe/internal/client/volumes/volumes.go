// Package volumes creates, lists and restores named volumes, for all commands.
package volumes

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/calls"
)

// Client adds the steps of the commands to Marathon's API.
type Client struct {
	marathonapi.Client
	// waiting is set if the caller shows the activity of several requests itself. See RestoreLost.
	waiting func(problem string)
}

// showActivity is like cli.ShowActivity, but shows nothing if the caller runs several requests concurrently.
func (c Client) showActivity(at func() string) (end func()) {
	if c.waiting != nil {
		return func() {}
	}
	return cli.ShowActivity(at)
}

// VolumeTimeout is how long commands wait for an agent that creates or deletes a volume.
const VolumeTimeout = time.Minute

// AwaitVolume waits until a volume has a state. After the timeout, its error contains the volume's problem.
func (c Client) AwaitVolume(ctx context.Context, volume marathonapi.Volume,
	done func(marathonapi.Volume) bool) (marathonapi.Volume, error) {
	var problem atomic.Pointer[string]
	problem.Store(new(volume.Problem))
	defer c.showActivity(func() string { return cli.Printable(*problem.Load()) })()
	for began := time.Now(); !done(volume); {
		if time.Since(began) > VolumeTimeout {
			return volume, cli.NotRunning(errors.New(cli.Printable(volume.Problem)))
		}
		if !sleep.For(ctx, marathonapi.PollInterval) {
			return volume, context.Cause(ctx)
		}
		now, err := c.Volume(ctx, volume.ID)
		if err != nil {
			return volume, err
		}
		volume = now
		problem.Store(new(volume.Problem))
	}
	return volume, nil
}

// Complete offers the names of volumes as shell completions.
func (c Client) Complete(command *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return cli.CompleteFrom(func(ctx context.Context) (ids []string, err error) {
		volumes, err := c.Volumes(ctx)
		for _, volume := range volumes {
			ids = append(ids, strings.TrimPrefix(volume.ID, "/"))
		}
		return ids, err
	})(command, args, typed)
}

// Create creates an empty volume unless it exists, and waits until it has a host.
func Create(ctx context.Context, marathon marathonapi.Client, name string, settings marathonapi.VolumeSettings) (marathonapi.Volume, error) {
	volume, err := marathon.CreateVolume(ctx, name, settings)
	if err != nil {
		return volume, err
	}
	return Client{Client: marathon}.AwaitVolume(ctx, volume, func(v marathonapi.Volume) bool { return v.State != "creating" })
}

// AwaitRecord waits until the disk of a chosen copy has recorded the choice, so that an older backup can't undo it.
func (c Client) AwaitRecord(ctx context.Context, chosen marathonapi.Volume) (marathonapi.Volume, error) {
	volume, err := c.AwaitVolume(ctx, chosen, func(v marathonapi.Volume) bool {
		return v.Available || v.PersistenceID != chosen.PersistenceID
	})
	if err == nil && volume.PersistenceID != chosen.PersistenceID {
		return volume, errors.New(cli.Printable("another generation of " + chosen.Name + " has been chosen in the meantime; see `troupe volume list`"))
	}
	if err != nil {
		err = fmt.Errorf("%w\n%s has already been switched to generation %d. `troupe volume list` shows the former ones, and `troupe volume use` returns to one",
			err, cli.Printable(chosen.Name), chosen.Generation)
	}
	return volume, err
}

// afterMove repeats a request while its volume is being moved.
func (c Client) afterMove(ctx context.Context, request func() (marathonapi.Volume, error)) (marathonapi.Volume, error) {
	volume, err := request()
	if rest.CodeOf(err) == calls.CodeVolumeMoving {
		reason := cli.Printable(err.Error())
		defer c.showActivity(func() string { return reason })()
	}
	for rest.CodeOf(err) == calls.CodeVolumeMoving && sleep.For(ctx, time.Second) {
		volume, err = request()
	}
	return volume, err
}
