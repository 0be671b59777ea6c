package document

import (
	"maps"
	"slices"

	"github.com/troupe-project/troupe/messages/secrets"
)

// TaskSecrets returns the names of the secrets that the tasks of an app or pod get, given its JSON form. It omits the logins that only
// pulls use, because each pull gets their current value.
func TaskSecrets(definition map[string]any) (names []string) {
	pulled, given := map[string]bool{}, map[string]bool{}
	var visit func(name string, value any)
	visit = func(name string, value any) {
		switch value := value.(type) {
		case []any:
			for _, item := range value {
				visit("", item)
			}
		case map[string]any:
			if key, refers := value["secret"].(string); refers && name == "pullConfig" {
				pulled[key] = true
			} else if refers {
				given[key] = true
			}
			for name, member := range value {
				visit(name, member)
			}
		}
	}
	visit("", definition)
	declared, _ := definition["secrets"].(map[string]any)
	for _, key := range slices.Sorted(maps.Keys(declared)) {
		fields, _ := declared[key].(map[string]any)
		if source, _ := fields["source"].(string); source != "" && (given[key] || !pulled[key]) {
			names = append(names, secrets.Name(source))
		}
	}
	return names
}
