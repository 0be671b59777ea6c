package version

import (
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/messages/local"
)

// CheckMaster returns an error unless the master is known to be Troupe's. feature is a plural noun phrase for the message.
func CheckMaster(versions *local.ClusterVersions, feature string) error {
	if len(versions.GetServers()) == 0 {
		return fmt.Errorf("%s can't be used until a leading master has reported the versions in the cluster; see `troupe masters`", feature)
	}
	if !slices.ContainsFunc(versions.Servers, func(server *local.ServerVersion) bool { return Level(server.Version) > 0 }) {
		return fmt.Errorf("%s can't be used with the masters of Apache Mesos; replace them with Troupe's", feature)
	}
	return nil
}
