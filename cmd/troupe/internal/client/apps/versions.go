package apps

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/diff"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Versions contains all definitions of an app, newest first.
type Versions struct {
	Versions    []string
	Definitions []map[string]any
	// Failed contains the versions whose deployment was not completed.
	Failed []string
	// DeletedAt is when an earlier app with this ID was deleted; empty if there is none.
	DeletedAt string
	// Authors contains the principals by version, as far as they are known.
	Authors map[string]string
	// Images contains NAME@DIGEST by version, as far as they are known.
	Images map[string][]string

	History operation.History `json:"-"`
}

// VersionFormat is the layout of Marathon's versions. Times in UTC sort as text.
const VersionFormat = "2006-01-02T15:04:05.000Z"

// ReadVersions returns the stored versions of an app.
func ReadVersions(ctx context.Context, client marathonapi.Client, id string) (Versions, error) {
	var found Versions
	if err := client.Get(ctx, builtin.AppPath(id, "/versions?embed=definitions"), &found); err != nil {
		return found, err
	}
	for _, version := range found.Versions[len(found.Definitions):] { // Other Marathon implementations list only the names.
		definition, err := client.AppVersion(ctx, id, version)
		if err != nil {
			return found, err
		}
		found.Definitions = append(found.Definitions, definition)
	}
	found.History = operation.History{Failed: found.Failed, DeletedAt: found.DeletedAt, Images: found.Images}
	for i, definition := range found.Definitions {
		typed := &pb.App{}
		text, _ := json.Marshal(definition) // It was decoded from JSON.
		if err := builtin.Decode(text, typed); err != nil {
			return found, fmt.Errorf("unexpected version of %s: %w", id, err)
		}
		typed.Version, found.History.Versions = &found.Versions[i], append(found.History.Versions, typed)
		delete(definition, "version")
		delete(definition, "versionInfo")
		if typed.IsComputed() {
			delete(definition, "instances")
		}
	}
	return found, nil
}

// ChangesTo names the fields in which a version differs from the current one, as the end of a sentence.
func (v Versions) ChangesTo(version string, keepsSize bool) string {
	var paths []string
	for _, difference := range diff.Differences(v.Definitions[0], v.Definitions[slices.Index(v.Versions, version)]) {
		if !keepsSize || difference.Path != "instances" {
			paths = append(paths, difference.Path)
		}
	}
	if v.History.HasOtherImages(slices.Index(v.Versions, version), 0) && !slices.Contains(paths, "container.docker.image") {
		paths = append(paths, "the digest of its image")
	}
	if paths == nil {
		return ""
	}
	return ", which changes " + strings.Join(paths, ", ")
}

// IsStopped reports whether the definition of an app has 0 instances, and runs nothing until it is scaled.
func IsStopped(definition map[string]any) bool {
	return fmt.Sprint(definition["instances"]) == "0" && marathonapi.SpecOf(definition).IsStopped()
}

// ShownVersion is a version of an app with its changes.
type ShownVersion struct {
	Version string            `json:"version"`
	Result  string            `json:"result"`
	Changes []diff.Difference `json:"changes"`
	Author  string            `json:"author,omitempty"`
	Images  []string          `json:"images,omitempty"`
	// Stopped means that the version has no instances. It is not a Result, because programs know only three of those.
	Stopped bool `json:"stopped,omitempty"`
}

// Described returns all versions with their results; deploying means that the newest has none yet.
func (v Versions) Described(deploying bool) []ShownVersion {
	all := make([]ShownVersion, len(v.Versions))
	for i, version := range v.Versions {
		all[i] = ShownVersion{Version: version, Result: "worked", Author: v.Authors[version], Images: v.Images[version],
			Changes: []diff.Difference{}}
		switch {
		case slices.Contains(v.Failed, version):
			all[i].Result = "failed"
		case i == 0 && deploying:
			all[i].Result = "deploying"
		case v.History.IsStopped(i):
			all[i].Stopped = true
		}
		if i+1 < len(v.Definitions) {
			all[i].Changes = append(all[i].Changes, diff.Differences(v.Definitions[i+1], v.Definitions[i])...)
		}
	}
	return all
}
