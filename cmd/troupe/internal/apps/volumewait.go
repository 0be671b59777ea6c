package apps

import (
	"context"
	"io"
	"time"

	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
)

// Volume is one generation of a named volume.
type Volume = marathonapi.Volume

// VolumesOf returns all generations of the named volumes of a Marathon instance.
func VolumesOf(ctx context.Context, marathon cli.Service) ([]Volume, error) {
	return marathonapi.Of(marathon).Volumes(ctx)
}

// AwaitUsers waits until the apps of restored volumes run. former and users are the volumes and the apps before the restore.
func AwaitUsers(ctx context.Context, client marathonapi.Client, timeout time.Duration, out, warnings io.Writer, former []Volume, users []restoreplan.App, restored []Volume) error {
	f := clientOf(client.Service).awaiting()
	f.timeout = &timeout
	return f.awaitUsers(ctx, out, warnings, beforeRestore{former, users}, restored)
}

func (p marathonAddress) leader(ctx context.Context) (cli.Endpoint, error) { return p.Leader(ctx) }
