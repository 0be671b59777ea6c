package cli

import (
	"testing"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/flags"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// These functions had other signatures in e4025927 than in 9d8de443. Calls written for either release must work.
func TestReleasedCalls(t *testing.T) {
	run := func(*cobra.Command, Endpoint, []string) error { return nil }
	for _, define := range []func(*cobra.Command, *flags.Set){
		func(command *cobra.Command, set *flags.Set) { AtLeader(command, set, nil, run) },
		func(command *cobra.Command, set *flags.Set) { WithLeader(command, set, nil, run) },
		func(command *cobra.Command, set *flags.Set) { AtLeader(command, set, nil, run).IsNamed() },
		func(command *cobra.Command, set *flags.Set) { WithLeader(command, set, nil, run).IsNamed() },
	} {
		command := &cobra.Command{}
		set := flags.On(command.Flags())
		define(command, set)
		var task *mesos.TaskID
		flags.MessageVar(set, &task, "task", "ID of a task")
		flags.MessageVar(set, &task, "other", "ID of another task", "value")
		config := ""
		if _, err := set.Complete([]string{`MESOS_TASK={"value":"a"}`}, &config); err != nil || task.GetValue() != "a" {
			t.Errorf("got %v, %v", task, err)
		}
		if _, err := set.Complete(nil, &config, &config); err != nil || command.RunE == nil {
			t.Errorf("the command is incomplete: %v", err)
		}
	}
}
