package flags

import (
	"errors"
	"fmt"
	"strings"

	"github.com/troupe-project/troupe/messages/text"
)

// form describes the format of a type of values.
type form[T any] struct {
	kind   string // name of the type in --help
	parse  func(string) (T, error)
	format func(T) string
	// isPath means that file:///path is equivalent to /path, instead of referring to its contents.
	isPath bool
	// mayBeEmpty means that an empty file is equivalent to an unset flag.
	mayBeEmpty bool
}

// define defines a flag for p, which contains the default. As in Mesos, every value can be file:///path, which refers
// to the contents of that file.
func define[T any](s *Set, p *T, name, usage string, form form[T]) {
	defineP(s, p, name, "", usage, form)
}

// defineP is like define for a flag with a short form.
func defineP[T any](s *Set, p *T, name, letter, usage string, form form[T]) {
	flag := s.VarPF(&parsed[T]{form, s, name, p}, name, letter, usage)
	if s.section != "" {
		flag.Annotations = map[string][]string{sectionKey: {s.section}}
	}
}

// parsed is the value of a flag.
type parsed[T any] struct {
	form[T]
	set   *Set
	name  string
	value *T
}

func (p *parsed[T]) Type() string   { return p.kind }
func (p *parsed[T]) String() string { return p.format(*p.value) }
func (p *parsed[T]) Set(given string) error {
	value, err := p.read(given)
	if err == nil {
		*p.value = value
	}
	return p.set.refuse(p.name, err)
}

// fileScheme is the prefix of values that are read from a file.
const fileScheme = "file://"

func (p *parsed[T]) read(given string) (T, error) {
	var none T
	if _, err := text.Decode([]byte(given)); err != nil {
		return none, err
	}
	given = text.Trim(given)
	path, inFile := strings.CutPrefix(given, fileScheme)
	if !inFile || p.isPath {
		return p.parse(path)
	}
	content, err := readFile(path)
	if err != nil && !(p.mayBeEmpty && errors.Is(err, errEmpty)) {
		return none, err
	}
	value, err := p.parse(content)
	if err != nil && p.kind != kindText && p.kind != kindJSON {
		// The contents may be a secret.
		return none, fmt.Errorf("content of %s is not a valid %s", path, p.kind)
	}
	return value, err
}

var errEmpty = errors.New("file is empty")

// readFile returns the text of a file without surrounding whitespace.
func readFile(path string) (string, error) {
	content, err := text.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("read file: %w", err)
	}
	if content = text.Trim(content); content == "" {
		return "", fmt.Errorf("read %s: %w", path, errEmpty)
	}
	return content, nil
}
