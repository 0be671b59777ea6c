package marathonapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
	"github.com/troupe-project/troupe/messages/reason"
)

// This file renders the state and the reasons that Marathon reports with EmbedDiagnosis. Other versions of Marathon report none.

// Diagnosis decodes the message. Its getters also work if Marathon has sent none.
type Diagnosis struct{ *pb.Diagnosis }

// UnmarshalJSON implements json.Unmarshaler.
func (d *Diagnosis) UnmarshalJSON(text []byte) error {
	d.Diagnosis = &pb.Diagnosis{}
	return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(text, d.Diagnosis)
}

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
	return strings.TrimPrefix(fmt.Sprintf("%s, %d of %d instances", a.Status(), a.TasksRunning, a.Instances), ", ")
}

// Describe returns the text of a reason with its instructions.
func Describe(one *reason.Reason) string {
	return cli.Printable(strings.TrimSuffix(one.GetText()+". "+one.Instructions(), ". "))
}

// UnreachableHost describes the first instance on an unreachable host; empty if there is none.
func (a App) UnreachableHost() string {
	for _, task := range a.Tasks {
		if task.State == "TASK_UNREACHABLE" {
			return "an instance is on the unreachable host " + target.Host(task.Host)
		}
	}
	return ""
}

// OldInstances counts the running tasks that don't have this version.
func (a App) OldInstances(version string) (count int) {
	for _, task := range a.Tasks {
		if task.State == "TASK_RUNNING" && task.Version != version {
			count++
		}
	}
	return count
}

// HasLiveTasks reports whether an app has a task on a reachable host that hasn't ended.
func (a App) HasLiveTasks() bool {
	for _, task := range a.Tasks {
		if slices.Contains([]string{"TASK_STAGING", "TASK_STARTING", "TASK_RUNNING", "TASK_KILLING"}, task.State) {
			return true
		}
	}
	return false
}

// IsStoppedService reports whether an app is a service of Compose with 0 instances. This includes release steps.
func (a App) IsStoppedService() bool {
	return a.Labels[pb.ComposeLabel] != "" && a.Instances == 0 && !a.IsComputed()
}

// HasNoReplicas reports whether the file of an app has asked for 0 instances.
func (a App) HasNoReplicas() bool {
	return a.VersionInfo.AppliedInstances != nil && *a.VersionInfo.AppliedInstances == 0
}
