package tasks

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/messages/chronos"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/routing"
)

func newPsCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "ps",
		Short: "List running tasks with their resource usage",
		Long: `List the tasks of a cluster that have not finished, with their resource usage.

With --long, list their states and full ids instead, for use with troupe cat, tail and kill. With --all, include finished tasks that the
master still keeps.`,
		Args: cli.NoArguments,
	})
	all := command.Flags().BoolP("all", "a", false, "include finished tasks; implies --long")
	long := command.Flags().BoolP("long", "l", false, "list states and full ids")
	asMesos := command.Flags().Bool("mesos", false, "print only the columns of mesos-ps")
	command.Flags().Lookup("mesos").Hidden = true // The name mesos-ps sets it.
	cli.WithLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, _ []string) error {
		list := taskList{master: leader, out: bufio.NewWriter(command.OutOrStdout()), all: *all, long: *all || *long, asMesos: *asMesos}
		return list.print(command.Context())
	})
	return command
}

// taskList is the output of `troupe ps`. It requests the tasks separately for each framework and prints them
// immediately, since there may be a million.
type taskList struct {
	master    cli.Endpoint
	out       *bufio.Writer
	all, long bool
	asMesos   bool

	hostnames map[string]string // by agent ID
	names     map[string]string // the names of the hosts, by agent ID
	usages    map[usageKey]usage
	begun     func() // ends the progress message
}

func (l *taskList) print(ctx context.Context) error {
	frameworks, err := l.prepare(ctx)
	if err != nil {
		return err
	}
	defer l.out.Flush()
	if l.long {
		longRow(l.out, "STATE", "FRAMEWORK ID", "SLAVE", "TASK ID")
	} else {
		l.row("USER", "FRAMEWORK", "TASK", "SLAVE", "MEM", "TIME", "CPU (allocated)", "HOST", "APP OR JOB")
	}
	l.out.Flush()
	l.begun = cli.ShowActivity(func() string { return "waiting for the list of tasks" })
	defer l.begun()
	for _, framework := range frameworks {
		if err := l.printTasks(ctx, framework.GetFrameworkInfo()); err != nil {
			return err
		}
	}
	return nil
}

// prepare requests the frameworks and the additional data for the list.
func (l *taskList) prepare(ctx context.Context) ([]*masterv1.Response_GetFrameworks_Framework, error) {
	defer cli.ShowActivity(func() string { return "waiting for " + l.master.Name() })()
	listAgents := cli.Ahead(func() (*masterv1.Response, error) { return l.master.MasterCall(ctx, masterv1.Call_GET_AGENTS) })
	answer, err := l.master.MasterCall(ctx, masterv1.Call_GET_FRAMEWORKS)
	if err != nil {
		return nil, err
	}
	frameworks := answer.GetGetFrameworks().GetFrameworks()
	if l.all {
		frameworks = append(frameworks, answer.GetGetFrameworks().GetCompletedFrameworks()...)
	}
	if answer, err = listAgents(); err != nil {
		return nil, err
	}
	agents := answer.GetGetAgents().GetAgents()
	l.hostnames, l.names = map[string]string{}, map[string]string{}
	for _, agent := range agents {
		info := agent.GetAgentInfo()
		l.hostnames[info.GetId().GetValue()] = info.GetHostname()
		l.names[info.GetId().GetValue()] = target.HostName(routing.HostName(info.GetAttributes(), info.GetHostname()))
	}
	if !l.long {
		l.usages = measure(ctx, l.master, agents)
	}
	return frameworks, nil
}

func (l *taskList) printTasks(ctx context.Context, framework *mesos.FrameworkInfo) error {
	defer l.out.Flush()
	id := framework.GetId().GetValue()
	return l.master.EachTask(ctx, id, func(task cli.TaskState) error {
		l.begun()
		if l.long {
			if l.all || !task.Ended() {
				longRow(l.out, task.State, id, l.hostnames[task.AgentID], task.ID)
			}
			return nil
		}
		// Unreachable tasks have no usage data. mesos-ps omits them as well.
		if !task.Ended() && task.State != mesos.TaskState_TASK_UNREACHABLE.String() {
			u := l.usages[usageKey{id, task.Executor()}]
			l.row(framework.GetUser(), framework.GetName(), task.Name, l.hostnames[task.AgentID], u.mem(), u.time(), u.cpus(),
				l.names[task.AgentID], ownerOf(task))
		}
		return nil
	})
}

// ownerOf returns the name of a task's app or job, as other commands accept it.
func ownerOf(task cli.TaskState) string {
	if job, isJob := strings.CutPrefix(task.Name, chronos.TaskPrefix); isJob {
		return job
	}
	return cmp.Or(tasklogs.AppOf(task.ID), "-")
}

// usage is the usage of one executor in an agent's /monitor/statistics.
type usage struct {
	ExecutorID  string `json:"executor_id"`
	FrameworkID string `json:"framework_id"`
	Statistics  struct {
		CPUsLimit  *float64 `json:"cpus_limit"`
		CPUsSoft   *float64 `json:"cpus_soft_limit"`
		SystemSecs *float64 `json:"cpus_system_time_secs"`
		UserSecs   *float64 `json:"cpus_user_time_secs"`
		MemRSS     *float64 `json:"mem_rss_bytes"`
		MemLimit   *float64 `json:"mem_limit_bytes"`
		Timestamp  float64  `json:"timestamp"`
	} `json:"statistics"`

	host string
}

type usageKey struct{ framework, executor string }

// askedAtOnce is the number of agents that are queried concurrently.
const askedAtOnce = 64

// measure queries all agents with tasks. The list contains no usage data for agents that don't answer.
func measure(ctx context.Context, e cli.Endpoint, agents []*masterv1.Response_GetAgents_Agent) map[usageKey]usage {
	usages := map[usageKey]usage{}
	var mu sync.Mutex
	var all errgroup.Group
	all.SetLimit(askedAtOnce)
	for _, agent := range agents {
		if !agent.GetActive() || len(agent.GetAllocatedResources()) == 0 {
			continue
		}
		all.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
			defer cancel()
			var list []usage
			if at, err := e.Access.Agent(agent.GetPid()); err != nil || at.Get(ctx, "/monitor/statistics", &list) != nil {
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			for _, u := range list {
				u.host = agent.GetAgentInfo().GetHostname()
				usages[usageKey{u.FrameworkID, u.ExecutorID}] = u
			}
			return nil
		})
	}
	all.Wait()
	return usages
}

// widths are the column widths of mesos-ps, which has one more column without a limit.
var widths = []int{10, 15, 20, 15, 18, 16}

// row prints cells. As in mesos-ps, long texts in the first columns are truncated with "...".
func (l *taskList) row(cells ...string) {
	if l.asMesos {
		cells = cells[:len(widths)+1]
	}
	var line strings.Builder
	for i, cell := range cells {
		cell = cli.Printable(cell)
		if i >= len(widths) {
			fmt.Fprintf(&line, "%-15s  ", cell)
			continue
		}
		if letters := []rune(cell); len(letters) >= widths[i] {
			cell = string(letters[:widths[i]-4]) + "..."
		}
		fmt.Fprintf(&line, "%-*s", widths[i], cell)
	}
	fmt.Fprintln(l.out, strings.TrimRight(line.String(), " "))
}

// longRow prints complete cells. Only the last one can contain spaces.
func longRow(out io.Writer, state, framework, hostname, task string) {
	fmt.Fprintf(out, "%-16s  %-41s  %-15s  %s\n", state, cli.Printable(framework), cli.Printable(hostname), cli.Printable(task))
}

func (u usage) mem() string {
	if u.Statistics.MemRSS == nil || u.Statistics.MemLimit == nil {
		return "-"
	}
	return mesosSize(*u.Statistics.MemRSS) + "/" + mesosSize(*u.Statistics.MemLimit)
}

func (u usage) time() string {
	if u.Statistics.SystemSecs == nil || u.Statistics.UserSecs == nil {
		return "-"
	}
	used := time.Duration((*u.Statistics.SystemSecs + *u.Statistics.UserSecs) * float64(time.Second))
	return fmt.Sprintf("%02d:%02d:%09.6f", int(used.Hours()), int(used.Minutes())%60, (used % time.Minute).Seconds())
}

// cpus formats the CPU limit of the executor or, without a limit, its request.
func (u usage) cpus() string {
	for _, allocated := range []*float64{u.Statistics.CPUsLimit, u.Statistics.CPUsSoft} {
		if allocated != nil {
			return fmt.Sprint(*allocated)
		}
	}
	return "-"
}

// mesosSize formats a number of bytes like mesos-ps.
func mesosSize(bytes float64) string {
	for _, unit := range []string{"B", "KB", "MB"} {
		if bytes < 1024 {
			return fmt.Sprintf("%.1f %s", bytes, unit)
		}
		bytes /= 1024
	}
	return fmt.Sprintf("%.1f GB", bytes)
}
