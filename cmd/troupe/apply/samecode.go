package apply

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/images"
	pushedimages "github.com/troupe-project/troupe/messages/images"
)

// The jobs and workers of an app use its data, so they must not get its new code if its migration fails.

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
func realContext(settings images.Build) string {
	absolute, _ := filepath.Abs(settings.Context)
	if folder, err := filepath.EvalSymlinks(absolute); err == nil && !settings.IsRemote() {
		return folder
	}
	return settings.Context
}

func haveCommon(a, b []string) bool {
	return slices.ContainsFunc(a, func(one string) bool { return slices.Contains(b, one) })
}

// serviceOfJob returns the service whose image or source folder the job gets with this change; nil if there is none.
func serviceOfJob(c change, services []change) *change {
	keys := c.definition.imageKeys()
	if slices.Equal(keys, definition{kind: job, fields: c.before}.imageKeys()) {
		return nil
	}
	for _, service := range services {
		if haveCommon(keys, service.definition.imageKeys()) || haveCommon(c.definition.buildContexts, service.definition.buildContexts) {
			return &service
		}
	}
	return nil
}

// hasRelease reports whether the app has a migration, of its own or as a release step.
func (c change) hasRelease() bool { return c.definition.fields["release"] != nil || len(c.steps) > 0 }

// getsNewCode reports whether an existing service gets another image that was built or pushed. Unrelated apps can share other images.
func (c change) getsNewCode() bool {
	isPushed := func(slot imageSlot) bool {
		name, _ := slot.fields[slot.key].(string)
		return pushedimages.IsPushed(name)
	}
	isImage := func(d cli.Difference) bool {
		return strings.HasSuffix(d.Path, ".image") || strings.HasSuffix(d.Path, ".image.id")
	}
	return c.rebuilt || c.Action == modify && slices.ContainsFunc(c.definition.imageSlots(), isPushed) &&
		(len(c.newImages) > 0 || slices.ContainsFunc(c.Fields, isImage))
}

// serviceOfWorkers returns the service with a release whose new code a deployment without a release gets; nil if there is
// none. In a Compose file, only depends_on orders services.
func serviceOfWorkers(connected, services []change) *change {
	if slices.ContainsFunc(connected, change.hasRelease) {
		return nil
	}
	for _, c := range connected {
		if c.definition.fromCompose || !c.getsNewCode() {
			continue
		}
		keys := c.definition.imageKeys()
		for _, image := range c.newImages { // It may name the tag of the service's build.
			keys = append(keys, image[strings.Index(image, "@")+1:])
		}
		for _, service := range services {
			if service.hasRelease() && haveCommon(keys, service.definition.imageKeys()) {
				return &service
			}
		}
	}
	return nil
}

// heldBack returns the error for changes that were not made because a service with the same code has failed or was refused.
func heldBack(failed *change, changes ...change) error {
	return fmt.Errorf("%w, because %s, which has the same code, was not deployed", notDone(changes...), failed.title())
}
