package alert

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/secretapi"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/trouble"
)

// urlFlags are the flags that select the type of a receiver.
var urlFlags = []struct{ name, receiverType, usage string }{
	{"slack", alerts.Slack, "URL of an incoming webhook of Slack, Mattermost or Discord"},
	{"smtp", alerts.Email, "mail server for --email: smtps://[USER@]HOST[:PORT], or smtp://… for STARTTLS"},
	{"webhook", alerts.Webhook, "URL that receives JSON in the format of Alertmanager"},
	{"heartbeat", alerts.Heartbeat, "URL that the leading master requests every minute"},
}

func newAddCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a receiver of notifications",
		Long: `Add a chat, an email address, a webhook or a heartbeat. The masters store URLs and passwords as secrets.

To keep a URL out of the shell's history, give - and pass the URL on standard input. If --smtp has a user but no password, the
password is read from standard input.`,
		Example: `  troupe alert add team --slack=- < slack-url.txt
  troupe alert add shop --email=oncall@example.com --smtp=smtps://USER@HOST --group=/shop
  troupe alert add pager --webhook=URL --severity=critical
  troupe alert add alive --heartbeat=URL`,
		Args: cli.Arguments(1, 1, "a name"),
	}
	request := &alerts.NewReceiver{Receiver: &alerts.Receiver{}}
	receiver, set := request.Receiver, command.Flags()
	for _, flag := range urlFlags {
		set.String(flag.name, "", flag.usage)
	}
	set.StringSliceVar(&receiver.Email, "email", nil, "email addresses of the recipients, comma-separated")
	set.StringVar(&receiver.From, "from", "", "sender of emails (default: the user of --smtp if it is an address, or the first recipient)")
	set.StringVar(&receiver.Group, "group", "/", "send only the problems of apps and jobs in this group; / includes those of hosts")
	set.StringSliceVar(&receiver.Events, "events", nil, "also send finished deployments or runs of jobs: deployments, jobs or both")
	set.BoolVar(&request.Replace, "replace", false, "replace a receiver with this name, and keep its undelivered messages")
	severity := set.String("severity", "warning", "lowest severity to send: warning or critical")
	cli.AtLeader(command, flags.On(set), nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		if err := completeRequest(command, request, *severity); err != nil {
			return cli.UsageError{Err: err}
		}
		if err := readSecrets(command, request); err != nil {
			return err
		}
		changed := &alerts.AlertsChanged{}
		if err := callReceiver(command.Context(), leader, http.MethodPut, args[0], request, changed); err != nil {
			return err
		}
		if changed.UnknownTarget {
			fmt.Fprintf(command.ErrOrStderr(), "warning: the group %s has no recent tasks; check its name\n", receiver.Group)
		}
		_, err := fmt.Fprintf(command.OutOrStdout(), "added the receiver %s; check it with `troupe alert test %[1]s`\n", args[0])
		return err
	})
	return command
}

func completeRequest(command *cobra.Command, request *alerts.NewReceiver, severity string) error {
	receiver, set, given := request.Receiver, command.Flags(), 0
	for _, flag := range urlFlags {
		if set.Changed(flag.name) {
			receiver.Type, request.Url = flag.receiverType, set.Lookup(flag.name).Value.String()
			given++
		}
	}
	switch {
	case set.Changed("email") != set.Changed("smtp"):
		return errors.New("flags --email and --smtp must be used together")
	case given != 1:
		return errors.New("expected exactly one of --slack, --email, --webhook and --heartbeat")
	case severity != "warning" && severity != "critical":
		return fmt.Errorf("flag --severity: expected warning or critical, not %q", severity)
	case receiver.Group == "": // An unset variable in a script must not send everything to one team.
		return errors.New("flag --group: expected a group such as /shop")
	}
	if receiver.Group = appid.Absolute(receiver.Group); set.Changed("severity") {
		receiver.Severity = trouble.Severity(trouble.Severity_value[strings.ToUpper(severity)])
	}
	return nil
}

// readSecrets completes the URL from standard input.
func readSecrets(command *cobra.Command, request *alerts.NewReceiver) (err error) {
	fromInput := request.Url == "-"
	if fromInput {
		if request.Url, err = secretapi.ReadLine(command, "URL"); err != nil {
			return err
		}
		request.Url = strings.TrimSpace(request.Url)
	}
	server, invalid := url.Parse(request.Url)
	if invalid != nil || request.Receiver.Type != alerts.Email || server.User.Username() == "" {
		return nil // The master validates it.
	}
	if _, hasPassword := server.User.Password(); hasPassword {
		return nil
	}
	if fromInput {
		return errors.New("the URL on standard input needs the password, as in smtps://USER:PASSWORD@HOST")
	}
	password, err := secretapi.ReadLine(command, "password of "+cli.Printable(server.User.Username()))
	server.User = url.UserPassword(server.User.Username(), password)
	request.Url = server.String()
	return err
}
