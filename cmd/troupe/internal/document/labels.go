package document

import (
	"fmt"
	"maps"
	"slices"

	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/text"
)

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
