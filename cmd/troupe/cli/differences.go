package cli

import "github.com/troupe-project/troupe/cmd/troupe/internal/diff"

// Difference is a field with another value in two versions of a definition: its Path, and its values Before and After,
// which are nil if the field is missing. Secrets are replaced by Hidden.
type Difference = diff.Difference

// Hidden replaces the values of secrets.
const Hidden = diff.Hidden

// Differences returns the fields that differ between two definitions.
func Differences(before, after map[string]any) []Difference {
	return diff.Secrets{}.Differences(before, after)
}
