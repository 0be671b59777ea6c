package main

import (
	"fmt"
	"strings"

	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// problemsPage is the reference of the kinds of problems.
const problemsPage = "docs/reference/problems.md"

const problemsIntroduction = `# Kinds of problems

<!-- ` + "`task generate`" + ` makes this page from messages/trouble/kinds/table.go. -->

These are the values of ` + "`kind` in [`troupe trouble -o json`](../operations/troubleshooting.md), and of `alertname`" + ` in [webhooks](../guide/alerts.md#webhooks).
If a kind has a range of [severities](../operations/troubleshooting.md#severities), the effect on users decides. The last column is the time that
the observer of a problem gets after a restart to find it again, before [it counts as resolved](../guide/alerts.md#when-messages-are-sent).
`

func writeProblems() string {
	var page strings.Builder
	page.WriteString(problemsIntroduction)
	for layer, heading := range []string{kinds.Masters: "Masters", kinds.Hosts: "Hosts", kinds.Services: "Services", kinds.Work: "Apps, jobs and volumes"} {
		fmt.Fprintf(&page, "\n## %s\n\n| kind | severity | meaning | minutes |\n|---|---|---|---|\n", heading)
		for _, k := range kinds.All() {
			if k.Layer != kinds.Layer(layer) {
				continue
			}
			severity := k.Least.String()
			if k.Most != k.Least {
				severity += " to " + k.Most.String()
			}
			fmt.Fprintf(&page, "| `%s` | %s | %s | %.0f |\n", k.Name, strings.ToLower(severity), k.Meaning, k.Detection.Minutes())
		}
	}
	return page.String()
}
