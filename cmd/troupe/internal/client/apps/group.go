package apps

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// ReadMembers returns an app, or all apps in a group and its subgroups.
func ReadMembers(ctx context.Context, client marathonapi.Client, id string, isGroup bool) ([]marathonapi.App, error) {
	if !isGroup {
		app, err := client.App(ctx, id)
		return []marathonapi.App{app}, err
	}
	all, err := client.Apps(ctx, marathonapi.EmbedTasks, marathonapi.EmbedLastFailure)
	if err != nil {
		return nil, err
	}
	return InGroup(all, id)
}

// InGroup returns the apps in a group and its subgroups, or an error if there are none.
func InGroup(all []marathonapi.App, group string) ([]marathonapi.App, error) {
	group = appid.Absolute(group)
	advice, converted := "`troupe app list` lists all apps", strings.ReplaceAll(strings.ToLower(group), "_", "-") // as for a Compose project
	if slices.ContainsFunc(all, func(app marathonapi.App) bool { return appid.Inside(app.GetId(), converted) }) {
		advice = "did you mean " + cli.Printable(converted) + "?"
	}
	all = slices.DeleteFunc(all, func(app marathonapi.App) bool { return !appid.Inside(app.GetId(), group) })
	if len(all) == 0 {
		return nil, cli.NotFound(fmt.Errorf("no apps in the group %s; %s", cli.Printable(group), advice))
	}
	return all, nil
}
