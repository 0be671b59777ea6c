package apply

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/diff"
	"github.com/troupe-project/troupe/messages/pattern"
)

// Definitions can contain ${var.NAME} and ${var.NAME:-default}. No shell accepts these, so commands that use variables
// of the shell keep their meaning. $${var.NAME} stands for the text itself.
var reference = pattern.Of(`\$?\$\{var\.([\w.-]+)(?::-([^}]*))?\}`)

// variablePrefix is the prefix of environment variables with values.
const variablePrefix = "TROUPE_VAR_"

// variable is a value that definitions can refer to.
type variable struct {
	value    string
	place    string // where it was set, if it must be used; variables of the environment need not
	used     bool
	inserted int // bytes in all definitions
}

type variables map[string]*variable

// readVariables reads the values in the environment, in files and in flags. The last one counts.
func readVariables(environ, files, flags []string) (variables, error) {
	all := variables{}
	for _, entry := range environ {
		if name, isVariable := strings.CutPrefix(entry, variablePrefix); isVariable {
			name, value, _ := strings.Cut(name, "=")
			all[name] = &variable{value: value}
		}
	}
	for _, file := range files {
		content, err := cli.ReadInput(file, os.Stdin)
		if err != nil {
			return nil, err
		}
		documents, err := document.Parse(file, content)
		if err != nil {
			return nil, err
		}
		for _, doc := range documents {
			if doc.Node.Kind != yaml.MappingNode {
				return nil, doc.Errorf(doc.Node, "expected NAME: VALUE lines")
			}
			for name, value := range document.Pairs(doc.Node) {
				if value = document.Resolved(value); value.Kind != yaml.ScalarNode {
					return nil, doc.Errorf(value, "variable %s: expected a text, a number, true or false", name.Value)
				}
				all[name.Value] = &variable{value: value.Value, place: doc.Place(name)}
			}
		}
	}
	for _, flag := range flags {
		name, value, found := strings.Cut(flag, "=")
		if !found || name == "" {
			return nil, cli.UsageError{Err: fmt.Errorf("flag --var: expected NAME=VALUE, got %q", flag)}
		}
		all[name] = &variable{value: value, place: "flag --var"}
	}
	return all, nil
}

// expand replaces references in a text. whole reports whether the text was a single reference, whose value can be a
// number. Inserted secrets are added to secrets.
func (v variables) expand(given string, secrets *diff.Secrets) (expanded string, whole bool, err error) {
	if !strings.Contains(given, "${var.") {
		return given, false, nil
	}
	inserted := map[string]string{}
	expanded = reference().ReplaceAllStringFunc(given, func(found string) string {
		if strings.HasPrefix(found, "$$") {
			return found[1:]
		}
		parts := reference().FindStringSubmatch(found)
		name, hasDefault := parts[1], strings.Contains(found, ":-")
		whole = found == given
		if one := v[name]; one != nil {
			if one.inserted += len(one.value); one.inserted > document.LargestExpansion {
				err = fmt.Errorf("variable %s expands to more than %d MB", name, document.LargestExpansion>>20)
				return ""
			}
			one.used, inserted[name] = true, one.value
			return one.value
		}
		if !hasDefault && err == nil {
			err = fmt.Errorf("variable %s has no value; set --var=%[1]s=VALUE or %s%[1]s", name, variablePrefix)
			if similar := cli.DidYouMean(name, slices.Sorted(maps.Keys(v))); similar != "" {
				err = fmt.Errorf("%w%s", err, similar)
			}
		}
		inserted[name] = parts[2]
		return parts[2]
	})
	for name, value := range inserted {
		secrets.Add(name, value, expanded)
	}
	return expanded, whole, err
}

// unused returns an error for variables that were set but that no definition uses, which are mostly misspelled.
func (v variables) unused() error {
	for _, name := range slices.Sorted(maps.Keys(v)) {
		if one := v[name]; one.place != "" && !one.used {
			return fmt.Errorf("%s: no definition uses the variable %s", one.place, name)
		}
	}
	return nil
}
