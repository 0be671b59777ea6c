// Package diff compares two versions of a definition for pages and for output that can end up in logs, so it hides secrets. Servers and
// commands use it. A command can hide more, because it knows the variables that it has inserted; see Secrets.
package diff

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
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
	before, after := excerpts([]rune(valueText(d.Before)), []rune(valueText(d.After)))
	text := fmt.Sprintf("%s: %s → %s", d.Path, before, after)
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

const (
	// longestValue is the maximum number of characters that are shown of a value.
	longestValue = 60
	// leadingContext is the number of equal characters that are shown before the first difference of long values.
	leadingContext = 24
)

func valueText(v any) string {
	text, plain := v.(string)
	switch {
	case v == nil:
		return "none"
	case !plain:
		var encoded strings.Builder
		encoder := json.NewEncoder(&encoded)
		encoder.SetEscapeHTML(false)
		encoder.Encode(v) // It was decoded from JSON.
		text = strings.TrimSuffix(encoded.String(), "\n")
	}
	return text
}

// excerpts shortens long values to the part in which they begin to differ.
func excerpts(before, after []rune) (string, string) {
	equal := 0
	for equal < min(len(before), len(after)) && before[equal] == after[equal] {
		equal++
	}
	start := 0
	if max(len(before), len(after)) > longestValue && equal > longestValue/2 && !slices.Equal(before, after) {
		start = equal - leadingContext
	}
	excerpt := func(value []rune) string {
		text := string(value[start:min(len(value), start+longestValue)])
		if start > 0 {
			text = "…" + text
		}
		if start+longestValue < len(value) {
			text += "…"
		}
		return text
	}
	return excerpt(before), excerpt(after)
}

// Differences returns the fields that differ between two definitions.
func Differences(before, after map[string]any) []Difference {
	return Secrets{}.Differences(before, after)
}
