package alert

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/trouble"
)

func localTime(seconds int64) string { return time.Unix(seconds, 0).Format("2006-01-02 15:04 MST") }

func severityName(severity trouble.Severity) string {
	if severity == 0 {
		return ""
	}
	return strings.ToLower(severity.String())
}

// defineList makes a command print the response for a path in the format of --output.
func defineList(command *cobra.Command, path string, show func(*alerts.AlertsListed) cli.Listed) *cobra.Command {
	set := flags.On(command.Flags())
	listing := cli.DefineListing(set)
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, _ []string) error {
		return listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			answer := &alerts.AlertsListed{}
			err := call(ctx, leader, http.MethodGet, path, nil, answer)
			listed := show(answer)
			listed.Objects = json.RawMessage(codec.AppendJSON(nil, answer))
			return listed, err
		})
	})
	return command
}

var receiverColumns = []cli.Column[*alerts.Receiver]{
	{Name: "NAME", Text: (*alerts.Receiver).GetName},
	{Name: "TYPE", Text: (*alerts.Receiver).GetType},
	{Name: "TO", Text: func(r *alerts.Receiver) string { return cmp.Or(strings.Join(r.Email, ","), r.Host) }},
	{Name: "GROUP", Text: (*alerts.Receiver).GetGroup},
	{Name: "SEVERITY", Text: func(r *alerts.Receiver) string { return severityName(r.Severity) }},
	{Name: "EVENTS", Text: func(r *alerts.Receiver) string { return strings.Join(r.Events, ",") }},
	{Name: "STATUS", Text: status},
}

func status(r *alerts.Receiver) string {
	switch {
	case r.PausedBy != "":
		return "paused, because a critical problem can't be sent to " + r.PausedBy
	case r.Error != "":
		return fmt.Sprintf("failing for %s, %d waiting: %s", cli.Age(float64(r.FailingSince)), r.Waiting, r.Error)
	case r.Rejected != "":
		return "delivered in part " + cli.Age(float64(r.Delivered)) + " ago: " + r.Rejected
	case r.Delivered != 0:
		return "delivered " + cli.Age(float64(r.Delivered)) + " ago"
	}
	return "no notification yet"
}

func newListCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "list", Short: "List the receivers and the silences", Args: cli.NoArguments})
	return defineList(command, "/alerts", func(answer *alerts.AlertsListed) cli.Listed {
		listed := cli.Listed{Table: func(out io.Writer) error {
			err := cli.WriteTable(out, receiverColumns, answer.Receivers, false)
			for _, s := range answer.Silences {
				text := fmt.Sprintf("silenced until %s for the receivers in %s: %s", localTime(s.Until), s.Group, cmp.Or(s.Target, "all problems"))
				fmt.Fprintln(out, cli.Printable(text))
			}
			return err
		}}
		for _, receiver := range answer.Receivers {
			listed.Names = append(listed.Names, receiver.Name)
		}
		return listed
	})
}

var problemColumns = []cli.Column[*alerts.Problem]{
	{Name: "STARTED", Text: func(p *alerts.Problem) string { return localTime(p.Started) }},
	{Name: "ENDED", Text: func(p *alerts.Problem) string {
		if p.Ended == 0 {
			return "ongoing"
		}
		return localTime(p.Ended)
	}},
	{Name: "SEVERITY", Text: func(p *alerts.Problem) string { return severityName(p.Trouble.GetSeverity()) }},
	{Name: "PROBLEM", Text: func(p *alerts.Problem) string { return p.Trouble.GetSummary() }},
}

func newHistoryCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "history", Short: "List the problems of the last week that lasted at least a minute", Args: cli.NoArguments})
	return defineList(command, "/alerts?history=true", func(answer *alerts.AlertsListed) cli.Listed {
		listed := cli.Listed{Table: func(out io.Writer) error { return cli.WriteTable(out, problemColumns, answer.Problems, false) }}
		for _, problem := range answer.Problems {
			listed.Names = append(listed.Names, problem.Trouble.GetKey())
		}
		return listed
	})
}
