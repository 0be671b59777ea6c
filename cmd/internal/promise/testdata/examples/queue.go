package main

import (
	"fmt"
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors/framework/examples/queue"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/messages/text"
)

// queueFailover is how long jobs keep running without the queue.
const queueFailover = 7 * 24 * time.Hour

func queueCommand(o *options) *cobra.Command {
	command := &cobra.Command{Use: "queue", Short: "Run jobs that clients submit with PUT /jobs/NAME", Args: cobra.NoArgs}
	listen := command.Flags().String("listen", "127.0.0.1:8090", "address for clients; there is no authentication")
	executor := command.Flags().String("executor", "", "shell command with which agents start the queue's executor (default: the path of this program)")
	command.RunE = func(command *cobra.Command, _ []string) error {
		if *executor == "" {
			self, err := os.Executable()
			if err != nil {
				return fmt.Errorf("flag --executor is required, because the path of this program is unknown: %w", err)
			}
			*executor = "exec " + text.ShellLine(self, "job")
		}
		listener, err := net.Listen("tcp", *listen)
		if err != nil {
			return fmt.Errorf("flag --listen: %w", err)
		}
		defer listener.Close()
		fmt.Fprintf(command.OutOrStdout(), "Clients reach the queue at http://%s/jobs. Press Ctrl-C to stop.\n", listener.Addr())
		o.serve = driver.ServeOn(listener)
		_, err = o.run(command.Context(), "queue", queueFailover, queue.New(*executor))
		return err
	}
	return command
}
