package main

import (
	"os"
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

// A test runs every command on the tutorial and the task pages. TestCommandsInTheDocs types the indented ones. Those in
// fenced blocks need several hosts, and must be part of a test in cmd/package.
func TestCommandsOfTasksAreTested(t *testing.T) {
	paths, err := filepath.Glob("../package/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	var tests string
	for _, path := range paths {
		tests += read(t, "cmd/package/"+filepath.Base(path))
	}
	_, longPages, _ := strings.Cut(read(t, "cmd/e2e/guidesdocs_test.go"), "var longPages")
	longPages, _, _ = strings.Cut(longPages, "\n")
	block := regexp.MustCompile("(?ms)^```(?:text|sh)?\n(.*?)^```|^```\\w+\n.*?^```")
	// The tests use their own addresses and the lines that `troupe invite` prints, and restart their machines themselves.
	command := regexp.MustCompile(`(?m)^(?:\w*\$ )?(?:sudo |(.*\btroupe ))(.*?)(?:[0-9.:,]*:5050|)$`)
	for _, name := range slices.Concat(indexed(t, "Tutorial"), indexed(t, "Tasks")) {
		if strings.Contains(longPages, `"`+strings.TrimSuffix(name, ".md")+`"`) {
			t.Errorf("the commands of docs/%s are only typed with PAGES=all", name)
		}
		for _, fenced := range block.FindAllStringSubmatch(read(t, "docs/"+name), -1) {
			for _, found := range command.FindAllStringSubmatch(fenced[1], -1) {
				line := found[1] + found[2]
				if strings.HasSuffix(line, "--token=…") || line == "systemctl reboot" {
					continue
				}
				if !strings.Contains(tests, line) {
					t.Errorf("no test runs this command of docs/%s; indent it, or use it in cmd/package: %s", name, line)
				}
			}
		}
	}
}

// Links between pages lead to files and headings that exist.
func TestLinksInDocs(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^)#:\s]*)(?:#([^)\s]*))?\)`)
	paths := []string{"README.md", "CONTRIBUTING.md", "benchmarks/README.md"}
	for name := range manualPages(t) {
		paths = append(paths, "docs/"+name)
	}
	for _, path := range paths {
		for _, found := range link.FindAllStringSubmatch(read(t, path), -1) {
			target := path
			if found[1] != "" {
				target = filepath.Join(filepath.Dir(path), found[1])
			}
			if _, err := os.Stat("../../" + target); err != nil {
				t.Errorf("%s links to %s, which doesn't exist", path, target)
			} else if found[2] != "" && !slices.Contains(anchors(read(t, target)), found[2]) {
				t.Errorf("%s links to %s, which has no heading #%s", path, target, found[2])
			}
		}
	}
}

// anchors returns the names that GitHub gives to the headings of a page.
func anchors(page string) []string {
	var names []string
	punctuation := regexp.MustCompile(`[^\w -]`)
	for _, heading := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(page, -1) {
		names = append(names, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(heading[1]), ""), " ", "-"))
	}
	return names
}
