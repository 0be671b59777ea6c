package apply

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
)

// The jobs of an app use its data, so they must not get its new code if its migration fails.

// imageKeys identifies the images of a definition, by digest if possible: one build is pushed to several repositories.
func (d definition) imageKeys() (keys []string) {
	for _, slot := range d.imageSlots() {
		if name, _ := slot.fields[slot.key].(string); name != "" {
			keys = append(keys, name[strings.Index(name, "@")+1:])
		}
	}
	return keys
}

// realContext returns the same text for all paths of a build's folder.
func realContext(settings imageapi.Build) string {
	absolute, _ := filepath.Abs(settings.Context)
	if folder, err := filepath.EvalSymlinks(absolute); err == nil && !settings.IsRemote() {
		return folder
	}
	return settings.Context
}

func haveCommon(a, b []string) bool {
	return slices.ContainsFunc(a, func(one string) bool { return slices.Contains(b, one) })
}

// servicesOfJob returns the IDs of the services whose image or source folder the job gets with this change.
func servicesOfJob(c change, services []change) (ids []string) {
	keys := c.definition.imageKeys()
	if slices.Equal(keys, definition{kind: job, fields: c.before}.imageKeys()) {
		return nil
	}
	for _, service := range services {
		ofService := service.definition.imageKeys()
		for _, image := range service.images { // The job of a Compose project names the digest of the service's tag.
			ofService = append(ofService, image[strings.Index(image, "@")+1:])
		}
		if haveCommon(keys, ofService) || haveCommon(c.definition.buildContexts, service.definition.buildContexts) {
			ids = append(ids, service.ID)
		}
	}
	return ids
}

// heldBack returns the error for changes that were not made because a service with the same code has failed or was refused.
func heldBack(failed change, changes ...change) error {
	return fmt.Errorf("%w, because %s, which has the same code, was not deployed", notDone(changes...), failed.title())
}
