package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
)

// commonInputs decide which modules and programs are used, and what a package contains.
var commonInputs = []string{"go.mod", "go.sum", ".ci/setup", "LICENSE"}

// inputs returns the files that the result of a command depends on. If the command names no package, these are all files.
func (m *module) inputs(command []string) ([]string, error) {
	files, err := gitFiles("ls-files", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	selected := regexp.MustCompile("")
	if i := slices.Index(command[:len(command)-1], "-run"); i >= 0 {
		tests, _, _ := strings.Cut(command[i+1], "/")
		if selected, err = regexp.Compile(tests); err != nil {
			return nil, err
		}
	}
	var filters []func(file string) bool
	for _, word := range command {
		switch folder := m.folder(word); {
		case !strings.HasPrefix(word, "./") || m.packages[folder] == nil:
		case slices.Contains(command, "test"):
			filters = append(filters, m.inputsOfTests(folder, selected))
		default:
			imported := m.dependencies(folder, nil)
			filters = append(filters, func(file string) bool { return m.isSource(file) && imported[m.owner(file)] })
		}
	}
	isInput := func(file string) bool {
		if _, err := os.Stat(file); err != nil { // Git lists a deleted file until the deletion is staged.
			return false
		}
		matches := func(filter func(string) bool) bool { return filter(file) }
		return len(filters) == 0 || slices.Contains(commonInputs, file) || slices.ContainsFunc(filters, matches)
	}
	slices.Sort(files)
	return slices.DeleteFunc(files, func(file string) bool { return !isInput(file) }), nil
}

func (m *module) inputsOfTests(folder string, selected *regexp.Regexp) func(file string) bool {
	mentioned := m.mentions(folder, selected)
	imported := m.dependencies(folder, nil)
	return func(file string) bool {
		switch owner := m.owner(file); {
		case mentioned.includes(file):
			return true
		case m.isSource(file): // Tests that build a command also build others, whose names are in scripts and pages.
			return imported[owner] || len(mentioned.commands) > 0
		case owner != folder:
			return false
		}
		isOwnTest := slices.Contains(m.packages[folder].testFiles(), strings.TrimPrefix(file, folder+"/"))
		return !isOwnTest || mentioned.declaring[file]
	}
}
