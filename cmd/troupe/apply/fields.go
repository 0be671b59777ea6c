package apply

import (
	"maps"
	"slices"
)

// object is an object in the JSON form of a definition.
type object = map[string]any

// field returns a value in nested objects, or nil.
func field(value any, names ...string) any {
	for _, name := range names {
		outer, _ := value.(object)
		value = outer[name]
	}
	return value
}

func listAt(value any, names ...string) []any {
	list, _ := field(value, names...).([]any)
	return list
}

func sortedKeys[M ~map[string]V, V any](of M) []string { return slices.Sorted(maps.Keys(of)) }
