package flags

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/units"
)

// There are two functions for each type of flag. set.UintVar(&options.Agents, "agents", usage) sets an existing
// variable, whose value is the default. set.Uint("agents", 1, usage) creates a variable.

// PercentageVar defines a flag for a percentage such as 80%, stored as 0.8.
func (s *Set) PercentageVar(p *float64, name, usage string) {
	define(s, p, name, usage, form[float64]{kind: "percentage", parse: units.ParsePercentage, format: func(f float64) string {
		return strconv.FormatFloat(f*100, 'f', -1, 64) + "%"
	}})
}

// Float64Var defines a flag for a number.
func (s *Set) Float64Var(p *float64, name, usage string) {
	define(s, p, name, usage, form[float64]{kind: "float", parse: parseFloat, format: formatFloat})
}

func formatFloat(f float64) string { return strconv.FormatFloat(f, 'g', -1, 64) }

// Float64 is like Float64Var with a new variable.
func (s *Set) Float64(name string, value float64, usage string) *float64 {
	s.Float64Var(&value, name, usage)
	return &value
}

func parseFloat(text string) (float64, error) {
	number, err := strconv.ParseFloat(text, 64)
	if err != nil || strings.Contains(text, "_") {
		return 0, fmt.Errorf("invalid number %q: expected a number such as 0.5", text)
	}
	return number, nil
}

// Uint16Var defines a flag for an integer up to 65535, such as a port. Leading zeros don't mean octal.
func (s *Set) Uint16Var(p *uint16, name, usage string) { whole(s, p, name, usage) }

// Uint32Var is like Uint16Var for numbers up to 4294967295.
func (s *Set) Uint32Var(p *uint32, name, usage string) { whole(s, p, name, usage) }

// UintVar is like Uint16Var for the range of Go's uint.
func (s *Set) UintVar(p *uint, name, usage string) { whole(s, p, name, usage) }

// Uint is like UintVar with a new variable.
func (s *Set) Uint(name string, value uint, usage string) *uint { return whole(s, &value, name, usage) }

// Uint16 is like Uint16Var with a new variable.
func (s *Set) Uint16(name string, value uint16, usage string) *uint16 {
	return whole(s, &value, name, usage)
}

// Uint32 is like Uint32Var with a new variable.
func (s *Set) Uint32(name string, value uint32, usage string) *uint32 {
	return whole(s, &value, name, usage)
}

// Uint64 is like Uint for 64-bit numbers.
func (s *Set) Uint64(name string, value uint64, usage string) *uint64 {
	return whole(s, &value, name, usage)
}

func whole[T uint | uint16 | uint32 | uint64](s *Set, p *T, name, usage string) *T {
	sort := reflect.TypeFor[T]()
	define(s, p, name, usage, form[T]{kind: sort.String(), parse: func(text string) (T, error) {
		n, err := strconv.ParseUint(text, 10, sort.Bits())
		switch {
		case err == nil:
			return T(n), nil
		case strings.Trim(text, "0123456789") == "" && text != "":
			return 0, fmt.Errorf("value out of range: expected 0 to %d", ^T(0))
		}
		return 0, fmt.Errorf("invalid number %q: expected only digits", text)
	}, format: func(n T) string { return strconv.FormatUint(uint64(n), 10) }})
	return p
}

// BoolVar defines a boolean and its negation.
func (s *Set) BoolVar(p *bool, name, usage string) { s.boolVarP(p, name, "", usage) }

func (s *Set) boolVarP(p *bool, name, letter, usage string) {
	defineP(s, p, name, letter, usage, form[bool]{kind: "bool", parse: parseBool, format: strconv.FormatBool})
	s.Lookup(name).NoOptDefVal = "true"
	negation := s.VarPF(negated{s, s.Lookup(name)}, "no_"+name, "", "opposite of --"+name)
	negation.NoOptDefVal = "true"
	negation.Hidden = true
}

// Bool is like BoolVar with a new variable.
func (s *Set) Bool(name string, value bool, usage string) *bool {
	s.BoolVar(&value, name, usage)
	return &value
}

// BoolP is like Bool for a flag with a short form, such as -t for --tty.
func (s *Set) BoolP(name, letter string, value bool, usage string) *bool {
	s.boolVarP(&value, name, letter, usage)
	return &value
}

// parseBool also accepts an empty environment variable as true, like Mesos.
func parseBool(text string) (bool, error) {
	switch strings.ToLower(text) {
	case "", "true", "t", "1", "yes", "on":
		return true, nil
	case "false", "f", "0", "no", "off":
		return false, nil
	}
	return false, fmt.Errorf("invalid value %q: expected true or false", text)
}

// negated sets another flag to false.
type negated struct {
	set  *Set
	flag *pflag.Flag
}

func (n negated) String() string { return "" }
func (n negated) Type() string   { return "bool" }
func (n negated) Set(given string) error {
	value, err := parseBool(text.Trim(given))
	if err != nil {
		return n.set.refuse("no_"+n.flag.Name, err)
	}
	n.flag.Changed = true
	return n.flag.Value.Set(strconv.FormatBool(!value))
}
