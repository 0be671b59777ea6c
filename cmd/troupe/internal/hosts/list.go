package hosts

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
)

func newListCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "list",
		Short: "List the hosts with their masters, agents and SSH destinations",
		Args:  cli.NoArguments,
	}
	cli.List[*host]{
		Thing: "host",
		Columns: []cli.Column[*host]{
			{Name: "HOST", Text: func(h *host) string { return h.name }},
			{Name: "ADDRESS", Text: func(h *host) string { return h.address }},
			{Name: "MASTER", Text: func(h *host) string { return cmp.Or(h.masterState(), "-") }},
			{Name: "AGENT", State: true, Text: func(h *host) string { return cmp.Or(h.agentState(), "-") }},
			{Name: "SSH", Text: func(h *host) string { return cmp.Or(h.destination, "-") }},
		},
		Message: func(h *host) proto.Message {
			text := structpb.NewStringValue
			return &structpb.Struct{Fields: map[string]*structpb.Value{
				"name": text(h.name), "address": text(h.address), "master": text(h.masterState()), "agent": text(h.agentState()),
				"agent_id": text(h.agentID), "ssh": text(h.destination),
			}}
		},
		Fetch: func(ctx context.Context, leader cli.Endpoint, _ []string) ([]*host, error) {
			return listHosts(ctx, leader)
		},
	}.Define(command, flags.On(command.Flags()))
	return command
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
