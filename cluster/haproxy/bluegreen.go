package haproxy

import (
	"io"

	"github.com/troupe-project/troupe/cluster/bluegreen"
)

// The types that the balancer shares with the command for blue-green deployments.
type (
	App        = bluegreen.App
	Swap       = bluegreen.Swap
	Action     = bluegreen.Action
	Statistics = bluegreen.Statistics

	task        = bluegreen.Task
	healthCheck = bluegreen.HealthCheck
)

// The labels and paths of blue-green deployments.
const (
	DeploymentGroup  = bluegreen.DeploymentGroup
	DeploymentTarget = bluegreen.DeploymentTarget
	DeploymentStart  = bluegreen.DeploymentStart
	DeploymentNew    = bluegreen.DeploymentNew
	DeploymentColour = bluegreen.DeploymentColour
	DeploymentPort   = bluegreen.DeploymentPort
	DeploymentID     = bluegreen.DeploymentID
	StatisticsPath   = bluegreen.StatisticsPath
	PIDsPath         = bluegreen.PIDsPath
)

// ReadStatistics parses the response from StatisticsPath.
func ReadStatistics(address string, from io.Reader) (Statistics, error) {
	return bluegreen.ReadStatistics(address, from)
}
