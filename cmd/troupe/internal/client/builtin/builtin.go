// Package builtin is the commands' client for the APIs of the built-in frameworks, and for long requests to agents.
package builtin

import (
	"net/http"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
)

var (
	// Marathon is the service for apps.
	Marathon = cli.Service{Flag: "marathon", Default: "127.0.0.1:8080", Sign: "/v2/info"}
	// Chronos is the service for jobs.
	Chronos = cli.Service{Flag: "chronos", Sign: "/v1/scheduler/leader"}
)

// Agent returns a client without timeouts, for sessions and transfers.
func Agent(agent cli.Endpoint, header http.Header) rest.Client {
	return rest.Client{HTTP: agent.Client, URL: agent.Scheme + "://" + agent.Address, Header: header}
}
