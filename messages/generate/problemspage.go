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

Each problem that ` + "[`troupe trouble`](../operations/troubleshooting.md)" + ` reports has a kind. Use it to select problems in a script or in
the receiver of [alerts](../guide/alerts.md). It is the field ` + "`kind` of `troupe trouble -o json`, and the label `alertname`" + ` of a webhook.

Where a kind has a range of severities, the effect on your users decides. After a restart, a daemon needs time to detect a problem again. The
column *minutes* shows how long Troupe waits for this before it resolves the alert.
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
