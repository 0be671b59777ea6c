package apps

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// rollouts contains the flags of commands that replace the configuration of an app. Such a command fails if the new
// instances do.
type rollouts struct {
	marathonAddress
	detach, rollback *bool
	timeout          *time.Duration
}

func defineRollouts(set *flags.Set) rollouts {
	return rollouts{
		marathonAddress: defineMarathonChange(set),
		detach:          set.Bool("detach", false, "don't wait until the change is complete"),
		rollback:        set.Bool("rollback", false, "if new instances fail, restore the last version that worked"),
		timeout:         defineTimeout(set),
	}
}

const defaultTimeout = 10 * time.Minute

func defineTimeout(set *flags.Set) *time.Duration {
	return set.Duration("timeout", defaultTimeout, "how long to wait without progress; 0: no limit")
}

// awaiting returns rollouts with the default values, for a command that lacks these flags.
func (p marathonAddress) awaiting() rollouts {
	return rollouts{marathonAddress: p, detach: new(bool), rollback: new(bool), timeout: new(defaultTimeout)}
}

// rollOut changes an app, waits until new instances have replaced the old ones, and prints the result.
func (f rollouts) rollOut(command *cobra.Command, id string, request Request) error {
	defer f.watchInterruptions(command)()
	if err := f.runAndReport(command, request); err != nil {
		return err
	}
	return f.reportDomains(command, id)
}

// changeOf returns the request that creates or changes an app. With the kind "update", the app must exist.
func changeOf(kind, id string, fields map[string]any, images ...string) Request {
	fields = maps.Clone(fields)
	fields["id"] = appid.Absolute(id)
	return Request{Kind: kind, Definitions: []map[string]any{fields}, Parameters: url.Values{"image": images}}
}

// runAndReport carries out an operation, and prints the state of each app that it has changed.
func (f rollouts) runAndReport(command *cobra.Command, request Request) error {
	c, err := f.start(command.Context(), command.ErrOrStderr(), request)
	if err != nil {
		return err
	}
	return c.followAndReport(command)
}

func (c *Change) followAndReport(command *cobra.Command) error {
	printed := map[string]bool{}
	return c.Follow(command.Context(), func(part *pb.Part, err error) error {
		if err != nil {
			return statusOf(part, err)
		}
		c.AwaitSharers(command.Context(), part)
		for _, t := range part.Targets {
			if !printed[t.Id] && (t.Goal != pb.Target_NONE || t.Change == nil) {
				printed[t.Id], err = true, errors.Join(err, c.report(command, t.Id))
			}
		}
		return err
	})
}

// statusOf adds the exit status of `troupe app` to the error of a part. If the part hasn't begun, it also names the app that stays
// unchanged.
func statusOf(part *pb.Part, err error) error {
	if part.State == pb.Part_REFUSED {
		return err
	}
	if at := slices.IndexFunc(part.Targets, func(t *pb.Target) bool { return t.Goal != pb.Target_NONE }); !hasBegun(part) && at < 0 {
		return nil
	} else if !hasBegun(part) {
		err = fmt.Errorf("%s: not changed, because %w", cli.Printable(part.Targets[at].Id), err)
	}
	if errors.Is(err, ErrHeldBack) { // The earlier part determines the status.
		return err
	}
	return cli.ForScripts(err)
}

// withForce makes changes replace deployments in progress.
func (p marathonAddress) withForce() marathonAddress {
	p.force = new(true)
	return p
}
