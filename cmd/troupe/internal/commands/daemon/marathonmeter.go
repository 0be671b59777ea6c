package daemon

import (
	"context"
	"sync/atomic"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/probe"
	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// meter returns the adapter that measures the load of apps. It reads from the master with Marathon's own credential.
func (f *marathonFlags) meter() probe.Meter {
	var known atomic.Pointer[cli.Endpoint] // It finds the next leader by itself.
	return probe.Meter{Master: func(ctx context.Context, path string, into any) error {
		if known.Load() == nil {
			leader, err := f.master.Leader(ctx, f.way)
			if err != nil {
				return err
			}
			if secret := f.options.HTTP.Secret; secret != "" {
				leader.Client = cli.WithCredential(leader.Client, &access.Credential{Principal: f.options.Info.GetPrincipal(), Secret: secret})
			}
			known.Store(&leader)
		}
		return known.Load().Get(ctx, path, into)
	}}
}
