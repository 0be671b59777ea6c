package document

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/text"
)

// This file reads definitions after their conversion to JSON values. A definition may be invalid, so a value of an unexpected type counts
// as missing.

// Field returns a value in nested objects, or nil.
func Field(value any, names ...string) any {
	for _, name := range names {
		outer, _ := value.(map[string]any)
		value = outer[name]
	}
	return value
}

// ListAt returns a list in nested objects, or nil.
func ListAt(value any, names ...string) []any {
	list, _ := Field(value, names...).([]any)
	return list
}

// WrittenVolumes returns the named volumes to which an app can write, and whether it shares each of them.
func WrittenVolumes(id string, fields map[string]any) map[string]bool {
	volumes := map[string]bool{}
	for _, volume := range ListAt(fields, "container", "volumes") {
		name, isNamed := Field(volume, "persistent", "name").(string)
		if mode, _ := Field(volume, "mode").(string); isNamed && !strings.EqualFold(mode, "RO") {
			for _, name := range appid.Volumes(id, name, membersOf(fields)) {
				volumes[name] = Field(volume, "persistent", "shared") == true
			}
		}
	}
	return volumes
}

// membersOf returns 0 for an app without members.
func membersOf(fields map[string]any) (members int32) {
	fmt.Sscan(fmt.Sprint(fields["members"]), &members)
	return members
}

// MountPath returns the first path at which an app has a named volume.
func MountPath(id string, fields map[string]any, name string) string {
	for _, volume := range ListAt(fields, "container", "volumes") {
		if relative, isNamed := Field(volume, "persistent", "name").(string); isNamed && slices.Contains(appid.Volumes(id, relative, membersOf(fields)), name) {
			return path.Clean(fmt.Sprint(Field(volume, "containerPath")))
		}
	}
	return ""
}

// MistypedLabels returns a warning for each label whose name resembles one of Troupe. place returns the file and line of a label.
func MistypedLabels(labels map[string]any, place func(name string) string) (warnings []string) {
	var known []string
	for _, label := range marathon.AppLabels() {
		known = append(known, label.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		if meant := text.Nearest(name, known); meant != "" && meant != name {
			warnings = append(warnings, fmt.Sprintf("%s: the label %s has no effect in Troupe; did you mean %s?", place(name), name, meant))
		}
	}
	return warnings
}

// Instances returns the number of instances in the definition of an app or a pod; -1 if it has none.
func Instances(definition map[string]any) (n int) {
	value := cmp.Or(definition["instances"], definition["members"])
	if scaling, isPod := definition["scaling"].(map[string]any); isPod {
		value = scaling["instances"]
	}
	if _, err := fmt.Sscan(fmt.Sprint(value), &n); err != nil {
		return -1
	}
	return n
}

// ImageWithTag returns the first of the images, which have the form NAME@DIGEST, whose name is tag; empty if there is none.
func ImageWithTag(images []string, tag string) string {
	if at := slices.IndexFunc(images, func(image string) bool { return strings.HasPrefix(image, tag+"@") }); at >= 0 {
		return images[at]
	}
	return ""
}
