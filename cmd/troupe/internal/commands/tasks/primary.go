package tasks

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
	"github.com/troupe-project/troupe/messages/text"
)

// The tasks of an app with members are named after the members. The name of the app means its primary, which only Marathon knows.

// primaries finds the primaries of apps.
type primaries struct{ marathon marathonapi.Client }

func primariesIn(cluster *cli.Cluster) primaries {
	service := builtin.Marathon
	service.Cluster = cluster
	return primaries{marathonapi.Of(service)}
}

// find returns the ID of the primary's task. It is empty if the name isn't that of an app with members. For a sleeping app, the error
// says why it has no task.
func (p primaries) find(ctx context.Context, leader cli.Endpoint, framework, name string) (string, error) {
	hasMembers := false // For other names, errors of Marathon are ignored, because the cluster may not run it.
	err := leader.EachTask(ctx, framework, func(t cli.TaskState) error {
		hasMembers = hasMembers || strings.Contains(t.ID, ".instance-") &&
			slices.ContainsFunc(cli.ServiceNames(t.Name), func(own string) bool { return strings.TrimRight(own, "0123456789") == name+"-" })
		return nil
	})
	if err != nil || !hasMembers { // The caller reports the error of its own search.
		return "", p.checkAwake(ctx, name)
	}
	return p.current(ctx, name)
}

// checkAwake returns an error only if Marathon reports that an app with this name is sleeping.
func (p primaries) checkAwake(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	if app, err := p.marathon.App(ctx, name, marathonapi.EmbedDiagnosis); err != nil || app.GetState() != appstate.Sleeping {
		return nil
	}
	wake := text.ShellLine("troupe", "app", "start", name)
	return cli.NotRunning(fmt.Errorf("%s is sleeping, so it has no task; wake it with a request, or with `%s`", cli.Printable(name), wake))
}

// current is like find, but asks only Marathon.
func (p primaries) current(ctx context.Context, name string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	app, err := p.marathon.App(ctx, name)
	name, member := cli.Printable(name), cli.Printable(appid.Member(name, 0))
	switch at := slices.IndexFunc(app.Tasks, (*pb.Task).GetPrimary); {
	case cli.IsNotFound(err), err == nil && app.GetMembers() == 0:
		return "", nil
	case err != nil:
		return "", fmt.Errorf("find the primary of %s: %w; name a member instead, such as %s", name, err, member)
	case at >= 0:
		return app.Tasks[at].GetId(), nil
	case app.GetPrimary() == "":
		return "", cli.NotFound(fmt.Errorf("%s has members, but no check for its primary; name a member, such as %s", name, member))
	}
	return "", cli.NotRunning(fmt.Errorf("%s has no primary at the moment; see `troupe why %[1]s`, or name a member, such as %s", name, member))
}
