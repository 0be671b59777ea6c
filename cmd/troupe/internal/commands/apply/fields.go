package apply

import (
	"maps"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/document"
)

// object is an object in the JSON form of a definition.
type object = map[string]any

func field(value any, names ...string) any    { return document.Field(value, names...) }
func listAt(value any, names ...string) []any { return document.ListAt(value, names...) }

func sortedKeys[M ~map[string]V, V any](of M) []string { return slices.Sorted(maps.Keys(of)) }

func without(all, others []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(one string) bool { return slices.Contains(others, one) })
}

func distinct(all []string) []string { return slices.Compact(slices.Sorted(slices.Values(all))) }
