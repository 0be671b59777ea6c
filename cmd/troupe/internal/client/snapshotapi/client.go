// Package snapshotapi sends the requests about snapshots, and reads and writes recovery kits.
package snapshotapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/units"
)

const pollInterval = 200 * time.Millisecond

// Status returns the snapshots that the caller may view. It waits until the leading master has read the repository.
func Status(ctx context.Context, leader cli.Endpoint) (*snapshots.Status, error) {
	defer cli.ShowActivity(func() string { return "waiting until the leading master has read the repository" })()
	for {
		status := &snapshots.Status{}
		switch err := leader.Get(ctx, snapshots.Path, status); {
		case rest.CodeOf(err) == calls.CodeUnknownPath:
			return nil, cli.NotFound(errors.New("this cluster doesn't support snapshots; upgrade its masters"))
		case err != nil:
			return nil, builtin.WithReasonOnly(err, snapshots.Path)
		case status.Settings == nil:
			return nil, cli.NotFound(errors.New(snapshots.NotSetUp))
		case status.Listed != 0:
			return status, nil
		case status.Problem != "":
			return nil, errors.New("the repository can't be read: " + cli.Printable(status.Problem))
		case !sleep.For(ctx, pollInterval):
			return nil, context.Cause(ctx)
		}
	}
}

// Request waits for the outcome of an action. With an error, the outcome can still contain snapshots.
func Request(ctx context.Context, leader cli.Endpoint, action string, body proto.Message) (*snapshots.Outcome, error) {
	outcome, path := &snapshots.Outcome{}, snapshots.Path+"/"+action
	if err := leader.Exchange(ctx, http.MethodPost, path, bytes.NewReader(codec.AppendJSON(nil, body)), outcome); err != nil {
		if refused := rest.Refusal(err); refused != nil && refused.StatusCode == http.StatusBadGateway { // The job has failed.
			return outcome, errors.New(cli.Printable(refused.Text()))
		}
		return outcome, builtin.WithReasonOnly(err, path)
	}
	switch err := errors.New(cli.Printable(outcome.Error)); outcome.Status {
	case 0:
		return outcome, nil
	case http.StatusConflict:
		return outcome, cli.Refused(err)
	default:
		return outcome, err
	}
}

// Configure checks a target from all agents, and stores it with the settings. It takes no snapshots.
func Configure(ctx context.Context, leader cli.Endpoint, setup *snapshots.Setup) (*snapshots.Outcome, error) {
	defer cli.ShowActivity(func() string { return "checking the target from all hosts" })()
	return Request(ctx, leader, "setup", setup)
}

// Fill writes the files of a snapshot into a new generation of a volume.
func Fill(ctx context.Context, leader cli.Endpoint, one *snapshots.Snapshot, agentID, persistenceID string) error {
	_, err := Request(ctx, leader, "restore", &snapshots.RestoreSnapshot{Id: one.Id, Agent: &snapshots.Agent{Id: agentID},
		PersistenceId: persistenceID})
	return err
}

// WithEarlier adds the next step to the error of a restore, if the repository is damaged. A repetition would fail in the same way.
func WithEarlier(ctx context.Context, leader cli.Endpoint, err error, volume string, failed *snapshots.Snapshot) error {
	status := &snapshots.Status{}
	if err == nil || leader.Get(ctx, snapshots.Path, status) != nil || !status.Damaged {
		return err
	}
	earlier, none := Choose(status, failed.Volume, time.Unix(failed.Time-1, 0).Format(time.RFC3339))
	if none != nil {
		return err
	}
	return fmt.Errorf("%w\n%s", err, cli.Printable(fmt.Sprintf(
		"If this snapshot is damaged, try the one from %s before you change the setup: `troupe volume restore %s --snapshot=%s`", TimeOf(earlier), volume, earlier.Id)))
}

// Find returns the snapshot with an ID.
func Find(ctx context.Context, leader cli.Endpoint, id string) (*snapshots.Snapshot, error) {
	status, err := Status(ctx, leader)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(status.Snapshots, func(one *snapshots.Snapshot) bool { return one.Id == id })
	if at < 0 {
		return nil, cli.NotFound(fmt.Errorf("there is no snapshot %q; see `troupe snapshot list`", id))
	}
	return status.Snapshots[at], nil
}

// Verify reads a snapshot on the host of a generation, and checks that it would fit there after the deletion of that generation.
func Verify(ctx context.Context, leader cli.Endpoint, one *snapshots.Snapshot, agentID, persistenceID string) error {
	defer cli.ShowActivity(func() string { return "reading the snapshot before anything is deleted" })()
	_, err := Request(ctx, leader, "restore", &snapshots.RestoreSnapshot{Id: one.Id, Agent: &snapshots.Agent{Id: agentID},
		PersistenceId: persistenceID, Verify: true})
	return err
}

// Choose returns the snapshot with an ID, the "latest" one of a volume, or its last one up to a time. Only an ID selects a snapshot
// that another cluster has taken since the setup.
func Choose(status *snapshots.Status, volume, choice string) (*snapshots.Snapshot, error) {
	list, settings := status.Snapshots, status.Settings
	if at := slices.IndexFunc(list, func(one *snapshots.Snapshot) bool { return one.Id == choice }); at >= 0 {
		if list[at].Volume == "" {
			return nil, cli.NotFound(fmt.Errorf("%s is a snapshot of the masters' state, not of a volume; see `troupe snapshot list %s`", choice, volume))
		}
		if list[at].Path != "" {
			return nil, cli.NotFound(errors.New(cli.Printable(fmt.Sprintf("%s is a snapshot of the host path %s, not of a volume; an admin restores it with `%s`",
				choice, list[at].Volume, list[at].RestoreCommand()))))
		}
		return list[at], nil
	}
	if _, err := time.Parse(time.DateOnly, choice); err == nil {
		return nil, cli.UsageError{Err: fmt.Errorf("flag --snapshot: the date needs a time; '%s 23:59:59' selects the last snapshot up to the end of that day", choice)}
	}
	limit, err := units.ParseTime(choice, time.Now())
	if err != nil && choice != "latest" {
		return nil, cli.NotFound(fmt.Errorf("there is no snapshot %q; expected latest, an ID of `troupe snapshot list`, or a time such as '2030-01-31 22:00'", choice))
	}
	for _, one := range slices.Backward(list) {
		isOwn := one.Owner == settings.Owner || one.Time <= settings.Since
		if one.Volume == volume && isOwn && (choice == "latest" || one.Time <= limit.Unix()) {
			return one, nil
		}
	}
	if choice == "latest" {
		return nil, cli.NotFound(fmt.Errorf("%s has no snapshot; see `troupe snapshot list`", volume))
	}
	return nil, cli.NotFound(fmt.Errorf("%s has no snapshot up to %s; see `troupe snapshot list`", volume, limit.Format(time.DateTime)))
}

// NameOf returns the name of a volume, or "state" for the state of the cluster.
func NameOf(volume string) string { return cmp.Or(volume, "state") }

// TimeOf formats the time of a snapshot.
func TimeOf(one *snapshots.Snapshot) string { return time.Unix(one.Time, 0).Format(time.DateTime) }

// Describe returns a line about a snapshot.
func Describe(one *snapshots.Snapshot) string {
	return cli.Printable(fmt.Sprintf("snapshot %s of %s at %s, %s", one.Id, NameOf(one.Volume), TimeOf(one), units.FormatSize(one.Bytes)))
}

// Shrinking returns a warning if a snapshot of a volume lacks most of the data of an earlier one in a list; empty otherwise.
func Shrinking(list []*snapshots.Snapshot, one *snapshots.Snapshot) string {
	earlier := snapshots.BeforeShrinking(list, one)
	if earlier == nil || one.Volume == "" {
		return ""
	}
	return cli.Printable(fmt.Sprintf("%s had shrunk to %s before its snapshot %s. The last one with the data is the %s; `%s` restores that",
		one.Volume, units.FormatSize(one.Bytes), one.Id, Describe(earlier), earlier.RestoreCommand()))
}
