// Package builtin describes how commands reach the APIs of the built-in frameworks.
package builtin

import "github.com/troupe-project/troupe/cmd/troupe/cli"

var (
	// Marathon is the service for apps.
	Marathon = cli.Service{Flag: "marathon", Default: "127.0.0.1:8080", Sign: "/v2/info"}
	// Chronos is the service for jobs.
	Chronos = cli.Service{Flag: "chronos", Sign: "/v1/scheduler/leader"}
)
