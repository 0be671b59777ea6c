package app

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/text"
)

// This file warns if a default of `troupe app run` will keep a change from working. Each warning names the flag that helps.

func warnOfDefaults(command *cobra.Command, f apps.Rollouts, id string, change apps.PlannedService) {
	ctx := command.Context()
	var warnings []string
	if b := change.Blocked; b != nil {
		warnings = append(warnings, "the update will wait, because "+b.Reason.Text+". "+cmp.Or(adviceForCPUs(id, b.CPUs), b.Reason.Advice))
	}
	if next := marathonapi.SpecOf(change.After); command.Flags().Changed("domain") && servesAssignedPort(next) {
		agents := preflight.ListAgents(ctx, f.Service)
		// The launch reports errors.
		declared, _ := agents.ImageVolumes(ctx, next.GetContainer().GetDocker().GetImage(), appid.Parent(id), nil)
		if len(declared.Ports) > 0 {
			warnings = append(warnings, fmt.Sprintf("the image exposes port %d, but requests for the domain go to the port in the variable PORT0; "+
				"unless the program listens there, add --port=%[1]d", declared.Ports[0]))
		}
	}
	for _, warning := range warnings {
		fmt.Fprintln(command.ErrOrStderr(), "warning: "+cli.Printable(warning))
	}
}

// adviceForCPUs returns the next step for an update that has no room. cpus is the reservation with which the new instance would fit. If
// it is negative, the instance lacks something else, and the result is empty.
func adviceForCPUs(id string, cpus float64) string {
	const usual = 0.1
	switch cpus = math.Floor(cpus*100+0.05) / 100; {
	case cpus < 0:
		return ""
	case cpus == 0:
		return fmt.Sprintf("Only CPUs are lacking, and none are free. Run `%s`, repeat this command with --cpus=%v, and start the app again",
			text.ShellLine("troupe", "app", "stop", "--force", id), usual)
	}
	return "Only CPUs are lacking. To reserve fewer, repeat this command with --force --cpus=" + strconv.FormatFloat(min(cpus, usual), 'f', -1, 64)
}

// servesAssignedPort reports whether a domain of an app with an image leads to a port that Marathon chooses.
func servesAssignedPort(app *pb.App) bool {
	mappings := app.GetContainer().GetPortMappings()
	return app.GetContainer().GetDocker().GetImage() != "" && len(mappings) > 0 && mappings[0].GetContainerPort() == 0 &&
		slices.ContainsFunc(cli.SplitList(app.Labels[pb.DomainLabel]), func(domain string) bool {
			address, _, _ := strings.Cut(domain, "/")
			return !strings.Contains(address, ":")
		})
}
