package registrar

import (
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

// Entries of the network "troupe". They exist only after its first use.
const (
	keyNetwork        = "network"       // routing.Allocation without hosts
	prefixNetworkHost = "network-host/" // <agent id>: routing.Host
)

func allocateNetwork(o *overlay, change *routing.Allocation) bool {
	if change.Range != "" || change.Publisher != "" {
		stored := &routing.Allocation{}
		o.getMessage(keyNetwork, stored)
		if change.Range != "" {
			stored.Range = change.Range
		}
		if change.Publisher != "" {
			stored.Publisher = change.Publisher
		}
		o.putMessage(keyNetwork, stored)
	}
	for _, id := range change.RemovedHosts {
		remove(o, prefixNetworkHost+id)
	}
	for _, host := range change.Hosts {
		o.putMessage(prefixNetworkHost+host.AgentId, host)
	}
	return true
}

// networkOf returns the registry's allocation, which it adds if necessary.
func networkOf(registry *local.Registry) *routing.Allocation {
	if registry.Network == nil {
		registry.Network = &routing.Allocation{}
	}
	return registry.Network
}
