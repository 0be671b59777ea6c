// Package migrate contains the commands that move a Mesos cluster to Troupe: read.go reads its state, and check.go
// evaluates it.
package migrate

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/local"
)

func newCheckCommand(daemons Daemons) *cobra.Command {
	command := &cobra.Command{
		Use:   "check URL",
		Short: "Check which parts of a Mesos cluster are compatible, and list the migration steps",
		Long: `Check the masters, agents and frameworks of a running Mesos cluster, without changing anything. URL is the address of a master, or
zk://host:port,…/path. The output ends with the command that replaces each agent.

The exit status is 1 if something can't be migrated.`,
		Example: "  troupe migrate check http://mesos1:5050",
		Args:    cli.Arguments(1, 1, "the URL of a Mesos master"),
	}
	leader := defineSource(command)
	command.RunE = func(command *cobra.Command, args []string) error {
		master, err := leader(command, args[0])
		if err != nil {
			return cli.ForScripts(err)
		}
		end := cli.ShowActivity(func() string { return "checking masters, agents and frameworks" })
		f, err := read(command.Context(), master)
		end()
		if err != nil {
			return cli.ForScripts(err)
		}
		findings, steps := daemons.judge(f)
		return daemons.report(command.OutOrStdout(), f, findings, steps)
	}
	return command
}

// defineSource defines the flags for connecting to the old cluster. The returned function finds its leading master.
func defineSource(command *cobra.Command) func(command *cobra.Command, address string) (cli.Endpoint, error) {
	set := flags.On(command.Flags())
	master, way := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set)
	for _, name := range []string{"master", "context"} {
		set.Lookup(name).Hidden = true // replaced by the argument
	}
	return func(command *cobra.Command, address string) (cli.Endpoint, error) {
		if plain, encrypted := strings.CutPrefix(address, "https://"); encrypted {
			address = "http://" + plain
			if err := set.Set("ssl_enabled", "true"); err != nil {
				return cli.Endpoint{}, err
			}
		}
		if err := set.Set("master", address); err != nil {
			return cli.Endpoint{}, cli.UsageError{Err: err}
		}
		return master.Leader(command.Context(), way)
	}
}

func (daemons Daemons) report(out io.Writer, f *found, findings []finding, steps []step) error {
	tasks := 0
	for _, one := range f.Frameworks {
		tasks += len(one.Tasks)
	}
	program := "Mesos " + cli.Printable(f.Version)
	if isTroupe(f.Flags) {
		program = "Troupe"
	}
	fmt.Fprintf(out, "%s at %s: %d agents, %d frameworks, %d tasks\n", program, f.address, len(f.Agents), len(f.Frameworks), tasks)
	titles := []string{works: "Compatible", change: "Requires changes", impossible: "Not compatible"}
	last := verdict(-1)
	for _, one := range findings {
		if one.verdict != last {
			last = one.verdict
			fmt.Fprintf(out, "\n%s:\n", titles[last])
		}
		fmt.Fprintf(out, "  %s: %s\n", cli.Printable(one.what), cli.Printable(one.why))
	}
	if last == impossible {
		return cli.ExitStatus(1)
	}
	if len(steps) == 0 {
		fmt.Fprint(out, "\nMasters and agents have been migrated. Schedulers need no changes.\n")
		return nil
	}
	fmt.Fprint(out, "\nSteps, each with its rollback:\n")
	for i, one := range steps {
		fmt.Fprintf(out, "  %d. %s.\n     Rollback: %s.\n", i+1, cli.Printable(one.do), one.back)
	}
	daemons.reportAgentCommands(out, f.Agents)
	return nil
}

// Daemons describes the flags of Troupe's master and agent.
type Daemons struct {
	// Commands returns the commands of the daemons, with the flags of those that a command line names.
	Commands func(line []string) []*cobra.Command
	// Unsupported returns the flags of a Mesos master or agent whose values prevent Troupe's daemon from starting.
	Unsupported func(daemon string, values map[string]string) []string
}

// NewCommand returns the command `troupe migrate`.
func NewCommand(daemons Daemons) *cobra.Command {
	command := &cobra.Command{
		Use:   "migrate",
		Short: "Migrate a Mesos cluster to Troupe",
		Long:  "Check and migrate a running Mesos cluster. See docs/mesos/migration.md for the procedure.",
	}
	command.AddCommand(newCheckCommand(daemons), newRegistryCommand(), newBackCommand())
	return command
}

// verdict is the compatibility of a part of the cluster.
type verdict int

const (
	works verdict = iota // without changes
	change
	impossible
)

// finding is a result of the check.
type finding struct {
	verdict verdict
	what    string // masters, the hostname of an agent, or the name of a framework
	why     string
}

// step is a step of the migration.
type step struct{ do, back string }

// judge evaluates the compatibility of a cluster, using only the data read before.
func (daemons Daemons) judge(f *found) (findings []finding, steps []step) {
	findings = slices.Concat(f.judgeMasters(daemons), f.judgeAgents(daemons), f.judgeFrameworks())
	slices.SortStableFunc(findings, func(a, b finding) int { return cmp.Compare(a.verdict, b.verdict) })
	return findings, f.steps()
}

// isTroupe identifies Troupe's daemons by a flag, since they report the version of Mesos. Only Troupe's daemons have
// this flag, in every response with flags.
func isTroupe(flags map[string]string) bool { return flags["graphite_reporting_interval"] != "" }

const moved = "already migrated to Troupe"

func (f *found) judgeMasters(daemons Daemons) (findings []finding) {
	add := func(v verdict, why string, args ...any) {
		findings = append(findings, finding{v, "masters", fmt.Sprintf(why, args...)})
	}
	if isTroupe(f.Flags) {
		add(works, moved)
		return findings
	}
	if older(f.Version, 1, 0) {
		add(impossible, "Mesos %s is too old; upgrade the cluster to 1.0 or later first", f.Version)
	}
	if missing := daemons.Unsupported("master", f.Flags); len(missing) > 0 {
		add(change, "remove unsupported flags: %s", flagList(missing))
	}
	if !f.inZooKeeper() {
		add(change, "not registered in ZooKeeper: restart agents and frameworks with the address of the new master. "+
			"For several masters, use --zk instead of --masters: agents and libmesos of Mesos find a new leader only in ZooKeeper")
	}
	for _, kind := range []string{"agents", "frameworks", "http_frameworks"} {
		if f.Flags["authenticate_"+kind] == "true" {
			add(change, "start the new masters with the same --credentials file, because --authenticate_%s is set", kind)
			break
		}
	}
	if kept := describeRegistry(f.registry); kept != "" {
		add(works, "their state is migrated: %s", kept)
	}
	return findings
}

// describeRegistry counts the agents and the operators' settings in the registry.
func describeRegistry(r *local.Registry) string {
	var parts []string
	for _, part := range []struct {
		n    int
		what string
	}{
		{len(r.Agents), "agents"}, {len(r.Unreachable), "unreachable agents"}, {len(r.Gone), "agents marked gone"}, {len(r.Weights), "weights"},
		{len(r.Quotas), "quotas"}, {len(r.Machines), "machines in maintenance"},
	} {
		if part.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", part.n, part.what))
		}
	}
	return strings.Join(parts, ", ")
}

func (f *found) inZooKeeper() bool { return f.Flags["zk"] != "" }

// hasQuorum reports whether the masters belong to Troupe and use the built-in quorum.
func (f *found) hasQuorum() bool { return isTroupe(f.Flags) && f.Flags["masters"] != "" }

const onlyOneMaster = "has the address of a single master and is lost when another one leads: replace it, or start the masters with --zk and not --masters"

func (f *found) judgeAgents(daemons Daemons) (findings []finding) {
	hosts := map[finding][]string{} // agents with the same finding
	blockers := f.takeoverBlockers()
	for _, a := range f.Agents {
		add := func(v verdict, why string, args ...any) {
			key := finding{verdict: v, why: fmt.Sprintf(why, args...)}
			hosts[key] = append(hosts[key], a.Hostname)
		}
		if isTroupe(a.flags) {
			add(works, moved)
			continue
		}
		if older(a.Version, 1, 0) {
			add(impossible, "Mesos %s is too old for the new masters; upgrade it to 1.0 or later first", a.Version)
			continue
		}
		add(works, "Mesos %s registers with the new masters and keeps its tasks", a.Version)
		if f.hasQuorum() {
			add(change, onlyOneMaster)
		}
		for _, kind := range slices.Sorted(maps.Keys(blockers[a.ID])) {
			add(change, "drain it before you replace it, because troupe agent can't take over %s: %s", kind, strings.Join(blockers[a.ID][kind], ", "))
		}
		if a.trouble != nil {
			add(change, "flags are unknown, so its command is missing: give troupe agent all its flags, and run `troupe config check agent` on the host")
		}
		if missing := daemons.Unsupported("agent", a.flags); len(missing) > 0 {
			add(change, "when replacing it with troupe agent, remove unsupported flags: %s", flagList(missing))
		}
		if master := a.flags["master"]; f.inZooKeeper() && master != "" && !strings.HasPrefix(master, zookeeper.Scheme) && !strings.HasPrefix(master, "file:") {
			add(change, "--master is an address instead of a ZooKeeper URL: restart it with the address of the new masters")
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(hosts), func(a, b finding) int { return cmp.Compare(a.why, b.why) }) {
		all := hosts[key]
		slices.Sort(all)
		key.what = "agent " + all[0]
		if n := len(all); n > 1 {
			key.what = fmt.Sprintf("%d agents (%s…)", n, all[0])
		}
		findings = append(findings, key)
	}
	return findings
}

// takeoverBlockers returns the names of the running workloads that only mesos-agent can manage, by agent ID and kind.
func (f *found) takeoverBlockers() map[string]map[string][]string {
	all := map[string]map[string][]string{}
	for _, one := range f.Frameworks {
		for _, w := range slices.Concat(one.Executors, one.Tasks) {
			kind := w.blockerKind()
			if kind == "" || w.ID != "" && w.ExecutorID != "" { // Tasks with an executor run in its container.
				continue
			}
			if all[w.AgentID] == nil {
				all[w.AgentID] = map[string][]string{}
			}
			all[w.AgentID][kind] = append(all[w.AgentID][kind], fmt.Sprintf("%s of %s", cmp.Or(w.ID, w.ExecutorID), one.Name))
		}
	}
	return all
}

// blockerKind returns why an agent refuses to take over a workload (isolation/checkpoint/mesosexecutors.go), or "".
func (w workload) blockerKind() string {
	switch {
	case w.Type == "DEFAULT":
		return "pods"
	case w.Container.Type == "DOCKER":
	case w.Container.Mesos.Image != nil:
		return "Mesos containers with an image"
	case slices.ContainsFunc(w.Container.Networks, func(network struct{ Name string }) bool { return network.Name != "" }):
		return "Mesos containers with their own network"
	}
	return ""
}

func flagList(names []string) string { return "--" + strings.Join(names, ", --") }

// oldestMarathon is the first version with a supported storage format.
const oldestMarathonMajor, oldestMarathonMinor = 1, 4

func (f *found) judgeFrameworks() (findings []finding) {
	for _, one := range f.Frameworks {
		add := func(v verdict, why string, args ...any) {
			findings = append(findings, finding{v, "framework " + one.Name, fmt.Sprintf(why, args...)})
		}
		switch {
		case !one.Connected:
			add(change, "scheduler is disconnected and has %d tasks: start the scheduler, or tear down the framework", len(one.Tasks))
		case one.PID != "" && !isTroupe(f.Flags):
			add(works, "reconnects with libmesos; the new masters must be able to reach %s", actors.AddressOf(one.PID))
		case isTroupe(f.Flags): // It is already migrated.
		default:
			add(works, "reconnects over HTTP")
		}
		if f.hasQuorum() && strings.HasPrefix(one.PID, "scheduler-") { // the name that libmesos gives to schedulers
			add(change, onlyOneMaster)
		}
		if len(one.Tasks) > 0 && one.FailoverTimeout == 0 {
			add(change, "failover_timeout is 0, so its %d tasks are killed whenever it disconnects", len(one.Tasks))
		}
		if len(one.Tasks) > 0 && !one.Checkpoint {
			add(change, "checkpointing is disabled, so its %d tasks are killed when their agents restart", len(one.Tasks))
		}
		switch {
		case one.marathon != nil && older(one.marathon.Version, oldestMarathonMajor, oldestMarathonMinor):
			add(change, "can stay; `troupe marathon import` copies its apps, because the storage format of Marathon %s is not supported", one.marathon.Version)
		case one.marathon != nil:
			add(works, "Marathon %s can stay, or `troupe marathon` with the same --zk replaces it and keeps its tasks", one.marathon.Version)
		case one.isCalled("chronos"):
			add(works, "Chronos can stay, or `troupe chronos` with the same --zk_hosts and --zk_path takes over its jobs")
		}
	}
	return findings
}

// steps returns the remaining migration steps from docs/mesos/migration.md.
func (f *found) steps() (steps []step) {
	if !isTroupe(f.Flags) {
		steps = f.stepsOfMasters()
	}
	if !isTroupe(f.Flags) || slices.ContainsFunc(f.Agents, func(a agent) bool { return !isTroupe(a.flags) }) {
		steps = append(steps, replaceAgents)
	}
	return steps
}

func (f *found) stepsOfMasters() []step {
	save := step{"Save the masters' state: troupe migrate registry " + f.address + " registry.backup", "nothing to undo"}
	if !f.inZooKeeper() {
		return []step{
			save,
			{"Stop the schedulers, then the master", "start the master, then the schedulers"},
			{"Restore the masters' state, troupe restore --work_dir=DIR registry.backup, and start troupe master with that --work_dir",
				"stop it, and start the old master"},
			{"Restart the agents with --master=NEW:5050, then start the schedulers with it", "restart them with the old address"},
		}
	}
	place := zookeeper.Hide(f.Flags["zk"])
	return []step{
		save,
		{"Restore the masters' state: troupe restore --zk=" + place + " registry.backup", "nothing to undo"},
		{"Start the new masters next to the old ones: troupe master --zk=" + place + " --quorum=" + cmp.Or(f.Flags["quorum"], "1") + " …; they are standby masters",
			"stop them"},
		{"Stop the old standby masters, then the old leading master: agents and frameworks connect to the new leading master",
			"start the old masters, and stop the new ones"},
	}
}

var replaceAgents = step{"Replace the agents one by one: stop mesos-agent, and run the agent's command from a new check. It reports tasks that it can't take over",
	"start mesos-agent again"}

// older compares the first two numbers of versions. Unknown versions don't count as old.
func older(version string, major, minor int) bool {
	first, rest, _ := strings.Cut(version, ".")
	second, _, _ := strings.Cut(rest, ".")
	a, wrongA := strconv.Atoi(first)
	b, wrongB := strconv.Atoi(second)
	return wrongA == nil && wrongB == nil && (a < major || a == major && b < minor)
}
