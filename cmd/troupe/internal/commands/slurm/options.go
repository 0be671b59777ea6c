package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// sbatch, srun and salloc first collect the options from the script, the variables and the command line. They then check and apply only
// the options that no later one replaces.

// option is an entry of optionTable.
type option struct {
	name, letter, note     string
	class                  class
	needsValue, takesValue bool
	valuesWithoutEffect    []string
}

// commandLetters contains the letter that stands for each command in optionTable.
var commandLetters = map[string]string{"sbatch": "b", "srun": "r", "salloc": "a"}

func optionsOf(command string) (options []option) {
	for _, row := range optionTable {
		for entry := range strings.FieldsSeq(row.entries) {
			o := option{class: row.class, note: row.note}
			entry, values, _ := strings.Cut(entry, ":")
			entry, commands, _ := strings.Cut(entry, "@")
			if entry[1] == '/' {
				o.letter, entry = entry[:1], entry[2:]
			}
			o.name, o.valuesWithoutEffect = strings.TrimRight(entry, "[=]"), cli.SplitList(values)
			o.needsValue, o.takesValue = strings.HasSuffix(entry, "="), o.name != entry
			if commands == "" || strings.Contains(commands, commandLetters[command]) {
				options = append(options, o)
			}
		}
	}
	return options
}

// source is where an option is set. Later ones override earlier ones.
type source int

const (
	fromScript source = iota
	fromVariable
	fromCommandLine
)

// setting is an option with its value. If err is set, it stands for an option that couldn't be parsed.
type setting struct {
	option
	value  string
	source source
	// place names the line or variable that has set the option, for messages. It is empty for the command line.
	place string
	err   error
}

// errUnsupported gives a command the exit status of Slurm for an unknown option.
var errUnsupported = errors.New("is not supported")

// findOption returns the option with a name. Like getopt, it also accepts an unambiguous prefix.
func findOption(options []option, name string) (option, error) {
	var names []string
	found := option{name: name}
	for _, o := range options {
		if o.name == cmp.Or(aliases[name], name) {
			return o, nil
		} else if name != "" && strings.HasPrefix(o.name, name) {
			found, names = o, append(names, "--"+o.name)
		}
	}
	switch len(names) {
	case 0:
		return found, fmt.Errorf("the option --%s %w: Slurm %s doesn't have it either", name, errUnsupported, slurmVersion)
	case 1:
		return found, nil
	}
	return option{name: name}, fmt.Errorf("the option --%s %w: it can stand for %s", name, errUnsupported, strings.Join(names, ", "))
}

// scan returns the options at the beginning of some words, and the remaining words.
func scan(options []option, words []string, from source, place string) (settings []setting, rest []string) {
	for len(words) > 0 && len(words[0]) > 1 && words[0][0] == '-' {
		word := words[0]
		if words = words[1:]; word == "--" {
			break
		}
		for letters := word[1:]; letters != ""; {
			s, hasValue := setting{source: from, place: place}, false
			if name, isLong := strings.CutPrefix(word, "--"); isLong {
				name, s.value, hasValue = strings.Cut(name, "=")
				s.option, s.err = findOption(options, name)
				letters = ""
			} else if at := slices.IndexFunc(options, func(o option) bool { return o.letter == letters[:1] }); at < 0 {
				s.name, s.err, letters = word, fmt.Errorf("the option %s %w: Slurm %s doesn't have it either", word, errUnsupported, slurmVersion), ""
			} else if s.option, letters = options[at], letters[1:]; s.takesValue && letters != "" {
				s.value, hasValue, letters = strings.TrimPrefix(letters, "="), true, ""
			}
			switch {
			case hasValue:
			case !s.needsValue:
				s.value = "true"
			case len(words) == 0:
				s.err = fmt.Errorf("the option --%s needs a value", s.name)
			default:
				s.value, words = words[0], words[1:]
			}
			settings = append(settings, s)
		}
	}
	return settings, words
}

// replaces reports whether s overrides an earlier setting.
func (s setting) replaces(earlier setting) bool {
	return s.name != "" && s.name == earlier.name || s.source > earlier.source && slices.ContainsFunc(alternatives, func(names []string) bool {
		return slices.Contains(names, s.name) && slices.Contains(names, earlier.name)
	})
}

// apply sets the flags of a request, and notes the ignored options. The error lists all mistakes.
func (r *request) apply(set *pflag.FlagSet, settings []setting) error {
	var mistakes []error
	for i, s := range settings {
		if slices.ContainsFunc(settings[i+1:], func(later setting) bool { return later.replaces(s) }) {
			continue
		}
		if err := r.applyOne(set, s); err != nil && s.place != "" {
			mistakes = append(mistakes, fmt.Errorf("%s: %w", s.place, err))
		} else if err != nil {
			mistakes = append(mistakes, err)
		}
	}
	if len(mistakes) > 1 {
		return fmt.Errorf("%d options are refused:\n%w", len(mistakes), errors.Join(mistakes...))
	}
	return errors.Join(mistakes...)
}

func (r *request) applyOne(set *pflag.FlagSet, s setting) error {
	switch {
	case s.err != nil:
		return s.err
	case s.class != honored && s.value == "": // As in Slurm, this takes back a line of the script.
		return nil
	case slices.Contains(s.valuesWithoutEffect, strings.ToLower(s.value)):
	case s.class == refused:
		return fmt.Errorf("the option --%s %w: %s", s.name, errUnsupported, s.note)
	case s.class == ignored:
		r.ignore("--"+s.name, s.note)
	}
	if set.Lookup(s.name) == nil {
		return nil
	}
	if err := set.Set(s.name, s.value); err != nil && !s.needsValue {
		return fmt.Errorf("--%s=%s: supported only without a value", s.name, s.value)
	} else if err != nil {
		return fmt.Errorf("--%s=%s: %w", s.name, s.value, errors.Unwrap(err))
	}
	return nil
}

// omission contains the parts of a request that are ignored for one reason.
type omission struct {
	parts  []string
	reason string
}

func (r *request) ignore(part, reason string) {
	if at := slices.IndexFunc(r.omissions, func(o omission) bool { return o.reason == reason }); at >= 0 {
		r.omissions[at].parts = append(r.omissions[at].parts, part)
	} else {
		r.omissions = append(r.omissions, omission{[]string{part}, reason})
	}
}

// warn prints one line for all omissions. For a job, the fourth word of the line must be the job's ID, as in "Submitted batch job 7". R's
// batchtools merges both output streams, and takes that word as the ID.
func (r *request) warn(call invocation, subject string) {
	var list []string
	for _, o := range r.omissions {
		list = append(list, fmt.Sprintf("%s (%s)", strings.Join(o.parts, ", "), o.reason))
	}
	if len(list) > 0 && !r.quiet {
		fmt.Fprintf(call.ErrOrStderr(), "%s: warning: %s ignores %s\n", call.Name(), subject, cli.Printable(strings.Join(list, "; ")))
	}
}

// ignoredUsage returns the end of a command's help.
func ignoredUsage(command string) string {
	text := "\nIgnored with a warning:"
	for i, o := range slices.DeleteFunc(optionsOf(command), func(o option) bool { return o.class != ignored }) {
		if i%6 == 0 {
			text += "\n "
		}
		text += " --" + o.name
	}
	return text + "\n"
}
