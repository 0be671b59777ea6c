package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// Listing contains the flags of commands that show objects of a service such as Marathon.
type Listing struct {
	set    *flags.Set
	format *string
	watch  *bool
}

// Listed is a list of objects of a service.
type Listed struct {
	Objects any      // in the format of the service's API
	Names   []string // as commands accept them
	Table   func(out io.Writer) error
}

// DefineListing defines the flags --output and --watch.
func DefineListing(set *flags.Set) Listing {
	return Listing{set: set, format: set.StringP("output", "o", formatTable, "output format: table, json or name"),
		watch: set.Bool("watch", false, "refresh the output as it changes, until Ctrl-C")}
}

// Print prints the list, once or repeatedly.
func (l Listing) Print(command *cobra.Command, fetch func(context.Context) (Listed, error)) error {
	if err := l.set.OneOf("output", formatTable, formatJSON, formatName); err != nil {
		return UsageError{err}
	}
	show := func(ctx context.Context, out io.Writer, _ bool) error {
		listed, err := fetch(ctx)
		switch {
		case err != nil:
			return err
		case *l.format == formatTable:
			return listed.Table(out)
		case *l.format == formatJSON:
			text, err := json.MarshalIndent(listed.Objects, "", "  ")
			if err != nil {
				return err
			}
			_, err = out.Write(append(EscapeControls(text), '\n'))
			return err
		}
		for _, name := range listed.Names {
			fmt.Fprintln(out, Printable(name))
		}
		return nil
	}
	if *l.watch {
		return Watch(command.Context(), command.OutOrStdout(), show)
	}
	return show(command.Context(), command.OutOrStdout(), false)
}
