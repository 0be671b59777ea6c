package app

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/messages/consequence"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// addVolumes adds the volumes of --volume to an app. One that the app has at the same path is changed instead.
func addVolumes(app map[string]any, values []string) error {
	id := appid.Absolute(fmt.Sprint(app["id"]))
	defaultName := path.Base(id)
	for _, value := range values {
		flag, err := cli.ParseVolumeFlag(value)
		if err != nil {
			return err
		}
		if strings.IndexAny(flag.Name, "/.~") == 0 {
			return fmt.Errorf("flag --volume=%s: expected the name of a volume in the app's group; a path of the host needs hostPath in a file", value)
		}
		container := object(app, "container")
		volumes, _ := container["volumes"].([]any)
		var volume map[string]any
		stateful := false
		for _, other := range volumes {
			other, _ := other.(map[string]any)
			disk, _ := other["persistent"].(map[string]any)
			stateful = stateful || disk != nil && !isAnonymous(id, other)
			if path.Clean(fmt.Sprint(other["containerPath"])) == path.Clean(flag.Path) {
				volume = other
			} else if flag.Name == "" && disk["name"] == defaultName {
				defaultName = "" // Another path must not show the same files by accident.
			}
		}
		if volume == nil {
			volume = map[string]any{"containerPath": flag.Path}
			container["volumes"] = append(volumes, volume)
		}
		disk := object(volume, "persistent")
		former, _ := disk["name"].(string)
		if disk["name"] = cmp.Or(flag.Name, former, defaultName); disk["name"] == "" {
			return fmt.Errorf("flag --volume=%s: a second volume needs a name, as in NAME:%s", value, flag.Path)
		}
		if flag.Size > 0 {
			disk["size"] = flag.Size
		}
		volume["mode"] = map[bool]string{false: "RW", true: "RO"}[flag.ReadOnly]
		if !stateful && !isAnonymous(id, volume) { // An existing app has the defaults of apps without volumes.
			orDefault(app, "unreachableStrategy", "disabled")
			orDefault(app, "upgradeStrategy", map[string]any{"minimumHealthCapacity": 0.5, "maximumOverCapacity": 0})
		}
	}
	return nil
}

// isAnonymous recognizes a volume that Marathon has added for pb.AnonymousVolumesLabel by its name. Such a volume doesn't
// change the strategies of its app.
func isAnonymous(id string, volume map[string]any) bool {
	disk, _ := volume["persistent"].(map[string]any)
	return disk["name"] == namedvolume.AnonymousName(id, fmt.Sprint(volume["containerPath"]))
}

func orDefault(fields map[string]any, name string, value any) {
	if fields[name] == nil {
		fields[name] = value
	}
}

// confirmEffects prints the warnings for the fields of a change, and requires the user's consent to its consequences. These include
// those of a new image, which Marathon doesn't know. It ignores errors, which the change itself reports. images are those that the
// change deploys, as NAME@DIGEST.
func confirmEffects(command *cobra.Command, f apps.Rollouts, fields map[string]any, images ...string) error {
	ctx, id, definition := command.Context(), appid.Absolute(fmt.Sprint(fields["id"])), map[string]any{}
	if existing, err := f.App(ctx, id); err == nil {
		definition = existing.Fields()
	} else if fields["container"] == nil { // The change fails, or creates an app without data.
		return nil
	}
	maps.Copy(definition, fields)
	planned, _, _ := apps.Declared{Rollouts: f, Images: images}.Plan(ctx, []map[string]any{definition}, true)
	var consequences []*consequence.Consequence
	for _, change := range planned {
		if command.Flags().Lookup("cpus") != nil {
			warnOfDefaults(command, f, id, change)
		}
		for _, effect := range slices.Concat(change.Volumes, change.Warnings) {
			if c := effect.Consequence(id); c != nil {
				consequences = append(consequences, c)
			} else if effect.Warning {
				fmt.Fprintln(command.ErrOrStderr(), cli.Printable("warning: app "+id+" "+effect.Text))
			}
		}
	}
	return f.Consent.Require(consequences)
}

// confirmFlags calls confirmEffects for the change that rollOutFlags will make. If the command names a pushed tag, that change includes the
// latest image of the tag.
func confirmFlags(command *cobra.Command, f apps.Rollouts, given appFlags, id string, app map[string]any) error {
	if tags := (apps.Definition{Fields: app}).Tags(); tags != nil && (*given.image != "" || *given.file != "") {
		if image, _ := newPush(command.Context(), f.API, id, tags...); image != "" { // The change reports errors.
			return confirmEffects(command, f, app, image)
		}
	}
	return confirmEffects(command, f, app)
}
