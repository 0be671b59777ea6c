package app

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// reportState prints the state of an app after a change.
func reportState(command *cobra.Command, p apps.Marathon, id string) error {
	if *p.Quiet {
		return nil
	}
	app, err := p.App(command.Context(), id, marathonapi.EmbedRollout, marathonapi.EmbedDiagnosis)
	state := app.StatusAndCount()
	if app.Rollout.AwaitsPromotion() {
		state = apps.DescribeCanaries(app)
	}
	if cli.IsNotFound(err) {
		state, err = "deleted", nil
	}
	if err == nil {
		_, err = fmt.Fprintf(command.OutOrStdout(), "%s: %s\n", cli.Printable(appid.Absolute(id)), state)
	}
	return err
}
