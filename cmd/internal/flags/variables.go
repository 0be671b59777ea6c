package flags

import (
	"errors"
	"maps"
	"strings"
)

// Variables defines a repeatable flag for NAME=VALUE. As in mesos-execute, a value can also be a JSON object, or a file with one.
// The returned map receives the variables.
func (s *Set) Variables(name, usage string) map[string]string {
	values := map[string]string{}
	s.jsonVar(new(string), name, usage+", as NAME=VALUE or a JSON object; can be repeated", func(text string) error {
		object, err := Variables(text)
		maps.Copy(values, object)
		return err
	})
	flag := s.Lookup(name)
	flag.Value = variables{flag.Value.(*parsed[string]), values}
	return values
}

// variables is the value of such a flag.
type variables struct {
	json   *parsed[string]
	values map[string]string
}

func (variables) Type() string   { return "variable" }
func (variables) String() string { return "" }

// Set keeps the whitespace in the value of a variable. Its errors don't quote the text, which may be a password.
func (v variables) Set(given string) error {
	name, value, hasValue := strings.Cut(given, "=")
	switch isJSON := strings.ContainsAny(name, "{["); {
	case isJSON, given == "", strings.HasPrefix(given, fileScheme), IsPath(given):
		return v.json.Set(given)
	case name == "" || !hasValue:
		return v.json.set.refuse(v.json.name, errors.New("expected NAME=VALUE, a JSON object, or the path of an existing file"))
	}
	v.values[name] = value
	return nil
}
