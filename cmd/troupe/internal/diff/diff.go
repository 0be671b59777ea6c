// Package diff compares two versions of a definition for output that can end up in logs, so it hides secrets.
package diff

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
)

// Difference is a field with another value in two versions of a definition. Secrets are replaced by ***.
type Difference struct {
	Path   string `json:"path"`
	Before any    `json:"before"` // nil: the field is missing
	After  any    `json:"after"`
	// Diff contains the changed lines of a configuration file, as the hunks of a unified diff.
	Diff string `json:"diff,omitempty"`
}

func (d Difference) String() string {
	text := fmt.Sprintf("%s: %s → %s", d.Path, shownValue(d.Before), shownValue(d.After))
	if d.Before == Hidden && d.After == Hidden {
		text += " (changed)"
	}
	return text
}

// Differences returns the fields that differ between two definitions.
func (s Secrets) Differences(before, after map[string]any) []Difference {
	s = s.with(before, after)
	before, filesBefore := withoutFiles(before)
	after, filesAfter := withoutFiles(after)
	var all []Difference
	var compare func(path string, before, after any)
	compare = func(path string, before, after any) {
		if reflect.DeepEqual(before, after) {
			return
		}
		was, wasObject := before.(map[string]any)
		is, isObject := after.(map[string]any)
		if wasObject && (isObject || after == nil) || isObject && before == nil {
			names := map[string]any{}
			maps.Copy(names, was)
			maps.Copy(names, is)
			for _, name := range slices.Sorted(maps.Keys(names)) {
				compare(path+"."+name, was[name], is[name])
			}
			return
		}
		before, after = s.maskChange(path, before, after)
		all = append(all, Difference{Path: path[1:], Before: before, After: after})
	}
	compare("", before, after)
	return append(all, s.fileDifferences(filesBefore, filesAfter)...)
}

// longestValue is the maximum number of characters that are shown of a value.
const longestValue = 60

func shownValue(v any) string {
	text, plain := v.(string)
	switch {
	case v == nil:
		return "none"
	case !plain:
		encoded, _ := json.Marshal(v) // It was decoded from JSON.
		text = string(encoded)
	}
	if letters := []rune(text); len(letters) > longestValue {
		return string(letters[:longestValue]) + "…"
	}
	return text
}
