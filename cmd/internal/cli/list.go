package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// List is a command that lists items: as a table, JSON or YAML, once or repeatedly. Its arguments select items.
type List[T any] struct {
	// Thing is the name of an item: "agent".
	Thing   string
	Columns []Column[T]
	// Names returns all names by which arguments can select an item, beginning with its ID. Without this function,
	// Fetch interprets the arguments.
	Names func(T) []string
	// Message returns the item in the format of the v1 API, for JSON and YAML.
	Message func(T) proto.Message
	// Fetch returns the sorted items. They must include those selected by arguments.
	Fetch func(ctx context.Context, leader Endpoint, args []string) ([]T, error)
	// FetchFrom replaces Fetch for lists that don't require a leader. It receives all masters in --master. If there is
	// no leading master, the command fails after it has printed the list.
	FetchFrom func(ctx context.Context, leader Endpoint, masters []Endpoint) ([]T, error)
}

// Define makes the command print the list, and adds the flags --output and --watch.
func (l List[T]) Define(command *cobra.Command, set *flags.Set) {
	master, way := DefineMasterFlags(set), DefineAccessFlags(set)
	output := DefineOutput(set)
	if err := command.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(formats, cobra.ShellCompDirectiveNoFileComp)); err != nil {
		panic(err) // the command doesn't have this flag
	}
	watch := set.Bool("watch", false, "refresh the list as it changes, until Ctrl-C")
	if l.Names != nil {
		all := func(ctx context.Context, leader Endpoint) ([]T, error) { return l.Fetch(ctx, leader, nil) }
		command.ValidArgsFunction = Complete(master, way, NamesOf(all, l.Names))
	}
	command.RunE = func(command *cobra.Command, args []string) error {
		if err := set.OneOf("output", formats...); err != nil {
			return UsageError{err}
		}
		leader, leaderless := master.Leader(command.Context(), way)
		if leaderless != nil && l.FetchFrom == nil {
			return ForScripts(leaderless)
		}
		if l.FetchFrom != nil {
			masters, err := master.Likely(way)
			if err != nil {
				return ForScripts(cmp.Or(leaderless, err))
			}
			l.Fetch = func(ctx context.Context, leader Endpoint, _ []string) ([]T, error) {
				return l.FetchFrom(ctx, leader, masters)
			}
		}
		show := func(ctx context.Context, out io.Writer, colours bool) error {
			things, err := l.chosen(ctx, leader, args)
			if err != nil || len(things) == 0 && leaderless != nil {
				return cmp.Or(err, leaderless)
			}
			return l.write(out, things, output, colours)
		}
		if *watch {
			return ForScripts(Watch(command.Context(), command.OutOrStdout(), show))
		}
		return ForScripts(cmp.Or(show(command.Context(), command.OutOrStdout(), Colours(command.OutOrStdout())), leaderless))
	}
}

func (l List[T]) chosen(ctx context.Context, leader Endpoint, args []string) ([]T, error) {
	defer ShowActivity(func() string { return "waiting for " + cmp.Or(leader.Name(), "the masters") })()
	things, err := l.Fetch(ctx, leader, args)
	if err != nil || len(args) == 0 || l.Names == nil {
		return things, err
	}
	chosen, err := Choose(l.Thing, things, l.Names, args)
	if len(args) == 1 && IsNotFound(err) { // It can be the beginning of IDs.
		begun := slices.DeleteFunc(slices.Clone(things), func(thing T) bool { return !beginsWith(l.Names(thing)[0], args[0]) })
		if len(begun) > 0 {
			return begun, nil
		}
	}
	return chosen, err
}

func (l List[T]) write(out io.Writer, things []T, output Output, colours bool) error {
	if output.forPrograms() {
		return output.write(out, func(yield func(proto.Message) bool) {
			for _, thing := range things {
				if !yield(l.Message(thing)) {
					return
				}
			}
		})
	}
	if *output.format == formatName {
		name := l.Columns[0].Text
		if l.Names != nil {
			name = func(thing T) string { return l.Names(thing)[0] }
		}
		for _, thing := range things {
			if _, err := fmt.Fprintln(out, Printable(name(thing))); err != nil {
				return err
			}
		}
		return nil
	}
	columns := slices.DeleteFunc(slices.Clone(l.Columns), func(c Column[T]) bool { return c.Wide && *output.format != formatWide })
	return WriteTable(out, columns, things, colours)
}

// StateName converts an API state to readable text: TASK_GONE_BY_OPERATOR becomes "gone by operator".
func StateName(state fmt.Stringer, prefix string) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(state.String(), prefix)), "_", " ")
}

// CheckStates returns an error if a list contains an unknown state.
func CheckStates(list string, states ...string) error {
	for _, word := range SplitList(list) {
		if !slices.ContainsFunc(states, func(state string) bool {
			return strings.EqualFold(strings.ReplaceAll(word, "_", " "), strings.ReplaceAll(state, "_", " "))
		}) {
			return UsageError{Err: fmt.Errorf("flag --state: unknown state %q; expected one of %s", word, strings.Join(states, ", "))}
		}
	}
	return nil
}

// Chooser returns a function that matches the values in a comma-separated flag. An empty flag matches everything. It
// ignores case, and "_" equals a space.
func Chooser(list string) func(values ...string) bool {
	wanted := SplitList(list)
	return func(values ...string) bool {
		return len(wanted) == 0 || slices.ContainsFunc(values, func(value string) bool {
			return slices.ContainsFunc(wanted, func(w string) bool {
				return strings.EqualFold(strings.ReplaceAll(w, "_", " "), strings.ReplaceAll(value, "_", " "))
			})
		})
	}
}
