// Package flags adds the conventions of Mesos' command lines to pflag: --work_dir equals --work-dir, --no-x sets the
// boolean x to false, MESOS_X sets the default for --x, file:///path reads the value from a file, and durations, sizes
// and percentages can have the format of Mesos. Unambiguous variations in spelling are accepted. Errors and Values contain
// no secrets.
package flags

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/messages/text"
)

// Set contains the flags of one command.
type Set struct {
	*pflag.FlagSet
	// aliases maps deprecated names to current ones.
	aliases map[string]string
	// optional flags have no value by default.
	optional map[string]bool
	// secret flags are hidden in the output.
	secret map[string]bool
	// refused contains invalid values that will be reported together, if gathers is set.
	gathers bool
	refused []refusal
	check   func() error
	// origins contains the sources of values that are not from the command line.
	origins map[string]string
	// takesLogin allows credentials in addresses.
	takesLogin bool
	login      *login
	// section is the title in --help for the flags that are defined next.
	section string
}

// refusal is an invalid value.
type refusal struct {
	flag string
	err  error
}

// On adds Mesos' conventions to a command's flag set. Call it before defining flags.
func On(set *pflag.FlagSet) *Set {
	s := &Set{FlagSet: set, aliases: map[string]string{}, optional: map[string]bool{}, secret: map[string]bool{}, origins: map[string]string{}}
	set.SortFlags = true
	set.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		name = strings.ReplaceAll(name, "-", "_")
		if current, deprecated := s.aliases[name]; deprecated {
			name = current
		}
		return pflag.NormalizedName(name)
	})
	return s
}

// Alias defines a deprecated name for a flag.
func (s *Set) Alias(old, name string) { s.aliases[old] = name }

// Optional marks flags whose default means "not set". Values omits them in this case.
func (s *Set) Optional(names ...string) {
	for _, name := range names {
		s.optional[name] = true
	}
}

// Secret marks flags whose values are hidden in Values.
func (s *Set) Secret(names ...string) {
	for _, name := range names {
		s.secret[name] = true
	}
}

// Gather collects errors, so that all invalid values are reported at once. The command must then call Refused,
// ReadEnvironment or Complete before it uses the values. The optional check validates combinations of values.
func (s *Set) Gather(check func() error) { s.gathers, s.check = true, check }

// Refused returns an error that lists all invalid values.
func (s *Set) Refused() error {
	var all []error
	for _, r := range s.refused {
		all = append(all, r.err)
	}
	if s.check != nil {
		all = append(all, s.Located(s.check()))
	}
	return errors.Join(all...)
}

// refuse stores an error if errors are collected, and otherwise returns it.
func (s *Set) refuse(flag string, err error) error {
	if err == nil || !s.gathers {
		return err
	}
	s.refused = append(s.refused, refusal{flag, fmt.Errorf("flag --%s: %w", flag, err)})
	return nil
}

func (s *Set) wasRefused(flag string) bool {
	return slices.ContainsFunc(s.refused, func(r refusal) bool { return r.flag == flag })
}

// SetDefault replaces the default value of a flag. Call it before any value is read. Refused reports an invalid one.
func (s *Set) SetDefault(name, value string) {
	flag := s.Lookup(name)
	flag.Value.Set(value)
	flag.DefValue = flag.Value.String()
}

// Changed reports whether the flag was set to a valid value.
func (s *Set) Changed(name string) bool { return s.FlagSet.Changed(name) && !s.wasRefused(name) }

// prefix is the prefix of environment variables for flags.
const prefix = "MESOS_"

// ReadEnvironment sets all flags that are not on the command line from their MESOS_ variables. It returns unknown
// MESOS_ variables. These are not an error, since several commands often share an environment. The error is that of
// Refused.
func (s *Set) ReadEnvironment(environ []string) (unknown []string, err error) {
	unknown, err = s.readEnvironment(environ)
	return unknown, errors.Join(err, s.Refused())
}

// Complete is like ReadEnvironment for commands with configuration files, which flags select. Later files have a lower
// precedence.
func (s *Set) Complete(environ []string, configs ...*string) (unknown []string, err error) {
	unknown, err = s.readEnvironment(environ)
	for _, config := range configs {
		if err == nil && *config != "" {
			err = s.ReadConfig(*config)
		}
	}
	return unknown, errors.Join(err, s.Refused())
}

func (s *Set) readEnvironment(environ []string) (unknown []string, err error) {
	s.gathers = true
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		flagName, ours := strings.CutPrefix(name, prefix)
		if !ours {
			continue
		}
		if flag := s.Lookup(strings.ToLower(flagName)); flag == nil {
			unknown = append(unknown, name)
		} else if err := s.SetFrom("environment variable "+name, flag.Name, value); err != nil {
			return nil, err
		}
	}
	slices.Sort(unknown)
	return unknown, nil
}

// SetFrom sets a flag that isn't set yet from a source, such as a variable or a file. Refused reports invalid values.
func (s *Set) SetFrom(place, name, value string) error {
	s.gathers = true
	if s.Lookup(name).Changed {
		return nil
	}
	before := len(s.refused)
	if err := s.Set(name, value); err != nil {
		return fmt.Errorf("%s: %w", place, err)
	}
	s.origins[name] = place
	for i := range s.refused[before:] {
		s.refused[before+i].err = fmt.Errorf("%s: %w", place, errors.Unwrap(s.refused[before+i].err))
	}
	return nil
}

// hidden replaces secrets.
const hidden = "***"

// Values returns all flags that have a value as strings, as shown in /flags. Secrets are hidden.
func (s *Set) Values() map[string]string {
	values := map[string]string{}
	s.VisitAll(func(flag *pflag.Flag) {
		text := flag.Value.String()
		if _, negation := flag.Value.(negated); negation || !flag.Changed && (text == "" || s.optional[flag.Name]) {
			return
		}
		if text != "" && s.secret[flag.Name] {
			text = hidden
		}
		values[flag.Name] = text
	})
	return values
}

// Required returns an error that lists the flags without a value. Flags with an invalid value are reported elsewhere.
func (s *Set) Required(names ...string) error {
	var missing []error
	for _, name := range names {
		if s.Lookup(name).Value.String() == "" && !s.wasRefused(name) {
			missing = append(missing, fmt.Errorf("flag --%s is required", name))
		}
	}
	return errors.Join(missing...)
}

// OneOf returns an error unless the flag has one of these values. It ignores case and normalizes the value.
func (s *Set) OneOf(name string, choices ...string) error {
	flag := s.Lookup(name)
	choice, err := choose(flag.Value.String(), choices)
	if err != nil {
		return fmt.Errorf("flag --%s: %w", name, err)
	}
	return flag.Value.Set(choice)
}

// AllOf is like OneOf for each item of a list. It ignores the order and duplicates.
func (s *Set) AllOf(name string, choices ...string) error {
	flag := s.Lookup(name)
	var chosen []string
	var wrong []error
	for item := range strings.SplitSeq(flag.Value.String(), ",") {
		if item = text.Trim(item); item == "" {
			continue
		}
		choice, err := choose(item, choices)
		if err != nil {
			wrong = append(wrong, fmt.Errorf("flag --%s: %w", name, err))
		}
		chosen = append(chosen, choice)
	}
	if len(wrong) > 0 {
		return errors.Join(wrong...)
	}
	return flag.Value.Set(strings.Join(chosen, ","))
}

func choose(value string, choices []string) (string, error) {
	at := slices.IndexFunc(choices, func(choice string) bool { return strings.EqualFold(choice, value) })
	if at < 0 {
		return "", fmt.Errorf("invalid value %q: expected one of %s", value, strings.Join(choices, ", "))
	}
	return choices[at], nil
}

// sectionKey is the annotation that holds the section title of a flag.
const sectionKey = "section"

// Section sets the title under which --help lists the flags that are defined next. The returned function restores the
// previous title:
//
//	defer set.Section("Logging")()
func (s *Set) Section(title string) (restore func()) {
	previous := s.section
	s.section = title
	return func() { s.section = previous }
}

// Section is a titled group of flags in --help.
type Section struct {
	Title string // empty for flags outside any section
	Flags *pflag.FlagSet
}

// Sections groups the visible flags of a command by section, sorted by title.
func Sections(all *pflag.FlagSet) (sections []Section) {
	byTitle := map[string]*pflag.FlagSet{}
	all.VisitAll(func(flag *pflag.Flag) {
		if flag.Hidden {
			return
		}
		title := ""
		if titles := flag.Annotations[sectionKey]; len(titles) > 0 {
			title = titles[0]
		}
		if byTitle[title] == nil {
			byTitle[title] = pflag.NewFlagSet(title, pflag.ContinueOnError)
		}
		byTitle[title].AddFlag(flag)
	})
	for _, title := range slices.Sorted(maps.Keys(byTitle)) {
		sections = append(sections, Section{title, byTitle[title]})
	}
	return sections
}
