package framework

import (
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/version"
)

// RequireLevel returns an error that names the masters and services to upgrade before a feature can be used. The level is the number
// after the + in their versions. The feature is a plural noun phrase.
func RequireLevel(versions *local.ClusterVersions, level int, feature string) error {
	return version.Feature{Level: level, Name: feature}.Check(versions)
}
