package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/troupe-project/troupe/messages/routing"
)

// ErrNoNetwork is the error of CheckNetwork if the cluster has answered that it lacks the network.
var ErrNoNetwork = errors.New("the cluster has no network " + routing.Name)

// CheckNetwork returns nil if the service's cluster provides the network "troupe", and otherwise the reason.
func (s Service) CheckNetwork(ctx context.Context) error {
	leader, err := s.leader(ctx)
	if err == nil && leader == nil {
		err = errors.New("its masters are unknown; set --master")
	}
	network := &routing.Network{}
	if err == nil {
		err = leader.Get(ctx, "/network/state", network)
	}
	if refused, is := errors.AsType[*HTTPError](err); is && refused.Status == http.StatusNotFound {
		return fmt.Errorf("%w: its masters have an earlier version", ErrNoNetwork)
	}
	if err != nil {
		return fmt.Errorf("can't tell whether the cluster has the network %s: %w", routing.Name, err)
	}
	if network.Unavailable != "" {
		return fmt.Errorf("%w: %s", ErrNoNetwork, Printable(network.Unavailable))
	}
	return nil
}

// RequireNetwork is like CheckNetwork for a user who has chosen the network. It fails only if the cluster lacks it for
// certain.
func (s Service) RequireNetwork(ctx context.Context) error {
	if err := s.CheckNetwork(ctx); errors.Is(err, ErrNoNetwork) {
		return err
	}
	return nil
}

// leader returns the leading master, or nil. A master at the default address doesn't count if the user has set the
// address of the service, which may belong to another cluster.
func (s Service) leader(ctx context.Context) (*Endpoint, error) {
	if s.Cluster == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, ToolTimeout)
	defer cancel()
	s.Cluster.mu.Lock()
	defer s.Cluster.mu.Unlock()
	return s.Cluster.detect(ctx, s.Configured().Address == "")
}
