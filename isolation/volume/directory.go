// Package volume maps persistent volumes to their directories on the agent's host. Package checkpoint creates and
// removes these directories, and package container links them into sandboxes. Mounts fills, backs up and restores
// the volumes to which containers refer.
package volume

import (
	"fmt"

	"github.com/troupe-project/troupe/messages/resources"
)

// OfResources returns the persistent volumes in an agent's resources by directory. Volumes of resource providers are
// not included.
func OfResources(workDir string, all resources.Resources) (map[string]*resources.Resource, error) {
	found := map[string]*resources.Resource{}
	for r := range all.All() {
		if !resources.PersistentVolumes(r) || resources.FromProvider(r) {
			continue
		}
		directory, err := resources.VolumeDirectory(workDir, r)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", r, err)
		}
		found[directory] = r
	}
	return found, nil
}
