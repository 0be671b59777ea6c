package compose

import (
	"cmp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/messages/pattern"
)

// middlewares contains the middlewares of Traefik that a project defines, by name. Each has its settings, such as
// redirectscheme.scheme, with their values.
type middlewares map[string]map[string]string

// middlewares reads the labels of all services, because any service can define a middleware.
func (p *Project) middlewares() middlewares {
	all := middlewares{}
	for _, name := range sortedKeys(p.model.Services) {
		service := p.model.Services[name]
		for _, labels := range []types.Labels{service.Labels, cmp.Or(service.Deploy, &types.DeployConfig{}).Labels} {
			for label, value := range labels {
				if found := middlewareSetting().FindStringSubmatch(strings.ToLower(label)); found != nil {
					if all[found[1]] == nil {
						all[found[1]] = map[string]string{}
					}
					all[found[1]][found[2]] = value
				}
			}
		}
	}
	return all
}

// harmlessSettings are the beginnings of the settings that refuse no client, and hide no part of a service.
var harmlessSettings = []string{"redirectscheme", "headers.ssl", "headers.sts", "headers.forcestsheader", "compress", "stripprefix"}

// schemeRegex matches the regex and the replacement of a redirectregex that changes only the scheme. Others can hide a path.
var schemeRegex = pattern.Of(`^\^?http://\(\.[*+]\)\$? https://\$(1|\{1\})$`)

// protective returns the items of a list of middlewares that may restrict access, as a list; empty if there are none.
func (m middlewares) protective(list string) string {
	items := slices.DeleteFunc(strings.Split(list, ","), func(item string) bool { return m.isHarmless(middlewaresIn(item)[0], map[string]bool{}) })
	return strings.TrimSpace(strings.Join(items, ","))
}

// isHarmless reports whether the project defines a middleware that restricts no access. A chain is harmless if all its links are. visited
// contains the names that were already checked, because chains can form a cycle.
func (m middlewares) isHarmless(name string, visited map[string]bool) bool {
	if name == "" || visited[name] {
		return true
	}
	visited[name] = true
	settings := m[name]
	for setting, value := range settings {
		harmless := slices.ContainsFunc(harmlessSettings, func(prefix string) bool { return strings.HasPrefix(setting, prefix) })
		switch kind, _, _ := strings.Cut(setting, "."); kind {
		case "chain":
			harmless = !slices.ContainsFunc(middlewaresIn(value), func(link string) bool { return !m.isHarmless(link, visited) })
		case "redirectregex":
			harmless = schemeRegex().MatchString(settings["redirectregex.regex"] + " " + settings["redirectregex.replacement"])
		}
		if !harmless {
			return false
		}
	}
	return settings != nil
}

// strippedPrefixes returns the prefixes that middlewares remove, by their names.
func (m middlewares) strippedPrefixes() map[string][]string {
	stripped := map[string][]string{}
	for name, settings := range m {
		if list := settings["stripprefix.prefixes"]; list != "" {
			stripped[name] = strings.Split(strings.ReplaceAll(list, " ", ""), ",")
		}
	}
	return stripped
}

// middlewaresIn returns the names in a router's list, without their providers.
func middlewaresIn(list string) (names []string) {
	for item := range strings.SplitSeq(strings.ToLower(list), ",") {
		names = append(names, strings.TrimSuffix(strings.TrimSuffix(strings.TrimSpace(item), "@docker"), "@swarm"))
	}
	return names
}
