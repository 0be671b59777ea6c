package batch

import (
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/version"
)

// CheckUpgrade returns an error that names the servers to upgrade before a job can have version.BatchFields.
func CheckUpgrade(versions *local.ClusterVersions) error { return version.BatchFields.Check(versions) }
