package main

import (
	"fmt"
	"strings"

	"github.com/troupe-project/troupe/messages/marathon"
)

// labelsPage is the reference of the labels of apps.
const labelsPage = "docs/reference/labels.md"

const labelsIntroduction = `# Labels of apps

<!-- ` + "`task generate`" + ` makes this page from messages/marathon/labels.go. -->

These labels have an effect in Troupe. The guides to [domains](../guide/domains.md), [routing](routing.md) and [Compose](compose.md) show how to use them.

| label | meaning | set by |
|---|---|---|
`

func writeLabels() string {
	var page strings.Builder
	page.WriteString(labelsIntroduction)
	for _, label := range marathon.AppLabels() {
		fmt.Fprintf(&page, "| `%s` | %s | %s |\n", label.Name, label.Meaning, label.Writer)
	}
	return page.String()
}
