package portfeed

import (
	"context"
	"net/http"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/rest"
)

// maxResponse limits responses that grow with the cluster.
const maxResponse = 1 << 30

// Former asks a master of Apache Mesos, which sends no port table.
type Former struct {
	HTTP *http.Client
	// Leader returns the URL of the leading master.
	Leader func(context.Context) (string, error)
	// Authorize adds the agent's credential to a request.
	Authorize func(*http.Request)
}

func (f *Former) daemons(ctx context.Context) ([]string, error) {
	leader, err := f.Leader(ctx)
	if err != nil {
		return nil, err
	}
	var response struct {
		Agents []struct{ PID string } `json:"slaves"`
	}
	credentials := &http.Request{Header: http.Header{}}
	f.Authorize(credentials)
	master := rest.Client{HTTP: f.HTTP, URL: leader, Header: credentials.Header, Limit: maxResponse}
	if _, err := master.Call(ctx, http.MethodGet, "/slaves", nil, &response); err != nil {
		return nil, err
	}
	_, own, _ := strings.Cut(strings.TrimSuffix(leader, "/"), "://")
	addresses := []string{own}
	for _, agent := range response.Agents {
		addresses = append(addresses, actors.AddressOf(agent.PID))
	}
	return addresses, nil
}
