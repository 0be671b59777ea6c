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
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// printMembers prints a row for each member of an app, also for one without a task.
func printMembers(out io.Writer, a apps.ShownApp) error {
	if a.GetMembers() == 0 {
		return nil
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nMEMBER\tROLE\tHEALTH\tVERSION\tHOST")
	for n := range a.GetMembers() {
		name := appid.Member(path.Base(a.GetId()), n)
		task := taskOfMember(a, name)
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", cli.Printable(name), memberRole(task), memberHealth(a, task), cmp.Or(task.GetVersion(), "-"),
			cli.Printable(cmp.Or(task.GetHost(), "-")))
	}
	fmt.Fprintln(table)
	return table.Flush()
}

// taskOfMember returns the task of a member. Without one, the result has only the host of the member's volumes, or is nil.
func taskOfMember(a apps.ShownApp, name string) (found *pb.Task) {
	for _, v := range a.Volumes {
		if v.MemberName == name && v.IsCurrent() {
			found = &pb.Task{Host: &v.Host}
		}
	}
	for _, task := range a.Tasks {
		if task.GetMemberName() == name {
			found = task
		}
	}
	return found
}

func memberRole(task *pb.Task) string {
	switch {
	case task.GetPrimary():
		return "primary"
	case task.GetState() == "TASK_RUNNING" && task.Primary != nil:
		return "standby"
	}
	return "-"
}

func memberHealth(a apps.ShownApp, task *pb.Task) string {
	switch {
	case task.GetId() == "" && a.GetInstances() == 0:
		return "stopped"
	case task.GetId() == "":
		return "down"
	case task.GetState() != "TASK_RUNNING":
		return strings.ToLower(strings.TrimPrefix(task.GetState(), "TASK_"))
	}
	for _, result := range task.HealthCheckResults {
		if !result.GetAlive() {
			return "unhealthy"
		}
	}
	if len(task.HealthCheckResults) == 0 {
		return "starting"
	}
	return "healthy"
}
