package main

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// manualPages returns the text of the pages in the folders of docs by their paths, such as docs/guide/start.md.
func manualPages(t *testing.T) map[string]string {
	t.Helper()
	paths, err := fs.Glob(os.DirFS("../.."), "docs/*/*.md")
	if err != nil || len(paths) == 0 {
		t.Fatal("no pages", err)
	}
	pages := map[string]string{}
	for _, path := range paths {
		pages[path] = read(t, path)
	}
	return pages
}

// The index lists all pages. Their names are unique, because other tests find them by name.
func TestIndexListsAllPages(t *testing.T) {
	index, byName := read(t, "docs/README.md"), map[string]string{}
	for path := range manualPages(t) {
		if !strings.Contains(index, "]("+strings.TrimPrefix(path, "docs/")+")") {
			t.Errorf("docs/README.md doesn't list %s", path)
		}
		if other, exists := byName[filepath.Base(path)]; exists {
			t.Errorf("%s and %s have the same name", path, other)
		}
		byName[filepath.Base(path)] = path
	}
}

// budgets has the maximum number of words in each part of the manual, as wc counts them.
var budgets = map[string]int{
	"benchmarks/":      5_000,
	"docs/README.md":   400,
	"docs/frameworks/": 11_300,
	"docs/guide/":      9_800,
	"docs/mesos/":      9_000,
	"docs/operations/": 11_500,
	"docs/reference/":  33_000,
}

// The manual would otherwise grow with every feature.
func TestManualIsWithinItsBudgets(t *testing.T) {
	pages := manualPages(t)
	for _, path := range []string{"docs/README.md", "benchmarks/README.md"} {
		pages[path] = read(t, path)
	}
	for part, budget := range budgets {
		words := 0
		for path, text := range pages {
			if strings.HasPrefix(path, part) {
				words += len(strings.Fields(text))
			}
		}
		if words == 0 || words > budget {
			t.Errorf("%s has %d words, and a budget of %d; leave out what --help, a message or another page says", part, words, budget)
		}
	}
}

// A person with a problem starts at one page, which must lead to all others with procedures.
func TestTroubleshootingLinksAllProcedures(t *testing.T) {
	const entry = "docs/operations/troubleshooting.md"
	pages := manualPages(t)
	for path := range pages {
		if name, isProcedure := strings.CutPrefix(path, "docs/operations/"); isProcedure && path != entry && !strings.Contains(pages[entry], "]("+name) {
			t.Errorf("%s has no symptom or goal that leads to %s", entry, name)
		}
	}
}

// Starting a mesos-* unit stops the authenticated troupe-* unit, so only pages for Mesos users may name one.
func TestMesosUnitsStayInTheirSection(t *testing.T) {
	unit := regexp.MustCompile(`mesos-(master|slave|agent|dns|init-wrapper|\*)|(systemctl [a-z -]+ |--unit=)(marathon|chronos)\b`)
	pages := manualPages(t)
	pages["README.md"] = read(t, "README.md")
	for path, text := range pages {
		if found := unit.FindString(text); found != "" && !strings.HasPrefix(path, "docs/mesos/") {
			t.Errorf("%s names %s: use the troupe-* service, or move the text to docs/mesos", path, found)
		}
	}
}

// The pattern troupe-* includes troupe-tasks, whose restart kills all containers of a host.
func TestRestartsNameTheirServices(t *testing.T) {
	restart := regexp.MustCompile(`(?i)restart\s+(\w+\s+)*\W?troupe-(\*|tasks)`)
	for path, text := range manualPages(t) {
		if found := restart.FindString(text); found != "" {
			t.Errorf("%s says %q: name the services", path, found)
		}
	}
}

// A test runs every command of the guide and the procedures. TestCommandsInTheDocs types the indented ones. Those in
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
	for path, text := range manualPages(t) {
		if !strings.HasPrefix(path, "docs/guide/") && !strings.HasPrefix(path, "docs/operations/") {
			continue
		}
		if strings.Contains(longPages, `"`+strings.TrimSuffix(filepath.Base(path), ".md")+`"`) {
			t.Errorf("the commands of %s are only typed with PAGES=all", path)
		}
		for _, fenced := range block.FindAllStringSubmatch(text, -1) {
			for _, found := range command.FindAllStringSubmatch(fenced[1], -1) {
				line := found[1] + found[2]
				if strings.HasSuffix(line, "--token=…") || line == "systemctl reboot" {
					continue
				}
				if !strings.Contains(tests, line) {
					t.Errorf("no test runs this command of %s; indent it, or use it in cmd/package: %s", path, line)
				}
			}
		}
	}
}

// Links between pages lead to files and headings that exist.
func TestLinksInDocs(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^)#:\s]*)(?:#([^)\s]*))?\)`)
	paths := slices.AppendSeq([]string{"README.md", "CONTRIBUTING.md", "benchmarks/README.md", "docs/README.md"}, maps.Keys(manualPages(t)))
	for _, path := range paths {
		for _, found := range link.FindAllStringSubmatch(read(t, path), -1) {
			target := path
			if found[1] != "" {
				target = filepath.Join(filepath.Dir(path), found[1])
			}
			checkLink(t, path, target, found[2])
		}
	}
}

// The pages that messages, help, comments and the web UI name exist, and have the named headings.
func TestLinksInSources(t *testing.T) {
	link := regexp.MustCompile(`\b(docs/[a-z/-]+\.md)(?:#([\w-]+))?`)
	// These are pages of Mesos, which comments name as their source.
	ofMesos := regexp.MustCompile(`docs/(\w+-http-api|attributes-resources|task-state-reasons|roles)\.md`)
	sources := []string{".go", ".proto", ".js", ".html", ".yaml", ".yml", ".service", ".py"}
	links := 0
	err := fs.WalkDir(os.DirFS("../.."), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !slices.Contains(sources, filepath.Ext(path)) {
			return err
		}
		if strings.HasSuffix(path, "_test.go") || strings.Contains(path, "/released/") { // Some name pages of earlier releases.
			return nil
		}
		for _, found := range link.FindAllStringSubmatch(read(t, path), -1) {
			if links++; !ofMesos.MatchString(found[1]) {
				checkLink(t, path, found[1], found[2])
			}
		}
		return nil
	})
	if err != nil || links < 20 {
		t.Errorf("found only %d links: %v", links, err)
	}
}

func checkLink(t *testing.T, source, target, heading string) {
	t.Helper()
	if _, err := os.Stat("../../" + target); err != nil {
		t.Errorf("%s links to %s, which doesn't exist", source, target)
	} else if heading != "" && !slices.Contains(anchors(read(t, target)), heading) {
		t.Errorf("%s links to %s, which has no heading #%s", source, target, heading)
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
