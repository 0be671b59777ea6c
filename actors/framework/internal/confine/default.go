package confine

import (
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/version"
)

// IsDefault reports whether a new service of Compose is confined although its author is an admin of /. That requires a cluster in which it
// then runs wherever it would run otherwise. onNetwork means that the service uses the network "troupe", which only suitable agents usually
// have; it decides until the master has reported its agents.
func IsDefault(versions *local.ClusterVersions, onNetwork bool) bool {
	return version.GivenPorts.Check(versions) == nil && !versions.LimitedConfinement && (versions.UsualAgents > 0 || onNetwork)
}
