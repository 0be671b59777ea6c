package flags

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/configfile"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/text"
)

// Sources of values, in addition to variables and lines of files.
const (
	fromCommandLine = "command line"
	fromDefault     = "default"
)

// Origin returns the source of the flag's value.
func (s *Set) Origin(name string) string {
	flag := s.Lookup(name)
	switch {
	case s.origins[flag.Name] != "":
		return s.origins[flag.Name]
	case flag.Changed:
		return fromCommandLine
	}
	return fromDefault
}

// ReadConfig sets all flags that aren't set yet from a YAML file with one entry per flag. Lists and JSON values can be
// written as YAML. For NAME.yaml, it then reads NAME.shared.yaml and NAME.access.yaml, which Troupe's commands write. It
// returns an error if a file is unreadable, or none exists. Refused reports other errors with their lines.
func (s *Set) ReadConfig(path string) error {
	s.gathers = true
	config, err := configfile.Read(path)
	if err != nil {
		return fmt.Errorf("read the configuration: %w", err)
	}
	for _, err := range config.Errors {
		s.refused = append(s.refused, refusal{err: err})
	}
	applied := map[string]bool{}
	for _, layer := range []configfile.Layer{config.Own, config.Shared} {
		maps.Copy(applied, s.readLayer(layer))
	}
	s.readLayer(config.Access)
	for _, required := range config.Access {
		name := required.Flag
		if applied[name] && slices.Contains(configfile.SecurityFlags, name) && s.Lookup(name).Value.String() != config.Access.Get(name) {
			s.refused = append(s.refused, refusal{name, fmt.Errorf("%s: flag --%s conflicts with the cluster's TLS and authentication in %s; remove the line",
				s.Origin(name), name, required.Place())})
		}
	}
	return nil
}

// readLayer sets the flags that aren't set yet, and returns their names.
func (s *Set) readLayer(layer configfile.Layer) (applied map[string]bool) {
	applied = map[string]bool{}
	lines := map[string]int{}
	for _, setting := range layer {
		var err error
		switch flag := s.affectedFlag(setting.Flag); {
		case flag == nil:
			var names []string
			s.VisitAll(func(flag *pflag.Flag) { names = append(names, flag.Name) })
			err = fmt.Errorf("unknown flag --%s%s", setting.Flag, text.DidYouMean(setting.Flag, names))
		case flag.Name == "config":
			err = errors.New("flag --config can't be set in a configuration file")
		case lines[flag.Name] > 0:
			err = fmt.Errorf("flag --%s is already set in line %d", flag.Name, lines[flag.Name])
		default:
			if lines[flag.Name] = setting.Line; !flag.Changed {
				err = s.apply(setting, flag)
				applied[flag.Name] = err == nil
			}
		}
		if err != nil {
			s.refused = append(s.refused, refusal{setting.Flag, fmt.Errorf("%s: %w", setting.Place(), err)})
		}
	}
	return applied
}

// affectedFlag returns the flag that a name sets, also as an alias or a negation. It returns nil for an unknown name.
func (s *Set) affectedFlag(name string) *pflag.Flag {
	flag := s.Lookup(name)
	if flag != nil {
		if negation, isNegation := flag.Value.(negated); isNegation {
			return negation.flag
		}
	}
	return flag
}

func (s *Set) apply(setting configfile.Setting, flag *pflag.Flag) error {
	value, err := setting.Value(flag.Value.Type() == kindJSON)
	if err != nil {
		return fmt.Errorf("flag --%s: %w", setting.Flag, err)
	}
	before := len(s.refused)
	if err := s.Set(setting.Flag, value); err != nil {
		return err
	}
	s.origins[flag.Name] = setting.Place()
	for i := range s.refused[before:] {
		s.refused[before+i].err = fmt.Errorf("%s: %w", setting.Place(), s.refused[before+i].err)
	}
	return nil
}

var flagInMessage = pattern.Of(`--([a-z_]+)`)

// Located adds the line in the configuration file to an error about one or several values. The error must begin with
// the flag's name.
func (s *Set) Located(err error) error {
	if joined, several := err.(interface{ Unwrap() []error }); several {
		var all []error
		for _, one := range joined.Unwrap() {
			all = append(all, s.Located(one))
		}
		return errors.Join(all...)
	}
	if err == nil {
		return nil
	}
	if found := flagInMessage().FindStringSubmatch(err.Error()); found != nil && s.Lookup(found[1]) != nil {
		if file, line, inFile := strings.Cut(s.Origin(found[1]), ":"); inFile {
			if _, notLine := strconv.Atoi(line); notLine == nil {
				return fmt.Errorf("%s:%s: %w", file, line, err)
			}
		}
	}
	return err
}

// Show calls a function for each flag in Values with its value and source, sorted by name.
func (s *Set) Show(each func(name, value, origin string)) {
	values := s.Values()
	s.VisitAll(func(flag *pflag.Flag) {
		if value, shown := values[flag.Name]; shown {
			each(flag.Name, value, s.Origin(flag.Name))
		}
	})
}
