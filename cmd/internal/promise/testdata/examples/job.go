package main

import (
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/custom"
	"github.com/troupe-project/troupe/cmd/driver"
)

// jobCommand is the queue's executor, which agents start for each job.
func jobCommand() *cobra.Command {
	return &cobra.Command{
		Use: "job", Short: "Run a job of the queue, as its executor", Args: cobra.NoArgs, Hidden: true,
		RunE: func(command *cobra.Command, _ []string) error {
			return driver.RunExecutor(command.Context(), driver.ExecutorOptions{Work: driver.Shell}, jobExecutor{})
		},
	}
}

// jobExecutor forwards the output of its job to the queue.
type jobExecutor struct{ custom.Worker }

func (jobExecutor) Receive(s *custom.Session, msg actors.Message) {
	if line, ok := msg.(*wrapperspb.BytesValue); ok {
		s.SendMessage(line.GetValue())
	}
}
