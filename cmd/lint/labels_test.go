package main

import (
	"cmp"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/resources"
)

// Each label of apps is declared once, and has a row in the table from which the check for typing errors and the
// reference are made.
func TestLabelsAreInTheTable(t *testing.T) {
	const table = "messages/marathon/labels.go"
	readByAgents := map[string]string{ // Agents don't import the table.
		resources.RulesLabel:    "messages/resources/enforcement.go",
		local.CheckRetriesLabel: "messages/local/tasks.go", local.CheckStartIntervalLabel: "messages/local/tasks.go",
	}
	ofApps := map[string]bool{}
	for _, label := range marathon.AppLabels() {
		ofApps[label.Name] = true
	}
	ofTasksAndFrameworks := map[string]bool{"TROUPE_AWAIT_FILTERS": true, "TROUPE_GANG": true, "TROUPE_KEEP_UPLOAD": true, "TROUPE_PREEMPTIBLE": true}
	// The name follows the word label: in a declaration, an index, a map or a sentence.
	asLabel := regexp.MustCompile(`(?i:label)\w*(?:\(\))?\W{1,6}(TROUPE_[A-Z_]+)`)
	quoted := regexp.MustCompile(`"(TROUPE_[A-Z_]+)"`)

	texts := manualPages(t)
	for path, text := range goFiles(t) {
		if strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "benchmarks/") {
			continue
		}
		texts[path] = text
		for _, match := range quoted.FindAllStringSubmatch(text, -1) {
			if home := cmp.Or(readByAgents[match[1]], table); ofApps[match[1]] && path != home {
				t.Errorf("%s spells out the label %s: use its constant in %s", path, match[1], home)
			}
		}
	}
	for path, text := range texts {
		for _, match := range asLabel.FindAllStringSubmatch(text, -1) {
			if !ofApps[match[1]] && !ofTasksAndFrameworks[match[1]] {
				t.Errorf("%s has the label %s: add a row for it to %s", path, match[1], table)
			}
		}
	}
}
