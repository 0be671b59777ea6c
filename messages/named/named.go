// Package named manages extensions that are compiled into a program and selected by name with a flag: authenticators,
// container loggers, hooks. They replace the modules of Mesos. Each is a Go package that registers itself in its init
// function.
package named

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/text"
)

// Table contains the constructors of one kind of extension. F is their type.
type Table[F any] struct {
	// Kind is the name of the kind for messages: "authorizer".
	Kind string

	constructors map[string]F
}

// Register adds a constructor. Call it in init functions. It panics if the name is in use.
func (t *Table[F]) Register(name string, constructor F) {
	if _, taken := t.constructors[name]; taken || name == "" || strings.ContainsAny(name, ", ") {
		panic(fmt.Sprintf("%s %q can't be registered: the name is already registered or is not a single word", t.Kind, name))
	}
	if t.constructors == nil {
		t.constructors = map[string]F{}
	}
	t.constructors[name] = constructor
}

// Find returns the constructor with that name.
func (t *Table[F]) Find(name string) (constructor F, err error) {
	constructor, known := t.constructors[name]
	if known {
		return constructor, nil
	}
	names := slices.Sorted(maps.Keys(t.constructors))
	if len(names) == 0 {
		return constructor, fmt.Errorf("unknown %s %q: none is compiled in", t.Kind, name)
	}
	return constructor, fmt.Errorf("unknown %s %q: expected one of %s%s", t.Kind, name, strings.Join(names, ", "), text.DidYouMean(name, names))
}

// Part is an extension selected by a flag, with its name.
type Part[P any] struct {
	Part P
	Name string
}

// MakeList creates the extensions in a list such as "audit,labels", in that order.
func MakeList[P any](t *Table[func() (P, error)], list string) (made []Part[P], err error) {
	for name := range strings.SplitSeq(list, ",") {
		if name = strings.TrimSpace(name); name == "" {
			continue
		}
		make, err := t.Find(name)
		if err != nil {
			return nil, err
		}
		part, err := make()
		if err != nil {
			return nil, fmt.Errorf("%s %s: %w", t.Kind, name, err)
		}
		made = append(made, Part[P]{part, name})
	}
	return made, nil
}
