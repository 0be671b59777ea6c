package apps

import (
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// A Compose service with a profile is often a tool that runs on request, such as one that resets a database. Once it has finished,
// it runs again only if a command names it or its profile.

// ProfilesLabel lists the profiles of a Compose service, separated by commas.
const ProfilesLabel = pb.ProfilesLabel

// isFinishedTool reports whether an app is a service with profiles whose instances have all finished.
func (a shownApp) isFinishedTool() bool {
	return a.Labels[ProfilesLabel] != "" && a.TasksFinished >= max(a.Instances, 1)
}

// isInactiveTool reports whether an app is a finished tool, and COMPOSE_PROFILES has none of its profiles.
func (a shownApp) isInactiveTool() bool {
	own := cli.SplitList(a.Labels[ProfilesLabel])
	return a.isFinishedTool() && !slices.ContainsFunc(cli.SplitList(os.Getenv("COMPOSE_PROFILES")), func(active string) bool {
		return active == "*" || slices.Contains(own, active)
	})
}

// withoutInactiveTools returns the apps that a command for their group may run, and prints a note for each of the others.
func withoutInactiveTools(command *cobra.Command, members []shownApp) (active []shownApp) {
	for _, app := range members {
		if !app.isInactiveTool() {
			active = append(active, app)
			continue
		}
		fmt.Fprintf(command.ErrOrStderr(), "note: %s stays finished, because none of its profiles is in COMPOSE_PROFILES; to run it: troupe app start %[1]s\n", cli.Printable(app.ID))
	}
	return active
}
