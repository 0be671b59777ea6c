package operator

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	maintenancev1 "github.com/troupe-project/troupe/messages/mesos/v1/maintenance"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/units"
)

func newMaintenanceCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "maintenance",
		Short: "Show and manage the maintenance schedule",
		Long: `List machines with current or scheduled maintenance. Frameworks are asked to move away from scheduled machines. When maintenance starts, tasks
that still run there are killed.`,
	})
	cli.List[*mesos.MachineInfo]{
		Columns: []cli.Column[*mesos.MachineInfo]{
			{Name: "HOST", Text: func(m *mesos.MachineInfo) string { return m.GetId().GetHostname() }},
			{Name: "IP", Text: func(m *mesos.MachineInfo) string { return m.GetId().GetIp() }},
			{Name: "STATE", State: true, Text: func(m *mesos.MachineInfo) string { return strings.ToLower(m.GetMode().String()) }},
			{Name: "FROM", Text: func(m *mesos.MachineInfo) string {
				return sinceEpoch(m.GetUnavailability().GetStart()).Local().Format(time.DateTime)
			}},
			{Name: "FOR", Text: func(m *mesos.MachineInfo) string {
				if m.GetUnavailability().GetDuration() == nil {
					return ""
				}
				return units.FormatDuration(time.Duration(m.GetUnavailability().GetDuration().GetNanoseconds()))
			}},
		},
		Message: func(m *mesos.MachineInfo) proto.Message { return m },
		Fetch: func(ctx context.Context, leader cli.Endpoint, _ []string) ([]*mesos.MachineInfo, error) {
			return scheduledMachines(ctx, leader)
		},
	}.Define(command, flags.On(command.Flags()))
	command.AddCommand(newScheduleCommand(), newCancelCommand(),
		machinesCommand("start", "Start maintenance of scheduled machines, killing their remaining tasks", "down", func(ids []*mesos.MachineID) *masterv1.Call {
			return &masterv1.Call{Type: masterv1.Call_START_MAINTENANCE.Enum(), StartMaintenance: &masterv1.Call_StartMaintenance{Machines: ids}}
		}),
		machinesCommand("stop", "End maintenance and bring machines back up", "up", func(ids []*mesos.MachineID) *masterv1.Call {
			return &masterv1.Call{Type: masterv1.Call_STOP_MAINTENANCE.Enum(), StopMaintenance: &masterv1.Call_StopMaintenance{Machines: ids}}
		}),
	)
	return command
}

// scheduledMachines returns all machines in the schedule with their states, sorted by time.
func scheduledMachines(ctx context.Context, leader cli.Endpoint) ([]*mesos.MachineInfo, error) {
	schedule, err := currentSchedule(ctx, leader)
	if err != nil {
		return nil, err
	}
	status, err := leader.MasterCall(ctx, masterv1.Call_GET_MAINTENANCE_STATUS)
	if err != nil {
		return nil, err
	}
	var all []*mesos.MachineInfo
	for _, window := range schedule.GetWindows() {
		for _, id := range window.GetMachineIds() {
			mode := mesos.MachineInfo_DRAINING
			if slices.ContainsFunc(status.GetGetMaintenanceStatus().GetStatus().GetDownMachines(), func(down *mesos.MachineID) bool { return isSameMachine(id, down) }) {
				mode = mesos.MachineInfo_DOWN
			}
			all = append(all, &mesos.MachineInfo{Id: id, Mode: &mode, Unavailability: window.GetUnavailability()})
		}
	}
	slices.SortStableFunc(all, func(a, b *mesos.MachineInfo) int {
		return sinceEpoch(a.GetUnavailability().GetStart()).Compare(sinceEpoch(b.GetUnavailability().GetStart()))
	})
	return all, nil
}

func isSameMachine(a, b *mesos.MachineID) bool {
	return strings.EqualFold(a.GetHostname(), b.GetHostname()) && a.GetIp() == b.GetIp()
}

func currentSchedule(ctx context.Context, leader cli.Endpoint) (*maintenancev1.Schedule, error) {
	answer, err := leader.MasterCall(ctx, masterv1.Call_GET_MAINTENANCE_SCHEDULE)
	return answer.GetGetMaintenanceSchedule().GetSchedule(), err
}

func updateSchedule(ctx context.Context, leader cli.Endpoint, schedule *maintenancev1.Schedule) error {
	return leader.Call(ctx, &masterv1.Call{
		Type:                      masterv1.Call_UPDATE_MAINTENANCE_SCHEDULE.Enum(),
		UpdateMaintenanceSchedule: &masterv1.Call_UpdateMaintenanceSchedule{Schedule: schedule},
	}, nil)
}

// without removes machines from a schedule, and windows that become empty.
func without(schedule *maintenancev1.Schedule, machines []*mesos.MachineID) *maintenancev1.Schedule {
	left := &maintenancev1.Schedule{}
	for _, window := range schedule.GetWindows() {
		ids := slices.DeleteFunc(slices.Clone(window.GetMachineIds()), func(id *mesos.MachineID) bool {
			return slices.ContainsFunc(machines, func(m *mesos.MachineID) bool { return isSameMachine(id, m) })
		})
		if len(ids) > 0 {
			left.Windows = append(left.Windows, &maintenancev1.Window{MachineIds: ids, Unavailability: window.GetUnavailability()})
		}
	}
	return left
}

func newScheduleCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "schedule HOST...",
		Short: "Schedule maintenance for machines",
		Long:  "Schedule maintenance for machines, replacing their previous schedule. Frameworks are asked to move away from them in time.",
		Example: `  troupe maintenance schedule node1 node2 --in=2hrs --for=30mins
  troupe maintenance schedule node1 --at='2030-01-31 22:00'`,
		Args: cli.Arguments(1, cli.Any, "hostnames of agents"),
	}
	set := flags.On(command.Flags())
	in := set.Duration("in", 0, "time until maintenance starts")
	at := set.Text("at", "", "start time, such as 2030-01-31 22:00, in the local time zone")
	duration := set.Duration("for", 0, "duration of the maintenance (default: unknown)")
	set.Lookup("for").DefValue = "" // The help describes the default.
	command.MarkFlagsMutuallyExclusive("in", "at")
	cli.AtLeader(command, set, agentNames, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		start := time.Now().Add(*in)
		if *at != "" {
			now := start
			var err error
			if start, err = units.ParseTime(*at, now); err != nil {
				return cli.UsageError{Err: fmt.Errorf("flag --at: %w", err)}
			}
			if now.Sub(start) > time.Minute { // the current time entered by a user has no seconds
				return cli.UsageError{Err: fmt.Errorf("flag --at=%s: time is in the past; leave out --at and --in to start now", *at)}
			}
		}
		outage := &mesos.Unavailability{Start: &mesos.TimeInfo{Nanoseconds: new(start.UnixNano())}}
		if set.Changed("for") {
			outage.Duration = &mesos.DurationInfo{Nanoseconds: new(int64(*duration))}
		}
		ctx := command.Context()
		machines, err := machinesOf(ctx, leader, args)
		if err != nil {
			return err
		}
		schedule, err := currentSchedule(ctx, leader)
		if err != nil {
			return err
		}
		schedule = without(schedule, machines)
		schedule.Windows = append(schedule.Windows, &maintenancev1.Window{MachineIds: machines, Unavailability: outage})
		return updateSchedule(ctx, leader, schedule)
	})
	return command
}

func newCancelCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "cancel HOST...",
		Short: "Cancel scheduled maintenance that has not started",
		Args:  cli.Arguments(1, cli.Any, "hostnames of machines"),
	}
	cli.AtLeader(command, flags.On(command.Flags()), scheduledNames, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		machines, err := scheduled(command.Context(), leader, args)
		if err != nil {
			return err
		}
		schedule, err := currentSchedule(command.Context(), leader)
		if err != nil {
			return err
		}
		return updateSchedule(command.Context(), leader, without(schedule, machines))
	})
	return command
}

// machinesCommand returns a command that makes one call for scheduled machines.
func machinesCommand(name, short, becomes string, call func([]*mesos.MachineID) *masterv1.Call) *cobra.Command {
	command := &cobra.Command{Use: name + " HOST...", Short: short, Args: cli.Arguments(1, cli.Any, "hostnames of machines")}
	cli.AtLeader(command, flags.On(command.Flags()), scheduledNames, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		machines, err := scheduled(command.Context(), leader, args)
		if err != nil {
			return err
		}
		if err := leader.Call(command.Context(), call(machines), nil); err != nil {
			return err
		}
		for _, machine := range machines {
			fmt.Fprintf(command.OutOrStdout(), "machine %s: %s\n", cli.Printable(machine.GetHostname()), becomes)
		}
		return nil
	})
	return command
}

func scheduled(ctx context.Context, leader cli.Endpoint, words []string) ([]*mesos.MachineID, error) {
	all, err := scheduledMachines(ctx, leader)
	if err != nil {
		return nil, err
	}
	agents, err := cli.AllAgents(ctx, leader)
	if err != nil {
		return nil, err
	}
	ids := map[string][]string{} // of agents, by hostname; `troupe maintenance schedule` accepts them, too
	for _, a := range agents {
		host := strings.ToLower(a.GetAgentInfo().GetHostname())
		ids[host] = append(ids[host], agentID(a))
	}
	chosen, err := cli.Choose("scheduled machine", all, func(m *mesos.MachineInfo) []string {
		return append([]string{m.GetId().GetHostname(), m.GetId().GetIp()}, ids[strings.ToLower(m.GetId().GetHostname())]...)
	}, hostnames.Listed(ctx, leader, words...))
	var machines []*mesos.MachineID
	for _, machine := range chosen {
		machines = append(machines, machine.GetId())
	}
	return machines, err
}

// scheduledNames are for shell completion.
var scheduledNames = cli.NamesOf(scheduledMachines, func(m *mesos.MachineInfo) []string { return []string{m.GetId().GetHostname()} })

// machinesOf returns the machines of agents.
func machinesOf(ctx context.Context, leader cli.Endpoint, words []string) ([]*mesos.MachineID, error) {
	agents, err := chooseAgents(ctx, leader, words)
	var ids []*mesos.MachineID
	for _, a := range agents {
		ip, _, err := net.SplitHostPort(actors.AddressOf(a.GetPid()))
		if err != nil {
			return nil, fmt.Errorf("agent %s not found, so its machine is unknown", cli.Printable(a.GetAgentInfo().GetHostname()))
		}
		id := &mesos.MachineID{Hostname: a.GetAgentInfo().Hostname, Ip: &ip}
		if !slices.ContainsFunc(ids, func(other *mesos.MachineID) bool { return isSameMachine(id, other) }) {
			ids = append(ids, id)
		}
	}
	return ids, err
}
