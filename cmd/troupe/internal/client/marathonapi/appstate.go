package marathonapi

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
	"github.com/troupe-project/troupe/messages/reason"
)

// This file renders the state and the reasons that Marathon reports with EmbedDiagnosis. Other versions of Marathon report none.

// Reason returns the first reason with one of the codes; nil if there is none.
func (a App) Reason(codes ...string) *reason.Reason {
	return reason.Find(a.Diagnosis.GetReasons(), codes...)
}

// Obstacle returns the first blocking reason that has none of the codes; nil if there is none.
func (a App) Obstacle(except ...string) *reason.Reason {
	return reason.Obstacle(a.Diagnosis.GetReasons(), except...)
}

// Status returns the state of an app with its main reason; empty if Marathon reports none.
func (a App) Status() string {
	if main := cmp.Or(a.Obstacle(), a.Reason(appstate.Starting)); main != nil {
		return cli.Printable(a.State + ": " + main.Text)
	}
	return cli.Printable(a.State)
}

// StatusAndCount returns a text such as "running, 2 of 2 instances".
func (a App) StatusAndCount() string {
	return strings.TrimPrefix(fmt.Sprintf("%s, %d of %d instances", a.Status(), a.Running, a.GetInstances()), ", ")
}

// Describe returns the text of a reason with its instructions.
func Describe(one *reason.Reason) string {
	return cli.Printable(strings.TrimSuffix(one.GetText()+". "+one.Instructions(), ". "))
}

// UnreachableHost describes the first instance on an unreachable host; empty if there is none.
func (a App) UnreachableHost() string {
	for _, task := range a.Tasks {
		if task.GetState() == "TASK_UNREACHABLE" {
			return "an instance is on the unreachable host " + target.Host(task.GetHost())
		}
	}
	return ""
}
