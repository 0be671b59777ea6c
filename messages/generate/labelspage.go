package main

import (
	"fmt"
	"strings"

	"github.com/troupe-project/troupe/messages/marathon"
)

// labelsPage is the reference of the labels of apps that users set.
const labelsPage = "docs/reference/labels.md"

const labelsIntroduction = `# Labels of apps

<!-- ` + "`task generate`" + ` makes this page from messages/marathon/labels.go. -->

These ` + "`labels`" + ` change how Troupe treats an app. ` + "`troupe apply`" + ` sets further ones for a [Compose file](compose.md).
[HAProxy's labels](../mesos/balancer.md#labels) have their own table.

| label | meaning |
|---|---|
`

func writeLabels() string {
	var page strings.Builder
	page.WriteString(labelsIntroduction)
	for _, label := range marathon.AppLabels() {
		if strings.HasPrefix(label.Writer, "you") {
			fmt.Fprintf(&page, "| `%s` | %s |\n", label.Name, label.Meaning)
		}
	}
	return page.String()
}
