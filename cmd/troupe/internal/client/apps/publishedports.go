package apps

import (
	"context"
	"fmt"
	"io"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
)

// WarnOfUnservedPorts prints a warning if no balancer serves a published port of an app.
func (d Declared) WarnOfUnservedPorts(ctx context.Context, out io.Writer, id string) {
	app, _ := d.App(ctx, id, marathonapi.EmbedDiagnosis) // The change itself has succeeded.
	if unserved := app.Reason(appstate.PortUnserved); unserved != nil {
		fmt.Fprintf(out, "warning: app %s: %s\n", cli.Printable(id), marathonapi.Describe(unserved))
	}
}
