package dockerrun

import "strings"

// unsetVariable lists the variables of the image that a container doesn't get, separated by commas. Stored definitions contain it.
const unsetVariable = "TROUPE_UNSET_VARIABLES"

// Unset returns the names of the image's variables that an environment removes. It can't remove its own ones.
func Unset(environment []string) (names []string) {
	values := map[string]string{}
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		values[name] = value
	}
	for name := range strings.SplitSeq(values[unsetVariable], ",") {
		if _, isSet := values[name]; !isSet && name != "" && !strings.Contains(name, "=") {
			names = append(names, name)
		}
	}
	return names
}
