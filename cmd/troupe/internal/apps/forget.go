package apps

import (
	"context"

	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
)

// ForgetBalancers ends the problems of the load balancers on a host.
func ForgetBalancers(ctx context.Context, m Marathons, host string) error {
	return marathonapi.Of(m.service).ForgetBalancers(ctx, host)
}
