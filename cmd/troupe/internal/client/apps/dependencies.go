package apps

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/text"
)

// This file contains what commands show about the services that others depend on.

// lacksNetwork reports whether an app uses the network of one that doesn't run.
func lacksNetwork(ctx context.Context, client marathonapi.Client, app marathonapi.App) bool {
	if app.NetworkOwner() == "" {
		return false
	}
	owner, err := client.App(ctx, app.NetworkOwner())
	return err == nil && owner.Running == 0
}

// rejoinTime limits the wait for the services that restart with the owner of their network.
const rejoinTime = 30 * time.Second

// AwaitSharers waits for the services that use the network of an app in the part, because they restart with that app. It warns of those
// that don't run again.
func (c *Change) AwaitSharers(ctx context.Context, part *pb.Part) {
	if *c.Detach {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, rejoinTime)
	defer cancel()
	for _, sharer := range c.sharers(ctx) {
		if TargetOf(part, sharer.NetworkOwner()) == nil || lacksNetwork(ctx, c.API, sharer) {
			continue
		}
		app, _ := c.App(ctx, sharer.GetId()) // The change itself has succeeded.
		for id := app.GetId(); app.Running+app.Finished < app.GetInstances() && len(app.Deployments) == 0; {
			var err error
			sleep.For(ctx, marathonapi.PollInterval)
			if app, err = c.App(ctx, id, marathonapi.EmbedRollout); err != nil || app.Rollout.GetFailures() >= operation.Tolerated {
				fmt.Fprintf(c.Out, "warning: %s hasn't started again with the service whose network it uses. Show the cause: troupe why %[1]s\n", cli.Printable(id))
				break
			}
		}
	}
}

// sharers returns the apps in the groups of the operation that use the network of another app. It reads them only once.
func (c *Change) sharers(ctx context.Context) []marathonapi.App {
	if c.sharing == nil {
		c.sharing = []marathonapi.App{}
		var groups []string
		for _, id := range operation.Apps(c.Op) {
			if group := appid.Parent(id); group != "/" && !slices.Contains(groups, group) {
				all, _ := c.AppsMatching(ctx, group+"/") // The change itself has succeeded.
				groups, c.sharing = append(groups, group), append(c.sharing, slices.DeleteFunc(all, func(app marathonapi.App) bool { return app.NetworkOwner() == "" })...)
			}
		}
	}
	return c.sharing
}

// FailedStepsOf returns the optional release steps that have failed in a complete part, with the reasons, by ID.
func (c *Change) FailedStepsOf(ctx context.Context, part *pb.Part) (map[string]string, error) {
	runs, err := c.Runs(ctx, "")
	failed := map[string]string{}
	for _, run := range runs {
		if run.State == "failed" && part.DeploymentId != "" && run.DeploymentId == part.DeploymentId {
			failed[run.AppId] = cli.Printable(text.FirstLine(run.Message))
		}
	}
	return failed, err
}
