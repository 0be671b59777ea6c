package app

import (
	"cmp"
	"fmt"
	"io"
	"path"
	"strings"
	"text/tabwriter"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// printMembers prints a row for each member of an app, also for one without a task.
func printMembers(out io.Writer, a apps.ShownApp) error {
	if a.Members == 0 {
		return nil
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nMEMBER\tROLE\tHEALTH\tVERSION\tHOST")
	for n := range int32(a.Members) {
		name := appid.Member(path.Base(a.ID), n)
		task := taskOfMember(a, name)
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", cli.Printable(name), memberRole(task), memberHealth(a, task), cmp.Or(task.Version, "-"),
			cli.Printable(cmp.Or(task.Host, "-")))
	}
	fmt.Fprintln(table)
	return table.Flush()
}

// taskOfMember returns the task of a member. Without one, the result has only the host of the member's volumes.
func taskOfMember(a apps.ShownApp, name string) (found marathonapi.Task) {
	for _, v := range a.Volumes {
		if v.MemberName == name && v.IsCurrent() {
			found.Host = v.Host
		}
	}
	for _, task := range a.Tasks {
		if task.MemberName == name {
			found = task
		}
	}
	return found
}

func memberRole(task marathonapi.Task) string {
	switch {
	case task.IsPrimary():
		return "primary"
	case task.Primary != nil && task.State == "TASK_RUNNING":
		return "standby"
	}
	return "-"
}

func memberHealth(a apps.ShownApp, task marathonapi.Task) string {
	switch {
	case task.ID == "" && a.Instances == 0:
		return "stopped"
	case task.ID == "":
		return "down"
	case task.State != "TASK_RUNNING":
		return strings.ToLower(strings.TrimPrefix(task.State, "TASK_"))
	}
	for _, result := range task.HealthCheckResults {
		if !result.Alive {
			return "unhealthy"
		}
	}
	if len(task.HealthCheckResults) == 0 {
		return "starting"
	}
	return "healthy"
}
