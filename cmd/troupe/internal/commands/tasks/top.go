package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

func newTopCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "top [APP | GROUP | JOB | HOST]",
		Short: "Show resource usage, live or of the last week",
		Long: `Show total, allocated and used resources of the cluster, and the tasks with the highest usage. The view is updated continuously on a
terminal, and printed once otherwise. Tasks that share an executor are combined under the id of the executor.

With --since or a name, show the history instead: requests, latency and usage, the worst minutes, and the deployments, restarts and
problems of that time. Hosts keep each minute for a day, and each quarter hour for a week.`,
		Example: "  troupe top\n  troupe top --since=12h /shop/web",
		Args:    cli.Arguments(0, 1, "an app, a group, a job or a host"),
	})
	set := flags.On(command.Flags())
	by := set.Text("by", "cpus", "sort order: cpus or mem")
	since, until := taskoutput.Age(time.Hour), taskoutput.Age(0)
	set.Var(&since, "since", "show the history of this last period, such as 12h or 7d, or since a time such as '2026-12-01 08:00'")
	set.Var(&until, "until", "omit the history of this last period, such as 8h, or after a time")
	listing := cli.DefineListing(set)
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		if err := set.OneOf("by", "cpus", "mem"); err != nil {
			return cli.UsageError{Err: err}
		}
		if len(args) > 0 || slices.ContainsFunc([]string{"since", "until", "output", "watch"}, set.Changed) {
			if until >= since {
				return cli.UsageError{Err: errors.New("--since must be before --until")}
			}
			query := historyQuery{name: strings.Join(args, ""), since: time.Duration(since), until: time.Duration(until), byMemory: *by == "mem"}
			return listing.Print(command, func(ctx context.Context) (cli.Listed, error) { return query.fetch(ctx, leader) })
		}
		top, out := &topView{leader: leader, byMemory: *by == "mem"}, command.OutOrStdout()
		if cli.IsScreen(out) {
			return cli.Watch(command.Context(), out, top.show)
		}
		if err := top.show(command.Context(), io.Discard, false); err != nil {
			return err
		}
		select { // The usage is the difference between two samples.
		case <-time.After(time.Second):
		case <-command.Context().Done():
		}
		return top.show(command.Context(), out, false)
	})
	return command
}

// topView stores the last sample.
type topView struct {
	leader   cli.Endpoint
	byMemory bool
	last     map[usageKey]usage
}

// taskUsage is a line of the view.
type taskUsage struct {
	usageKey
	usage
	cpus      float64 // in use since the last sample
	framework string
}

func (v *topView) show(ctx context.Context, out io.Writer, colours bool) error {
	names, err := v.leader.Directory(ctx)
	if err != nil {
		return err
	}
	agents := slices.Collect(maps.Values(names.Agents))
	now := measure(ctx, v.leader, agents)
	tasks := make([]taskUsage, 0, len(now))
	for key, u := range now {
		tasks = append(tasks, taskUsage{key, u, u.since(v.last[key]), names.Framework(key.framework)})
	}
	v.last = now
	slices.SortFunc(tasks, func(a, b taskUsage) int {
		byCPUs, byMemory := cmp.Compare(b.cpus, a.cpus), cmp.Compare(b.memory(), a.memory())
		if v.byMemory {
			byCPUs, byMemory = byMemory, byCPUs
		}
		return cmp.Or(byCPUs, byMemory, cli.Natural(a.executor, b.executor))
	})
	fmt.Fprintln(out, summary(agents, tasks))
	fmt.Fprintln(out)
	return cli.WriteTable(out, []cli.Column[taskUsage]{
		{Name: "TASK", Text: func(t taskUsage) string { return t.executor }},
		{Name: "FRAMEWORK", Text: func(t taskUsage) string { return t.framework }},
		{Name: "HOST", Text: func(t taskUsage) string { return t.host }},
		{Name: "CPUS", Right: true, Text: func(t taskUsage) string { return fmt.Sprintf("%.2f", t.cpus) }},
		{Name: "OF", Right: true, Text: func(t taskUsage) string { return t.usage.cpus() }},
		{Name: "MEM", Right: true, Text: func(t taskUsage) string { return cli.Megabytes(t.memory() / (1 << 20)) }},
		{Name: "OF", Right: true, Text: func(t taskUsage) string {
			if t.Statistics.MemLimit == nil {
				return ""
			}
			return cli.Megabytes(*t.Statistics.MemLimit / (1 << 20))
		}},
	}, tasks, colours)
}

// summary formats the totals for the cluster.
func summary(agents []*masterv1.Response_GetAgents_Agent, tasks []taskUsage) string {
	var cpus, givenCPUs, usedCPUs, mem, givenMem, usedMem float64
	for _, agent := range agents {
		cpus += cli.Capacity(agent.GetTotalResources(), "cpus")
		givenCPUs += cli.Capacity(agent.GetAllocatedResources(), "cpus")
		mem += cli.Capacity(agent.GetTotalResources(), "mem")
		givenMem += cli.Capacity(agent.GetAllocatedResources(), "mem")
	}
	for _, task := range tasks {
		usedCPUs += task.cpus
		usedMem += task.memory()
	}
	return fmt.Sprintf("agents: %d   cpus: %s, %s allocated, %.2f in use   memory: %s, %s allocated, %s in use", len(agents),
		cli.Number(cpus), cli.Number(givenCPUs), usedCPUs, cli.Megabytes(mem), cli.Megabytes(givenMem), cli.Megabytes(usedMem/(1<<20)))
}

func (u usage) memory() float64 {
	if u.Statistics.MemRSS == nil {
		return 0
	}
	return *u.Statistics.MemRSS
}

// since returns the average number of CPUs in use since an earlier sample, which can be missing.
func (u usage) since(last usage) float64 {
	now, before := u.Statistics, last.Statistics
	if now.SystemSecs == nil || now.UserSecs == nil || before.SystemSecs == nil || before.UserSecs == nil || now.Timestamp <= before.Timestamp {
		return 0
	}
	return max(0, *now.SystemSecs+*now.UserSecs-*before.SystemSecs-*before.UserSecs) / (now.Timestamp - before.Timestamp)
}
