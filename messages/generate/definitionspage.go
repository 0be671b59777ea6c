package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// definitionsPage is the reference of the fields in the schema, without those of pods and the deprecated ones.
const definitionsPage = "docs/reference/definitions.md"

const definitionsIntroduction = `# Fields of apps, jobs and groups

<!-- ` + "`task generate`" + ` makes this page from the comments in messages/marathon and messages/chronos. -->

These fields go into [files](apply.md), requests to the [API](api.md), and the [x-troupe](compose.md#the-key-x-troupe) of a Compose service.
` + "`[]` marks a list. `troupe explain app.cmd` shows the type and the details of a field, and `troupe explain pod` the fields of pods.\n"

var roots = []string{"app", "job", "group"}

// writeDefinitions returns the page, with one table for each kind of definition.
func writeDefinitions(definitions object) string {
	var page strings.Builder
	page.WriteString(definitionsIntroduction)
	for _, name := range roots {
		fmt.Fprintf(&page, "\n## %s\n\n%s\n\n| field | meaning |\n|---|---|\n", name, definitions[name].(object)["description"])
		writeFields(&page, definitions, name, "")
	}
	return page.String()
}

// writeFields writes the first sentence about each field of a definition, followed by the rows for the fields below it.
func writeFields(page *strings.Builder, definitions object, name, prefix string) {
	definition, _ := definitions[name].(object)
	properties, _ := definition["properties"].(object)
	for _, field := range slices.Sorted(maps.Keys(properties)) {
		property := properties[field].(object)
		about, _ := property["description"].(string)
		if about == "" || strings.HasPrefix(about, "Deprecated") {
			continue
		}
		if first, _, hasMore := strings.Cut(about, ". "); hasMore {
			about = first + "."
		}
		if standard := property["default"]; standard != nil && standard != false {
			about += " Default: `" + inline(standard) + "`"
		}
		suffix, refers := shapeOf(property)
		fmt.Fprintf(page, "| `%s` | %s |\n", prefix+field+suffix, strings.ReplaceAll(about, "|", `\|`))
		if refers != "pod" && !slices.Contains(roots, refers) {
			writeFields(page, definitions, refers, prefix+field+suffix+".")
		}
	}
}

// shapeOf returns what follows the name of a list or a map in a path, and the definition to which the field refers.
func shapeOf(property object) (suffix, refers string) {
	if items, isList := property["items"].(object); isList {
		suffix, refers = shapeOf(items)
		return "[]" + suffix, refers
	}
	if members, isMap := property["additionalProperties"].(object); isMap {
		suffix, refers = shapeOf(members)
		return ".NAME" + suffix, refers
	}
	reference, _ := property["$ref"].(string)
	if all, is := property["allOf"].([]object); is {
		reference, _ = all[0]["$ref"].(string)
	}
	return "", strings.TrimPrefix(reference, "#/definitions/")
}
