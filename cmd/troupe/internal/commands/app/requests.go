package app

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// keptRequest contains the printed fields of a line of the access log.
type keptRequest struct {
	Time                                             time.Time
	Status                                           int
	Wait                                             float64 `json:"wait_ms"`
	Client, Method, Host, Path, App, Instance, Error string
}

var requestColumns = []cli.Column[keptRequest]{
	{Name: "TIME", Text: func(r keptRequest) string { return r.Time.Local().Format(time.DateTime) }},
	{Name: "STATUS", Text: func(r keptRequest) string { return strconv.Itoa(r.Status) }},
	{Name: "WAIT", Text: func(r keptRequest) string { return fmt.Sprintf("%.2fs", r.Wait/1000) }},
	{Name: "APP", Text: func(r keptRequest) string { return r.App }},
	{Name: "INSTANCE", Text: func(r keptRequest) string { return cmp.Or(r.Instance, "-") }},
	{Name: "CLIENT", Text: func(r keptRequest) string { return r.Client }},
	{Name: "REQUEST", Text: func(r keptRequest) string { return r.Method + " " + r.Host + r.Path }},
	{Name: "ERROR", Text: func(r keptRequest) string { return r.Error }},
}

// requestQuery returns the parameters of /request-log for the flags of a command.
func requestQuery(options taskoutput.Options, id string, isGroup bool) url.Values {
	query := url.Values{"app": {appid.Absolute(id)}, "grep": {options.Grep}}
	if isGroup {
		query["group"], query["app"] = query["app"], nil
	}
	for name, age := range map[string]time.Duration{"since": options.Since, "until": options.Until} {
		if age > 0 {
			query.Set(name, strconv.FormatInt(max(1, time.Now().Add(-age).Round(time.Second).Unix()), 10))
		}
	}
	if options.Lines > 0 {
		query.Set("last", strconv.Itoa(options.Lines))
	}
	return query
}

// printRequests prints the failed and slow requests of an app or a group. exists is called if there are none.
func printRequests(command *cobra.Command, leader cli.Endpoint, id string, isGroup bool, exists func() error) error {
	options := taskoutput.Of(command)
	if options.Follow || options.Previous || options.Lines == 0 {
		return cli.UsageError{Err: errors.New("--requests can't be used with --follow, --previous or --lines=0")}
	}
	if err := options.Check(); err != nil {
		return err
	}
	var kept struct {
		Requests        []keptRequest
		Failures, Notes []string
	}
	if err := leader.Get(command.Context(), "/request-log?"+requestQuery(options, id, isGroup).Encode(), &kept); cli.IsNotFound(err) {
		return errors.New("this cluster keeps no requests; upgrade it")
	} else if err != nil {
		return err
	}
	if len(kept.Requests) > 0 {
		if err := cli.WriteTable(command.OutOrStdout(), requestColumns, kept.Requests, false); err != nil {
			return err
		}
	} else if len(kept.Failures) == 0 {
		if err := exists(); cli.IsNotFound(err) {
			return err
		}
		kept.Notes = append(kept.Notes, "the load balancers have no matching request that failed or waited for over a second")
	}
	for _, note := range kept.Notes {
		fmt.Fprintln(command.ErrOrStderr(), cli.Printable(note))
	}
	if len(kept.Failures) > 0 {
		return errors.New(cli.Printable(strings.Join(kept.Failures, "; ")))
	}
	return nil
}
