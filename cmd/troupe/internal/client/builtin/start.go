package builtin

import (
	"context"
	"time"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// startTime is the time in which a service that was started a moment ago registers with the master.
const startTime = 5 * time.Second

// AfterStart repeats a request for a few seconds while its service isn't registered. It is for commands that need the service
// only for some inputs. The other commands wait when they search for it.
func AfterStart[T any](ctx context.Context, request func(context.Context) (T, error)) (T, error) {
	for began := time.Now(); ; {
		answer, err := request(ctx)
		isAbsent := cli.IsNotFound(err) && rest.Refusal(err) == nil
		if !isAbsent || time.Since(began) > startTime || !sleep.For(ctx, startTime/25) {
			return answer, err
		}
	}
}
