package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// completionTimeout limits how long a shell waits for completions.
const completionTimeout = time.Second

// Completer returns possible values of an argument for shell completion.
type Completer = func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective)

// Complete returns a completer for names from a cluster.
func Complete(master MasterFlags, way AccessFlags, names func(context.Context, Endpoint) ([]string, error)) Completer {
	return CompleteFrom(func(ctx context.Context) ([]string, error) {
		leader, err := master.Leader(ctx, way)
		if err != nil {
			return nil, err
		}
		return names(ctx, leader)
	})
}

// NamesOf returns a function for Complete that extracts names from a list.
func NamesOf[T any](list func(context.Context, Endpoint) ([]T, error), names func(T) []string) func(context.Context, Endpoint) ([]string, error) {
	return func(ctx context.Context, leader Endpoint) (all []string, err error) {
		things, err := list(ctx, leader)
		for _, thing := range things {
			all = append(all, names(thing)...)
		}
		return all, err
	}
}

// CompleteFrom offers all names that are not in the arguments yet. If they aren't available in time, it offers nothing
// and prints no error, since the user is typing.
func CompleteFrom(names func(context.Context) ([]string, error)) Completer {
	return func(_ *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(context.Background(), completionTimeout)
		defer cancel()
		all, err := names(ctx)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		all = slices.DeleteFunc(all, func(name string) bool {
			return !strings.HasPrefix(name, typed) || slices.Contains(args, name) || Printable(name) != name
		})
		slices.SortFunc(all, Natural)
		return slices.Compact(all), cobra.ShellCompDirectiveNoFileComp
	}
}

// suggestedFrom is the maximum number of names among which to look for a similar one.
const suggestedFrom = 10_000

// Choose returns the items selected by the words, in their original order. Unknown words result in a single error that
// lists all of them.
func Choose[T any](thing string, things []T, names func(T) []string, words []string) ([]T, error) {
	var chosen []T
	var others []string
	missing := slices.Clone(words)
	for _, t := range things {
		its := names(t)
		if !slices.ContainsFunc(words, func(word string) bool { return slices.Contains(its, word) }) {
			if len(others) < suggestedFrom {
				others = append(others, its...)
			}
			continue
		}
		chosen = append(chosen, t)
		missing = slices.DeleteFunc(missing, func(word string) bool { return slices.Contains(its, word) })
	}
	var unknown []string
	for _, word := range slices.Compact(slices.SortedFunc(slices.Values(missing), Natural)) {
		unknown = append(unknown, fmt.Sprintf("%s %s not found%s", thing, Printable(word), Printable(DidYouMean(word, others))))
	}
	if len(unknown) > 0 {
		return nil, withStatus(StatusNotFound, errors.New(strings.Join(unknown, "; ")))
	}
	return chosen, nil
}

// ChooseOne is like Choose for a single item.
func ChooseOne[T any](thing string, things []T, names func(T) []string, word string) (T, error) {
	chosen, err := Choose(thing, things, names, []string{word})
	if len(chosen) == 1 {
		return chosen[0], nil
	}
	var none T
	if err != nil {
		return none, err
	}
	var ids []string
	for _, t := range chosen {
		ids = append(ids, names(t)[0])
	}
	return none, fmt.Errorf("%d %ss are named %s; use one of the ids: %s", len(chosen), thing, Printable(word), strings.Join(ids, ", "))
}
