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
	summaryHead = "| measured | Troupe | peer |\n|---|---|---|\n"
)

// headlines are the figures in the README. Each repeats the row of resultsPage with this name.
var headlines = []struct{ label, row string }{
	{"a new service from an unpacked image, until it answers", "submit until the service answers"},
	{"a rolling update of 20 instances", "rolling update of 20, 5 at a time"},
	{"200 short tasks", "200 short tasks from an image"},
	{"memory of idle daemons", "memory of all daemons without instances, PSS"},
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
		_, row, found := strings.Cut(string(results), "\n| "+headline.row+" | ")
		if !found {
			return "", fmt.Errorf("%s has no row %q", resultsPage, headline.row)
		}
		result, _, _ := strings.Cut(row, " | ")
		peer := leadRow.FindStringSubmatch(row)
		if peer == nil {
			return "", fmt.Errorf("%s has no peer after the row %q", resultsPage, headline.row)
		}
		table += fmt.Sprintf("| %s | %s | %s: %s |\n", headline.label, result, peer[1], peer[2])
	}
	return before + table + "\n" + after, nil
}

// leadRow matches the name and the result of the peer that follows a row.
var leadRow = regexp.MustCompile(`^.*\n(?:\| lead over ` + formerName + `.*\n)?\| lead over (\w+) \| \S+ \| ([^;|]*[^;| ])`)
