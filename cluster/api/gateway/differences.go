package gateway

import (
	"encoding/json"
	"maps"
	"reflect"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/diff"
)

// Differences returns the fields that differ between two definitions, apart from their versions. It masks secrets, so clients can show it.
func Differences(before, after Object) []diff.Difference {
	if reflect.DeepEqual(withoutVersion(before), withoutVersion(after)) { // Usually few apps of a plan change.
		return []diff.Difference{}
	}
	return append([]diff.Difference{}, diff.Differences(decoded(before), decoded(after))...)
}

// Masked returns a definition without its version, in which secrets are masked as they are in differences.
func Masked(definition Object) map[string]any { return diff.Mask(decoded(definition)) }

func decoded(definition Object) (fields map[string]any) {
	json.Unmarshal(web.PlainJSON(withoutVersion(definition)), &fields) // valid, because it was just encoded
	return fields
}

func withoutVersion(definition Object) Object {
	definition = maps.Clone(definition)
	delete(definition, "version")
	delete(definition, "versionInfo")
	return definition
}
