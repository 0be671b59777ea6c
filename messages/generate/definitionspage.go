package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// definitionsPage is the reference of all fields in the schema.
const definitionsPage = "docs/reference/definitions.md"

const definitionsIntroduction = `# Fields of apps, pods and jobs

<!-- ` + "`task generate`" + ` makes this page from the comments in messages/marathon and messages/chronos. -->

A definition describes an [app](#app), a [pod](#pod), a [job](#job) or a [group](#group). You can write it as a YAML or JSON file for
` + "[`troupe apply`](apply.md)" + `, or send it to the API of Marathon or Chronos. A [Compose file](compose.md) is converted to these fields.

To look up a field in the terminal, run ` + "`troupe explain app.cmd`. For completion in an editor, `troupe schema`" + ` prints a JSON Schema.
`

// writeDefinitions returns the page: the definitions that people write, each followed by those of its fields.
func writeDefinitions(definitions object) string {
	var page strings.Builder
	page.WriteString(definitionsIntroduction)
	seen := map[string]bool{}
	var write func(name string)
	write = func(name string) {
		definition, _ := definitions[name].(object)
		if seen[name] || definition == nil || definition["properties"] == nil {
			return
		}
		seen[name] = true
		fmt.Fprintf(&page, "\n## %s\n\n", name)
		if about, _ := definition["description"].(string); about != "" {
			page.WriteString(about + "\n\n")
		}
		page.WriteString("| field | type | default | meaning |\n|---|---|---|---|\n")
		properties := definition["properties"].(object)
		names := slices.Sorted(maps.Keys(properties))
		var below []string
		for _, field := range names {
			property := properties[field].(object)
			kind, refers := kindOf(property)
			if refers != "" {
				below = append(below, refers)
			}
			about, _ := property["description"].(string)
			for _, example := range list(property["examples"]) {
				about += " Example: `" + inline(example) + "`"
			}
			standard := ""
			if property["default"] != nil {
				standard = "`" + inline(property["default"]) + "`"
			}
			fmt.Fprintf(&page, "| `%s` | %s | %s | %s |\n", field, kind, standard, strings.ReplaceAll(about, "|", `\|`))
		}
		for _, name := range below {
			write(name)
		}
	}
	for _, name := range []string{"app", "pod", "job", "group"} {
		write(name)
	}
	return page.String()
}

// kindOf returns the type of a field as Markdown, and the definition to which it refers.
func kindOf(property object) (kind, refers string) {
	if items, isList := property["items"].(object); isList {
		kind, refers = kindOf(items)
		return "list of " + kind, refers
	}
	if members, isMap := property["additionalProperties"].(object); isMap {
		kind, refers = kindOf(members)
		return "map to " + kind, refers
	}
	reference, _ := property["$ref"].(string)
	if all, is := property["allOf"].([]object); is {
		reference, _ = all[0]["$ref"].(string)
	}
	if refers = strings.TrimPrefix(reference, "#/definitions/"); refers != "" {
		return "[" + refers + "](#" + strings.ToLower(refers) + ")", refers
	}
	if several, is := property["type"].([]string); is {
		return strings.Replace(several[0], "string", "text", 1), ""
	}
	return strings.Replace(fmt.Sprint(property["type"]), "string", "text", 1), ""
}

func list(value any) []any {
	all, _ := value.([]any)
	return all
}
