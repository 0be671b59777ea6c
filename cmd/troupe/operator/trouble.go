package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/messages/trouble"
)

func newTroubleCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "trouble",
		Short: "Show problems in the cluster, most severe first",
		Args:  cli.NoArguments,
	}
	set := flags.On(command.Flags())
	master, way := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set)
	format := defineFormat(set)
	watch := set.Bool("watch", false, "refresh the list as it changes, until Ctrl-C")
	command.RunE = func(command *cobra.Command, _ []string) error {
		asJSON, err := format()
		if err != nil {
			return err
		}
		show := func(ctx context.Context, out io.Writer, colours bool) error {
			path := "/trouble?group=cause"
			if asJSON { // Programs get an entry for each app.
				path = "/trouble"
			}
			found, err := troubles(ctx, master, way, path)
			if err != nil {
				return err
			}
			if masters, err := master.Likely(way); err == nil {
				found.Troubles = slices.Concat(quorumTroubles(survey(ctx, masters), found.Troubles), found.Troubles)
			}
			if asJSON {
				text, err := protojson.MarshalOptions{Multiline: true, UseProtoNames: true}.Marshal(found)
				if err == nil {
					_, err = fmt.Fprintln(out, string(text))
				}
				return err
			}
			return printTroubles(out, found.GetTroubles(), colours)
		}
		if *watch {
			return cli.ForScripts(cli.Watch(command.Context(), command.OutOrStdout(), show))
		}
		return cli.ForScripts(show(command.Context(), command.OutOrStdout(), cli.Colours(command.OutOrStdout())))
	}
	return command
}

// defineFormat defines --output, and --json, its former name. The returned function reports whether to print JSON.
func defineFormat(set *flags.Set) (asJSON func() (bool, error)) {
	output, former := set.StringP("output", "o", "text", "output format: text or json"), set.Bool("json", false, "print JSON")
	set.Lookup("json").Hidden = true
	return func() (bool, error) {
		if err := set.OneOf("output", "text", "json"); err != nil {
			return false, cli.UsageError{Err: err}
		}
		return *former || *output == "json", nil
	}
}

// troubles queries the leader or, if there is none, any master that answers.
func troubles(ctx context.Context, place cli.MasterFlags, way cli.AccessFlags, path string) (*trouble.Troubles, error) {
	defer cli.ShowActivity(func() string { return "looking for the leading master" })()
	leader, leaderless := place.Leader(ctx, way)
	if leaderless == nil {
		found, err := troublesOf(ctx, leader, path)
		if _, refused := errors.AsType[*cli.HTTPError](err); err != nil && !refused {
			err = fmt.Errorf("no master responds; check the log of a master, such as with journalctl --unit=troupe-master --unit=mesos-master: %w", err)
		}
		return found, err
	}
	masters, err := place.Likely(way)
	if err != nil {
		return nil, leaderless // The address contains no other masters.
	}
	type answer struct {
		found *trouble.Troubles
		err   error
	}
	answers := make(chan answer, len(masters))
	for _, master := range masters { // at the same time: a failed host delays its answer
		go func() {
			found, err := troublesOf(ctx, master, path)
			answers <- answer{found, err}
		}()
	}
	silent := []error{leaderless}
	for range masters {
		one := <-answers
		if one.err == nil {
			return one.found, nil
		}
		silent = append(silent, one.err)
	}
	return nil, errors.Join(silent...)
}

func troublesOf(ctx context.Context, master cli.Endpoint, path string) (*trouble.Troubles, error) {
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	found := &trouble.Troubles{}
	if err := master.Get(ctx, path, found); err != nil {
		return nil, err
	}
	return found, nil
}

// Severities as words and colors.
var severities = map[trouble.Severity]struct{ word, colour string }{
	trouble.Severity_CRITICAL: {"critical", "31"}, trouble.Severity_WARNING: {"warning", "33"}, trouble.Severity_NOTICE: {"notice", "36"},
}

func printTroubles(out io.Writer, all []*trouble.Trouble, colours bool) error {
	if len(all) == 0 {
		_, err := fmt.Fprintln(out, "all is well")
		return err
	}
	var text strings.Builder
	for _, one := range all {
		severity := severities[one.GetSeverity()]
		word := severity.word
		if colours {
			word = "\x1b[" + severity.colour + "m" + word + "\x1b[0m"
		}
		fmt.Fprintf(&text, "%s: %s", word, cli.Printable(one.GetText()))
		if since := one.GetSince(); since > 0 {
			fmt.Fprintf(&text, " (for %s)", cli.Age(since))
		}
		text.WriteByte('\n')
		if names := one.GetAffected(); len(names) > 0 {
			fmt.Fprintf(&text, "  hits: %s", cli.Printable(strings.Join(names, ", ")))
			if more := int(one.GetAffectedCount()) - len(names); more > 0 {
				fmt.Fprintf(&text, ", and %d more", more)
			}
			text.WriteByte('\n')
		}
		if one.GetNext() != "" {
			fmt.Fprintf(&text, "  next: %s\n", cli.Printable(one.GetNext()))
		}
	}
	_, err := io.WriteString(out, text.String())
	return err
}
