package flags

import (
	"errors"
	"os"
	"strings"

	"github.com/troupe-project/troupe/messages/text"
)

const (
	kindText = "text"
	kindJSON = "json"
)

// TextVar defines a flag for a string. Flags named master or zk accept master addresses, and flags whose names end in
// _file accept paths.
func (s *Set) TextVar(p *string, name, usage string) {
	switch {
	case strings.HasSuffix(name, "_file"):
		s.PathVar(p, name, usage)
	case name == "master" || name == "zk":
		s.addressVar(p, name, usage)
	default:
		define(s, p, name, usage, textForm(nil))
	}
}

// Text is like TextVar with a new variable.
func (s *Set) Text(name, value, usage string) *string {
	s.TextVar(&value, name, usage)
	return &value
}

// TextFunc defines a flag whose value is passed to `take`. Into creates such a function from a parser.
func (s *Set) TextFunc(name, value, usage string, take func(text string) error) {
	s.TextFuncP(name, "", value, usage, take)
}

// TextFuncP is like TextFunc for a flag with a short form.
func (s *Set) TextFuncP(name, letter, value, usage string, take func(text string) error) {
	defineP(s, &value, name, letter, usage, textForm(take))
}

// Into returns a function for TextFunc and JSONFunc that parses a value into p.
func Into[T any](p *T, parse func(text string) (T, error)) func(text string) error {
	return func(text string) error {
		value, err := parse(text)
		if err == nil {
			*p = value
		}
		return err
	}
}

func textForm(take func(string) error) form[string] {
	return form[string]{kind: kindText, parse: func(text string) (string, error) {
		if take == nil {
			return text, nil
		}
		return text, take(text)
	}, format: asIs, mayBeEmpty: true}
}

func asIs(text string) string { return text }

func (s *Set) addressVar(p *string, name, usage string) {
	parse := addressParser(name)
	define(s, p, name, usage, form[string]{kind: kindText, parse: func(text string) (string, error) {
		address, err := parse(s.cutLogin(text))
		if err != nil && !s.gathers {
			// pflag would show the value including the password. This replacement is not a valid address either, so it
			// will be rejected later.
			return "(" + err.Error() + ")", nil
		}
		return address, err
	}, format: asIs})
}

// PathVar defines a flag for the path of a file, which the caller must read.
func (s *Set) PathVar(p *string, name, usage string) {
	*p = text.Trim(*p)
	if _, err := parsePath(*p); err != nil { // from the environment, and must not be shown
		*p = "(" + err.Error() + ")"
	}
	define(s, p, name, usage, form[string]{kind: kindText, parse: parsePath, format: asIs, isPath: true})
}

// Path is like PathVar with a new variable.
func (s *Set) Path(name, value, usage string) *string {
	s.PathVar(&value, name, usage)
	return &value
}

func parsePath(path string) (string, error) {
	if strings.Contains(path, "\n") {
		return "", errors.New("expected the path of a file, not its content")
	}
	return path, nil
}

// JSONFunc defines a flag for a JSON text that is passed to `take`.
func (s *Set) JSONFunc(name, usage string, take func(text string) error) {
	s.jsonVar(new(string), name, usage, take)
}

// JSONFileVar defines a flag for a JSON text or the path of a JSON file, which the caller must read, possibly again
// after changes.
func (s *Set) JSONFileVar(p *string, name, usage string) {
	define(s, p, name, usage, form[string]{kind: kindJSON, isPath: true, format: asIs, parse: func(text string) (string, error) {
		if IsPath(text) {
			return text, nil
		}
		return text, checkSyntax(text)
	}})
}

func (s *Set) jsonVar(p *string, name, usage string, take func(text string) error) {
	define(s, p, name, usage, form[string]{kind: kindJSON, parse: func(text string) (string, error) {
		if IsPath(text) {
			var err error
			if text, err = readFile(text); err != nil {
				return "", err
			}
		}
		if err := checkSyntax(text); err != nil {
			return "", err
		}
		return text, take(text)
	}, format: asIs})
}

// IsPath distinguishes paths from JSON: a path begins with / or a dot, or is the name of an existing file.
func IsPath(text string) bool {
	if strings.HasPrefix(text, "/") || strings.HasPrefix(text, ".") {
		return true
	}
	info, err := os.Stat(text)
	return err == nil && info.Mode().IsRegular()
}
