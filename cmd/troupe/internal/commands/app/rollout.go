package app

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

func defineRollouts(set *flags.Set) apps.Rollouts {
	marathon := apps.DefineMarathonChange(set)
	defer set.Section("Deployment")()
	f := apps.Rollouts{Marathon: marathon, Detach: set.Bool("detach", false, "don't wait until the change is complete")}
	f.DefineRollback(set)
	f.Timeout = apps.DefineTimeout(set)
	return f
}

// rollOut changes an app, waits until new instances have replaced the old ones, and prints the result.
func rollOut(command *cobra.Command, f apps.Rollouts, id string, request apps.Request) error {
	defer watchInterruptions(command, f.Marathon)()
	if err := runAndReport(command, f, request); err != nil {
		return err
	}
	return reportDomains(command, f, id)
}

// changeOf returns the request that creates or changes an app. With the kind "update", the app must exist.
func changeOf(kind, id string, fields map[string]any, images ...string) apps.Request {
	fields = maps.Clone(fields)
	fields["id"] = appid.Absolute(id)
	return apps.Request{Kind: kind, Definitions: []map[string]any{fields}, Parameters: url.Values{"image": images}}
}

// runAndReport carries out an operation, and prints the state of each app that it has changed.
func runAndReport(command *cobra.Command, f apps.Rollouts, request apps.Request) error {
	c, err := f.Start(command.Context(), command.ErrOrStderr(), request)
	if err != nil {
		return err
	}
	return followAndReport(command, c)
}

func followAndReport(command *cobra.Command, c *apps.Change) error {
	printed := map[string]bool{}
	return c.Follow(command.Context(), func(part *pb.Part, err error) error {
		if err != nil {
			return statusOf(part, err)
		}
		c.AwaitSharers(command.Context(), part)
		for _, t := range part.Targets {
			if !printed[t.Id] && (t.Goal != pb.Target_NONE || t.Change == nil) {
				printed[t.Id], err = true, errors.Join(err, reportState(command, c.Marathon, t.Id))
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
	if at := slices.IndexFunc(part.Targets, func(t *pb.Target) bool { return t.Goal != pb.Target_NONE }); !apps.HasBegun(part) && at < 0 {
		return nil
	} else if !apps.HasBegun(part) {
		err = fmt.Errorf("%s: not changed, because %w", cli.Printable(part.Targets[at].Id), err)
	}
	if errors.Is(err, apps.ErrHeldBack) { // The earlier part determines the status.
		return err
	}
	return cli.ForScripts(err)
}
