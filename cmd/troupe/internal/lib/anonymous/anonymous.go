// Package anonymous gives an app the volumes that Docker creates without a name, such as those that an image declares with VOLUME:
//
//	lost := anonymous.Add(app, anonymous.Unmounted(app, declared))
//
// It lists their folders in a label of the definition. Marathon gives the app volumes for them while it has one instance.
package anonymous

import (
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/pattern"
)

// Paths returns the folders of an app that get anonymous volumes.
func Paths(app map[string]any) []string {
	label, _ := document.Field(app, "labels", marathon.AnonymousVolumesLabel).(string)
	return strings.FieldsFunc(label, func(r rune) bool { return r == ':' })
}

// Unmounted returns those of an image's paths that are in no volume or tmpfs of an app.
func Unmounted(app map[string]any, paths []string) (found []string) {
	var targets []string
	for _, volume := range document.ListAt(app, "container", "volumes") {
		target, _ := document.Field(volume, "containerPath").(string)
		targets = append(targets, target)
	}
	for _, parameter := range document.ListAt(app, "container", "docker", "parameters") {
		value, _ := document.Field(parameter, "value").(string)
		switch key, parts := document.Field(parameter, "key"), strings.Split(value, ":"); {
		case key == "tmpfs":
			targets = append(targets, parts[0])
		case key == "volume" && len(parts) > 1:
			targets = append(targets, parts[1])
		}
	}
	for _, at := range paths {
		at = path.Join("/", at)
		if at != "/" && !slices.ContainsFunc(targets, func(target string) bool { return strings.HasPrefix(at+"/", path.Clean(target)+"/") }) {
			found = append(found, at)
		}
	}
	return found
}

// Add adds folders to the Paths of an app. It returns those that the label can't list, because they contain a colon.
func Add(app map[string]any, paths []string) (lost []string) {
	all := Paths(app)
	for _, at := range paths {
		if strings.Contains(at, ":") {
			lost = append(lost, at)
		} else {
			all = append(all, at)
		}
	}
	if len(all) == 0 {
		return lost
	}
	if app["labels"] == nil {
		app["labels"] = map[string]any{}
	}
	if labels, isObject := app["labels"].(map[string]any); isObject {
		slices.Sort(all)
		labels[marathon.AnonymousVolumesLabel] = strings.Join(slices.Compact(all), ":")
	}
	return lost
}

// Lacks reports whether a volume, given by its absolute name, may be an anonymous one of an app whose definition lacks it.
func Lacks(id string, app map[string]any, volume string) bool {
	isItsFolder := func(at string) bool { return namedvolume.AnonymousName(id, at) == path.Base(volume) }
	return mayBeAnonymous(volume, id) && !slices.ContainsFunc(Paths(app), isItsFolder)
}

var checksumSuffix = pattern.Of(`-[0-9a-f]{8}$`)

// mayBeAnonymous reports whether an absolute name has the form of an app's anonymous volume for some folder.
func mayBeAnonymous(name, app string) bool {
	// The names of all folders begin like that of /x, whose last letter is missing only if the name was shortened.
	prefix := strings.TrimSuffix(checksumSuffix().ReplaceAllString(namedvolume.AnonymousName(app, "/x"), ""), "x")
	return path.Dir(name) == path.Dir(app) && strings.HasPrefix(path.Base(name), prefix) && checksumSuffix().MatchString(name)
}
