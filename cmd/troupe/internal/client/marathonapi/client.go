// Package marathonapi is the commands' typed client of Marathon's API. It works with all versions of Marathon, so fields that
// a version lacks are zero.
//
//	client := marathonapi.Define(set)
//	app, err := client.App(ctx, "/shop/web", marathonapi.EmbedRollout)
//
// A method of Client sends a request, and decodes its response into the messages with which Marathon has answered its gateway.
// It doesn't wait for a state, and prints nothing. Package builtin has the transport and the errors.
package marathonapi

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Client calls one Marathon instance.
type Client struct{ builtin.MarathonClient }

// PollInterval is the interval at which a command checks whether a change is complete.
const PollInterval = 100 * time.Millisecond

// MinRunningTime is how long new instances without health checks must run before old instances are stopped.
const MinRunningTime = "10s"

// Of returns the client of a service.
func Of(service cli.Service) Client { return Client{builtin.MarathonClient{Service: service}} }

// Define defines the flags for Marathon's address and credentials.
func Define(set *flags.Set) Client { return Of(builtin.Marathon.Define(set)) }

// Leader returns the leading master of the cluster that the user has configured. Without such a cluster, it returns the master that
// Marathon reports. Requests to that master carry no credentials, because the user hasn't chosen it.
func (c Client) Leader(ctx context.Context) (cli.Endpoint, error) {
	if leader, err := c.Cluster.Leader(ctx); leader != nil {
		return *leader, err
	}
	var info struct {
		Config struct {
			Leader string `json:"mesos_leader_ui_url"`
		} `json:"marathon_config"`
	}
	if err := c.Get(ctx, "/v2/info", &info); err != nil {
		return cli.Endpoint{}, err
	}
	leader, err := url.Parse(info.Config.Leader)
	if err != nil {
		return cli.Endpoint{}, err
	}
	return cli.Access{Scheme: leader.Scheme, Client: http.DefaultClient}.Endpoint(leader.Host)
}

// escaped returns an ID as a path, with a leading slash.
func escaped(id string) string { return (&url.URL{Path: appid.Absolute(id)}).EscapedPath() }
