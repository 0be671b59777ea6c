package preflight

import (
	"context"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
)

// Confines reports whether it is certain that the user's apps in a group are confined.
func Confines(ctx context.Context, service cli.Service, group string) bool {
	leader, _ := leaderOf(ctx, service)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var own struct{ Levels map[string]rights.Level }
	return leader != nil && leader.Get(ctx, "/rights?grants=true", &own) == nil && rights.Levels(own.Levels).Confines(group)
}

// OfferedPorts returns the ports in the resources of the agents; nil if they are unknown.
func OfferedPorts(ctx context.Context, service cli.Service) (ports resources.Ranges) {
	leader, _ := leaderOf(ctx, service)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var listed struct {
		Slaves []struct{ Resources struct{ Ports string } }
	}
	if leader == nil || leader.Get(ctx, "/slaves", &listed) != nil {
		return nil
	}
	for _, agent := range listed.Slaves {
		if offered, err := resources.Parse("ports:"+agent.Resources.Ports, "*"); err == nil { // An agent can have none.
			ports = ports.Add(offered.Ports())
		}
	}
	return ports
}
