package secretstore

import (
	"maps"
	"slices"

	"github.com/distribution/reference"

	"github.com/troupe-project/troupe/messages/secrets"
)

// LoginFor returns the secret with which the apps of a group pull an image: the first one in the innermost group, or an empty name.
// logins contains the registries by the name of their secret.
func LoginFor(logins map[string][]string, image, group string, confined bool) (nearest string) {
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return ""
	}
	host := reference.Domain(named)
	for _, name := range slices.Sorted(maps.Keys(logins)) {
		matches := slices.Contains(logins[name], host) || host == "docker.io" && slices.Contains(logins[name], "index.docker.io")
		isNearer := nearest == "" || len(secrets.Owner(name)) > len(secrets.Owner(nearest))
		if matches && isNearer && secrets.CheckScope(name, group, confined) == nil {
			nearest = name
		}
	}
	return nearest
}
