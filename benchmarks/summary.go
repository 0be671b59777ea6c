package main

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"
)

const (
	resultsPage = "benchmarks/README.md"
	readmePage  = "README.md"
	summaryHead = "| measured | result | peer | method |\n|---|---|---|---|\n"
)

// headlines are the figures in the README. Each repeats the row of resultsPage with this name.
var headlines = []struct{ label, row string }{
	{"a new service from an image that is already unpacked, until it answers", "submit until the service answers"},
	{"allocation over 10,000 agents and 500 frameworks", "all offered: 10000 agents, 500 frameworks"},
	{"offers received and decoded by clients", "offers received, HTTP with protobuf"},
	{"tasks from offer to acknowledged final status, synced to disk", "tasks from offer to acknowledged `TASK_FINISHED`, updates synced to disk"},
	{"failover from a killed leader to the next offer, 1,000 agents", "built-in quorum: `kill -9` of the leader until the next leader's first offer"},
	{"memory of an idle master", "idle master, RSS"},
	{"memory of an idle agent", "idle agent, RSS"},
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
		cells := strings.SplitN(row, " | ", 4)
		method, _, _ := strings.Cut(cells[1], "; CPU time")
		table += fmt.Sprintf("| %s | %s | %s | %s |\n", headline.label, cells[0], cmp.Or(cells[2], lead(row)), method)
	}
	return before + table + "\n" + after, nil
}

var leadRow = regexp.MustCompile(`^.*\n(?:\| lead over ` + formerName + `.*\n)?\| lead over (\w+) \| (\S+) \|`)

// lead returns the lead over a peer that follows the first of these rows, or nothing.
func lead(rows string) string {
	if found := leadRow.FindStringSubmatch(rows); found != nil {
		return found[2] + " as fast as " + found[1]
	}
	return ""
}
