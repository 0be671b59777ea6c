// Package alert contains the command `troupe alert`.
package alert

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// NewCommand returns `troupe alert`.
func NewCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "alert",
		Short: "Send the cluster's problems to a chat, by email or to a webhook",
		Long: `The leading master announces a warning or critical problem of ` + "`troupe trouble`" + ` when it has lasted a minute, again daily while
it is critical, and when it is resolved. A heartbeat lets another service notice that the cluster itself is down.`,
	}
	command.AddCommand(newAddCommand(), newListCommand(), newHistoryCommand(), newTestCommand(), newDeleteCommand(), newSilenceCommand())
	return command
}

// call sends a request to the leading master. body and into can be nil.
func call(ctx context.Context, leader cli.Endpoint, method, path string, body proto.Message, into any) error {
	var text []byte
	if body != nil {
		text = codec.AppendJSON(nil, body)
	}
	err := leader.Exchange(ctx, method, path, bytes.NewReader(text), into)
	if rest.CodeOf(err) == calls.CodeUnknownPath {
		return cli.NotFound(errors.New("this cluster doesn't support notifications; upgrade its masters"))
	}
	return builtin.WithReasonOnly(err, path)
}

// callReceiver checks the name, because one with dots or slashes would change the path.
func callReceiver(ctx context.Context, leader cli.Endpoint, method, name string, body proto.Message, into any) error {
	if name == "" || strings.ContainsAny(name, "./") {
		return cli.UsageError{Err: fmt.Errorf("invalid name %q: expected lowercase letters, digits, '-' and '_'", name)}
	}
	return call(ctx, leader, method, "/alerts/"+url.PathEscape(name), body, into)
}

func receiverNames(ctx context.Context, leader cli.Endpoint) (names []string, err error) {
	listed := &alerts.AlertsListed{}
	err = call(ctx, leader, http.MethodGet, "/alerts", nil, listed)
	for _, receiver := range listed.Receivers {
		names = append(names, receiver.Name)
	}
	return names, err
}

// newReceiverCommand returns a command that sends one request for a receiver, and prints done with its name.
func newReceiverCommand(use, short, method, done string) *cobra.Command {
	command := &cobra.Command{Use: use + " NAME", Short: short, Args: cli.Arguments(1, 1, "the name of a receiver")}
	cli.AtLeader(command, flags.On(command.Flags()), receiverNames, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		if err := callReceiver(command.Context(), leader, method, args[0], nil, nil); err != nil {
			return err
		}
		_, err := fmt.Fprintf(command.OutOrStdout(), done+"\n", args[0])
		return err
	})
	return command
}

func newTestCommand() *cobra.Command {
	return newReceiverCommand("test", "Let the leading master send a test message to a receiver", http.MethodPost, "%s has accepted the test")
}

func newDeleteCommand() *cobra.Command {
	return newReceiverCommand("delete", "Remove a receiver and its undelivered messages", http.MethodDelete, "deleted the receiver %s")
}

func newSilenceCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "silence --for=DURATION [HOST|APP|GROUP|JOB]",
		Short: "Suspend notifications for a time",
		Long: `Suspend the notifications about a host, an app, a group or a job, or about everything. A problem that outlasts the silence is
announced then. Heartbeats and the resolutions of announced problems continue. --for=0 ends a silence.`,
		Example: "  troupe alert silence --for=2h host2\n  troupe alert silence --for=30m /shop/web\n  troupe alert silence --for=0 host2",
		Args:    cli.Arguments(0, 1, ""),
	}
	set := flags.On(command.Flags())
	var duration time.Duration
	set.DurationFunc("for", "", "length of the silence, such as 30m, 2h or 1d; 0 ends it", flags.Into(&duration, flags.ParseDuration))
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		if !set.Changed("for") || duration != 0 && duration < time.Second {
			return cli.UsageError{Err: errors.New("flag --for: expected a duration such as 30m, 2h or 1d, or 0")}
		}
		request, changed := &alerts.SetSilence{Seconds: int64(duration.Seconds())}, &alerts.AlertsChanged{}
		if len(args) > 0 {
			if request.Target = args[0]; request.Target == "" { // An unset variable in a script must not silence everything.
				return cli.UsageError{Err: errors.New("the target is empty; omit it to silence all problems")}
			}
			if strings.Contains(request.Target, "/") {
				request.Target = appid.Absolute(request.Target)
			}
		}
		if err := call(command.Context(), leader, http.MethodPost, "/silences", request, changed); err != nil {
			return err
		}
		target := cmp.Or(request.Target, "all problems")
		if duration == 0 {
			_, err := fmt.Fprintf(command.OutOrStdout(), "ended the silence of %s\n", target)
			return err
		}
		if changed.UnknownTarget {
			fmt.Fprintf(command.ErrOrStderr(), "warning: %s is neither the host of an agent, nor an app, group or job with recent tasks; check the name\n", target)
		}
		_, err := fmt.Fprintf(command.OutOrStdout(), "silenced %s until %s; matching current problems: %d\n", target, localTime(changed.Until), changed.Silenced)
		return err
	})
	return command
}
