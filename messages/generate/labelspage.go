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

A label is a name with a value in the field ` + "`labels`" + ` of an [app](definitions.md#app). The following labels change how Troupe treats
the app. ` + "`troupe apply`" + ` sets some of them when it translates a [Compose file](compose.md).
[HAProxy's labels](../mesos/balancer.md#labels) have their own table.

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
