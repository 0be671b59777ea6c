package main

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// manualPages returns the text of the pages in docs by their file names.
func manualPages(t *testing.T) map[string]string {
	t.Helper()
	paths, err := filepath.Glob("../../docs/*.md")
	if err != nil || len(paths) == 0 {
		t.Fatal("no pages", err)
	}
	pages := map[string]string{}
	for _, path := range paths {
		pages[filepath.Base(path)] = read(t, "docs/"+filepath.Base(path))
	}
	return pages
}

// indexed returns the pages that the index lists in the sections whose headings begin with the given text.
func indexed(t *testing.T, heading string) []string {
	t.Helper()
	var names []string
	for _, section := range strings.Split(read(t, "docs/README.md"), "\n## ")[1:] {
		if strings.HasPrefix(section, heading) {
			for _, found := range regexp.MustCompile(`\]\(([a-z-]+\.md)\)`).FindAllStringSubmatch(section, -1) {
				names = append(names, found[1])
			}
		}
	}
	if len(names) == 0 {
		t.Fatalf("docs/README.md has no section %q with pages", heading)
	}
	return names
}

func TestIndexListsAllPages(t *testing.T) {
	listed := append(indexed(t, ""), "README.md")
	for name := range manualPages(t) {
		if !slices.Contains(listed, name) {
			t.Errorf("docs/README.md doesn't list %s", name)
		}
	}
}

// Starting a mesos-* unit stops the authenticated troupe-* unit, so only pages for Mesos users may name one.
func TestMesosUnitsStayInTheirSection(t *testing.T) {
	unit := regexp.MustCompile(`mesos-(master|slave|agent|dns|init-wrapper|\*)|(systemctl [a-z -]+ |--unit=)(marathon|chronos)\b`)
	allowed, pages := indexed(t, "Coming from Mesos"), manualPages(t)
	pages["../README.md"] = read(t, "README.md")
	for name, text := range pages {
		if found := unit.FindString(text); found != "" && !slices.Contains(allowed, name) {
			t.Errorf("docs/%s names %s: use the troupe-* service, or move the text to a page for Mesos users", name, found)
		}
	}
}

// Words are counted as by `wc -w`.
func TestManualIsShort(t *testing.T) {
	const limit = 50_000
	words := 0
	for name, text := range manualPages(t) {
		if name != "definitions.md" {
			words += len(strings.Fields(text))
		}
	}
	if words > limit {
		t.Errorf("the manual has %d words without definitions.md, over the limit of %d: remove repetitions", words, limit)
	}
}
