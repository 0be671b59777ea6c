package preflight

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/routing"
)

// ErrNoNetwork is the error of CheckNetwork if the cluster has answered that it lacks the network.
var ErrNoNetwork = errors.New("the cluster has no network " + routing.Name)

// routerTimeout limits the wait for the first router of a cluster. After that, the app waits for it, and `troupe why` gives the reason.
const routerTimeout = time.Minute

// networkOf returns the state of the network. It waits while the first router is starting.
func networkOf(ctx context.Context, leader *cli.Endpoint) (*routing.Network, error) {
	waiting, cancel := context.WithTimeout(ctx, routerTimeout)
	defer cancel()
	for {
		network := &routing.Network{}
		if err := leader.Get(ctx, "/network/state", network); err != nil || !network.Starting || !sleep.For(waiting, 200*time.Millisecond) {
			return network, err
		}
	}
}

// CheckNetwork returns nil if the service's cluster provides the network "troupe", and otherwise the reason.
func CheckNetwork(ctx context.Context, service cli.Service) error {
	leader, err := leaderOf(ctx, service)
	if err == nil && leader == nil {
		err = errors.New("its masters are unknown; set --master")
	}
	var network *routing.Network
	if err == nil {
		network, err = networkOf(ctx, leader)
	}
	if refused, is := errors.AsType[*cli.HTTPError](err); is && refused.Status == http.StatusNotFound {
		return fmt.Errorf("%w: its masters aren't Troupe's", ErrNoNetwork)
	}
	if err != nil {
		return fmt.Errorf("can't tell whether the cluster has the network %s: %w", routing.Name, err)
	}
	if network.Unavailable != "" {
		return fmt.Errorf("%w: %s", ErrNoNetwork, cli.Printable(network.Unavailable))
	}
	return nil
}

// RequireNetwork is like CheckNetwork for a user who has chosen the network. It fails only if the cluster lacks it for
// certain.
func RequireNetwork(ctx context.Context, service cli.Service) error {
	if err := CheckNetwork(ctx, service); errors.Is(err, ErrNoNetwork) {
		return err
	}
	return nil
}
