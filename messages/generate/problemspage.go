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

Each problem that ` + "[`troupe trouble`](../operations/troubleshooting.md)" + ` reports has a kind, by which scripts and the receivers of
[alerts](../guide/alerts.md) can select it. The tables show each kind's highest severity. It is lower while your users aren't affected.
[The API](api.md#problems-and-reasons) describes the JSON.
`

func writeProblems() string {
	var page strings.Builder
	page.WriteString(problemsIntroduction)
	for layer, heading := range []string{kinds.Masters: "Masters", kinds.Hosts: "Hosts", kinds.Services: "Services", kinds.Work: "Apps, jobs and volumes"} {
		fmt.Fprintf(&page, "\n## %s\n\n| kind | severity | meaning |\n|---|---|---|\n", heading)
		for _, k := range kinds.All() {
			if k.Layer == kinds.Layer(layer) {
				fmt.Fprintf(&page, "| `%s` | %s | %s |\n", k.Name, strings.ToLower(k.Most.String()), k.Meaning)
			}
		}
	}
	return page.String()
}
