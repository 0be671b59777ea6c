package hosts

import (
	"cmp"
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
)

func newListCommand(others Commands) *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "list",
		Short: "List the hosts with their masters, agents, SSH destinations and allocated resources",
		Args:  cli.NoArguments,
	})
	listing := cli.DefineListing(flags.On(command.Flags()))
	atCluster(command, others, func(_ context.Context, c *cluster, _ []string) error {
		return listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			_, all, err := c.list(ctx)
			listed := cli.Listed{Table: func(out io.Writer) error { return cli.WriteTable(out, columns, all, false) }}
			var objects []map[string]string
			for _, h := range all {
				listed.Names = append(listed.Names, h.name)
				objects = append(objects, map[string]string{
					"name": h.name, "address": h.address, "master": h.masterState(), "agent": h.agentState(), "agent_id": h.agentID, "ssh": h.destination,
				})
			}
			listed.Objects = objects
			return listed, err
		})
	})
	return command
}

var columns = []cli.Column[*host]{
	{Name: "HOST", Text: func(h *host) string { return h.name }},
	{Name: "ADDRESS", Text: func(h *host) string { return h.address }},
	{Name: "MASTER", Text: func(h *host) string { return cmp.Or(h.masterState(), "-") }},
	{Name: "AGENT", Text: func(h *host) string { return cmp.Or(h.agentState(), "-") }},
	{Name: "SSH", Text: func(h *host) string { return cmp.Or(h.destination, "-") }},
	{Name: "CPUS", Right: true, Text: allocated("cpus", cli.Number)},
	{Name: "MEM", Right: true, Text: allocated("mem", cli.Megabytes)},
	{Name: "DISK", Right: true, Text: allocated("disk", cli.Megabytes)},
}

// allocated returns the text of a column with the allocated and the total amount of a resource.
func allocated(name string, format func(float64) string) func(*host) string {
	return func(h *host) string {
		if h.agent == nil {
			return "-"
		}
		return format(cli.Capacity(h.agent.GetAllocatedResources(), name)) + "/" + format(cli.Capacity(h.agent.GetTotalResources(), name))
	}
}

// masterState is empty without a master.
func (h *host) masterState() string {
	switch {
	case h.master == nil:
		return ""
	case h.master.Leading:
		return "leads"
	case !h.master.Present:
		return "is missing"
	case h.master.Joining:
		return "joins"
	}
	return "follows"
}

// agentState is empty without an agent.
func (h *host) agentState() string {
	switch {
	case h.agentID == "":
		return ""
	case h.agent == nil:
		return "unreachable"
	case h.agent.DrainInfo != nil:
		return cli.StateName(h.agent.DrainInfo.GetState(), "")
	case h.agent.GetDeactivated():
		return "deactivated"
	case !h.agent.GetActive():
		return "disconnected"
	}
	return "active"
}
