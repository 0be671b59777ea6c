package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
)

const (
	resultsPage = "benchmarks/README.md"
	readmePage  = "README.md"
	summaryHead = "| measured | Troupe | lead over Swarm |\n|---|---|---|\n"
)

// headlines are the figures in the README. Each repeats the row of resultsPage with this name.
var headlines = []struct{ label, row string }{
	{"a new service from an unpacked image, until it answers", "submit until the service answers"},
	{"a rolling update of 20 instances", "rolling update of 20, 5 at a time"},
	{"200 short tasks", "200 short tasks"},
	{"memory of idle daemons", "PSS without instances"},
}

// writeSummary updates the figures in the README.
func writeSummary() error {
	readme, err := summarize(".")
	if err != nil {
		return err
	}
	return os.WriteFile(readmePage, []byte(readme), 0o644)
}

// summarize returns the README of a repository with the figures of its resultsPage.
func summarize(repository string) (string, error) {
	results, err := os.ReadFile(repository + "/" + resultsPage)
	if err != nil {
		return "", err
	}
	readme, err := os.ReadFile(repository + "/" + readmePage)
	if err != nil {
		return "", err
	}
	before, rest, found := strings.Cut(string(readme), summaryHead)
	if !found {
		return "", fmt.Errorf("%s has no table that begins with %q", readmePage, summaryHead)
	}
	_, after, _ := strings.Cut(rest, "\n\n")
	table := summaryHead
	for _, headline := range headlines {
		pattern := `(?m)^\| ` + regexp.QuoteMeta(headline.row) + ` \| ([^|]+), (\S+) lead over ` + swarmName + ` \|`
		row := regexp.MustCompile(pattern).FindSubmatch(results)
		if row == nil {
			return "", fmt.Errorf("%s has no row %q with a lead over %s", resultsPage, headline.row, swarmName)
		}
		table += fmt.Sprintf("| %s | %s | %s |\n", headline.label, row[1], row[2])
	}
	return before + table + "\n" + after, nil
}
