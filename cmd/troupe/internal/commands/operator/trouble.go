package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
	"github.com/troupe-project/troupe/messages/trouble"
)

func newTroubleCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "trouble",
		Short: "Show problems in the cluster, most severe first",
		Args:  cli.NoArguments,
	})
	set := flags.On(command.Flags())
	master, way := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set)
	format := defineFormat(set)
	watch := set.Bool("watch", false, "refresh the list as it changes, until Ctrl-C")
	listAll := set.Bool("all", false, "list each problem by itself, however many are alike")
	failOn := set.String("fail_on", "", "exit with status 2 if a problem has at least this severity: notice, warning or critical")
	command.RunE = func(command *cobra.Command, _ []string) error {
		asJSON, err := format()
		if err != nil {
			return err
		}
		if *failOn != "" {
			if err := set.OneOf("fail_on", "notice", "warning", "critical"); err != nil {
				return cli.UsageError{Err: err}
			}
			if *watch {
				return cli.UsageError{Err: errors.New("--fail_on and --watch can't be used together")}
			}
		}
		show := func(ctx context.Context, out io.Writer, colours bool) error {
			path := "/trouble?group=cause"
			if *listAll {
				path = "/trouble?all=true"
			} else if asJSON { // Programs get an entry for each app.
				path = "/trouble"
			}
			found, err := troubles(ctx, master, way, path, !asJSON)
			if err != nil {
				return err
			}
			if masters, err := master.Likely(way); err == nil {
				found.Troubles = withSurveyed(found.Troubles, quorumTroubles(survey(ctx, masters), found.Troubles))
			}
			if asJSON {
				for _, one := range found.Troubles {
					one.Next = target.Advise(one.Next)
				}
				var text []byte
				if text, err = (protojson.MarshalOptions{Multiline: true, UseProtoNames: true}).Marshal(found); err == nil {
					_, err = fmt.Fprintln(out, string(text))
				}
			} else {
				err = printTroubles(out, found.GetTroubles(), colours)
			}
			return cmp.Or(err, failFrom(*failOn, found.GetTroubles()))
		}
		if *watch {
			return cli.ForScripts(cli.Watch(command.Context(), command.OutOrStdout(), show))
		}
		return cli.ForScripts(show(command.Context(), command.OutOrStdout(), cli.Colours(command.OutOrStdout())))
	}
	return command
}

// withSurveyed adds the problems that the command has found itself, each before the others of its severity.
func withSurveyed(all, surveyed []*trouble.Trouble) []*trouble.Trouble {
	for _, one := range slices.Backward(surveyed) {
		one.Key = strings.TrimSpace(one.Kind + " " + strings.Join(one.Hosts, " "))
		one.Cause, one.Summary = one.Key, one.Text
		at := slices.IndexFunc(all, func(other *trouble.Trouble) bool { return other.Severity <= one.Severity })
		if at < 0 {
			at = len(all)
		}
		all = slices.Insert(all, at, one)
	}
	return all
}

// statusProblems differs from the statuses of a failed query.
const statusProblems = cli.ExitStatus(2)

// failFrom returns statusProblems if a problem has at least the severity with this name, which can be empty.
func failFrom(name string, all []*trouble.Trouble) error {
	limit := trouble.Severity(trouble.Severity_value[strings.ToUpper(name)])
	if name == "" || !slices.ContainsFunc(all, func(one *trouble.Trouble) bool { return one.Severity >= limit }) {
		return nil
	}
	return statusProblems
}

// defineFormat defines --output. The returned function reports whether to print JSON.
func defineFormat(set *flags.Set) (asJSON func() (bool, error)) {
	output := set.StringP("output", "o", "text", "output format: text or json")
	return func() (bool, error) {
		if err := set.OneOf("output", "text", "json"); err != nil {
			return false, cli.UsageError{Err: err}
		}
		return *output == "json", nil
	}
}

// troubles queries the leader or, if there is none, any master that answers.
func troubles(ctx context.Context, place cli.MasterFlags, way cli.AccessFlags, path string, forUser bool) (*trouble.Troubles, error) {
	defer cli.ShowActivity(func() string { return "looking for the leading master" })()
	leader, leaderless := place.Leader(ctx, way)
	if leaderless == nil {
		found, err := troublesOf(ctx, leader, path, forUser)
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
			found, err := troublesOf(ctx, master, path, forUser)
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

// troublesOf queries one master. With forUser, the next steps have the SSH destinations of this computer.
func troublesOf(ctx context.Context, master cli.Endpoint, path string, forUser bool) (*trouble.Troubles, error) {
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	found := &trouble.Troubles{}
	if err := master.Get(ctx, path, found); err != nil {
		return nil, err
	}
	if forUser {
		var steps []*string
		for _, cause := range found.Troubles {
			for _, one := range append([]*trouble.Trouble{cause}, cause.Consequences...) {
				steps = append(steps, &one.Next)
			}
		}
		hostnames.Redirect(ctx, master, steps...)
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
		printTrouble(&text, one, "", colours)
		for _, consequence := range one.GetConsequences() {
			printTrouble(&text, consequence, "  - ", colours)
		}
	}
	_, err := io.WriteString(out, text.String())
	return err
}

func printTrouble(text *strings.Builder, one *trouble.Trouble, bullet string, colours bool) {
	severity, indent := severities[one.GetSeverity()], strings.Repeat(" ", len(bullet)+2)
	word := severity.word
	if colours {
		word = "\x1b[" + severity.colour + "m" + word + "\x1b[0m"
	}
	fmt.Fprintf(text, "%s%s: %s", bullet, word, target.Advise(cli.Printable(one.GetText())))
	if since := one.GetSince(); since > 0 {
		fmt.Fprintf(text, " (for %s)", cli.Age(since))
	}
	text.WriteByte('\n')
	if names := slices.Clone(one.GetAffected()); len(names) > 0 {
		for i, object := range names {
			if hostname, isAgent := strings.CutPrefix(object, "agent "); isAgent {
				names[i] = "agent " + target.HostName(hostname)
			}
		}
		fmt.Fprintf(text, "%shits: %s", indent, cli.Printable(strings.Join(names, ", ")))
		if more := int(one.GetAffectedCount()) - len(names); more > 0 {
			fmt.Fprintf(text, ", and %d more", more)
		}
		text.WriteByte('\n')
	}
	if one.GetNext() != "" {
		fmt.Fprintf(text, "%snext: %s\n", indent, target.Advise(cli.Printable(one.GetNext())))
	}
}
