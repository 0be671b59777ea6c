package slurm

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
)

// hostGroup is a line of sinfo: hosts that agree in the printed fields.
type hostGroup []host

func (g hostGroup) names() string {
	var names []string
	for _, h := range g {
		names = append(names, h.name)
	}
	return strings.Join(names, ",")
}

// counts returns the sums of the allocated, idle, other and total amounts.
func (g hostGroup) counts(amounts func(host) (used, total int)) string {
	var allocated, idle, all int
	for _, h := range g {
		used, total := amounts(h)
		if all += total; h.outage == "" {
			allocated, idle = allocated+used, idle+total-used
		}
	}
	return fmt.Sprintf("%d/%d/%d/%d", allocated, idle, all-allocated-idle, all)
}

func (g hostGroup) cpuCounts() string {
	return g.counts(func(h host) (int, int) { return h.usedCPUs(), int(h.total.cpus) })
}

func (g hostGroup) nodeCounts() string {
	return g.counts(func(h host) (int, int) { return min(h.usedCPUs(), 1), 1 })
}

// hostFields separate the lines of sinfo, and sumFields summarize them.
var (
	hostFields = []field[hostGroup]{
		{"%P", "partition", "PARTITION", always[hostGroup](partition + "*")},
		{"%R", "partitionname", "PARTITION", always[hostGroup](partition)},
		{"%a", "available", "AVAIL", always[hostGroup]("up")},
		{"%l", "time", "TIMELIMIT", always[hostGroup]("infinite")},
		{"%f", "features", "AVAIL_FEATURES", always[hostGroup]("(null)")},
		{"%n", "nodehost", "HOSTNAMES", func(g hostGroup) string { return g[0].name }},
		{"%T", "statelong", "STATE", func(g hostGroup) string { return g[0].state() }},
		{"%t", "statecompact", "STATE", func(g hostGroup) string { return shortHostStates[g[0].state()] }},
		{"%c", "cpus", "CPUS", func(g hostGroup) string { return fmt.Sprint(int(g[0].total.cpus)) }},
		{"%m", "memory", "MEMORY", func(g hostGroup) string { return fmt.Sprint(int(g[0].total.mem)) }},
		{"%G", "gres", "GRES", func(g hostGroup) string { return gresText(g[0].total.gpus, "", "(null)") }},
	}
	sumFields = []field[hostGroup]{
		{"%D", "nodes", "NODES", func(g hostGroup) string { return fmt.Sprint(len(g)) }},
		{"%N", "nodelist", "NODELIST", hostGroup.names},
		{"%C", "cpusstate", "CPUS(A/I/O/T)", hostGroup.cpuCounts},
		{"%F", "nodeaiot", "NODES(A/I/O/T)", hostGroup.nodeCounts},
	}
)

// hostListing contains the options of sinfo.
type hostListing struct {
	listing
	names, states     []string
	byNode, summarize bool
}

func defineSinfo(set *pflag.FlagSet) func(invocation) error {
	var l hostListing
	l.define(set)
	set.BoolVarP(&l.byNode, "Node", "N", false, "print a line for each host")
	set.BoolVarP(&l.summarize, "summarize", "s", false, "print one line")
	set.BoolP("all", "a", true, "include all partitions")
	set.FuncP("nodes", "n", "select these hosts", flags.Into(&l.names, expandHosts))
	set.FuncP("states", "t", "select hosts in these states: idle, mix, alloc, drain, down", func(list string) error {
		for _, state := range cli.SplitList(strings.ToLower(list)) {
			state = cmp.Or(shortHostStates[state], map[string]string{"no_respond": "down"}[state], state)
			if l.states = append(l.states, state); !slices.Contains(slices.AppendSeq(strings.Fields(otherHostStates), maps.Values(shortHostStates)), state) {
				return fmt.Errorf("the state %s is not supported", state)
			}
		}
		return nil
	})
	return func(call invocation) error {
		if len(call.args) > 0 {
			return fmt.Errorf("unexpected argument %q", call.args[0])
		}
		hosts, err := call.hosts(l.names)
		columns, formatErr := l.columns(l.defaultFormat(hosts))
		if err = cmp.Or(err, formatErr); err != nil {
			return err
		}
		return writeListing(call.OutOrStdout(), l.listing, columns, slices.Concat(hostFields, sumFields), l.group(hosts, columns))
	}
}

// hosts returns all hosts. It also replaces the alternative names of hosts in selected by the names that sinfo lists.
func (call invocation) hosts(selected []string) ([]host, error) {
	c, err := call.client()
	if err != nil {
		return nil, err
	}
	copy(selected, hostnames.Listed(call.Context(), c.Leader, selected...))
	return allHosts(call.Context(), c)
}

func (l *hostListing) defaultFormat(hosts []host) string {
	width := 9
	for _, h := range hosts {
		width = max(width, len(h.name))
	}
	switch node := fmt.Sprintf("%%%dN %%.6D %%.9P ", width); {
	case l.summarize:
		return "%9P %.5a %.10l %.16F %N"
	case l.byNode && l.long:
		return node + "%.11T %.4c %.8m %G"
	case l.byNode:
		return node + "%6t"
	case l.long:
		return "%9P %.5a %.10l %.6D %.11T %N"
	}
	return cmp.Or(os.Getenv("SINFO_FORMAT"), "%9P %.5a %.10l %.6D %.6t %N")
}

func (l *hostListing) group(hosts []host, columns []column) (groups []hostGroup) {
	positions := map[string]int{}
	for _, h := range hosts {
		if !allows(l.names, h.name) || !allows(l.states, shortHostStates[h.state()]) {
			continue
		}
		key := ""
		for _, c := range columns {
			if f, err := findField(hostFields, c.key); err == nil {
				key += f.value(hostGroup{h}) + "\n"
			}
		}
		if at, found := positions[key]; found && !l.byNode {
			groups[at] = append(groups[at], h)
		} else {
			positions[key] = len(groups)
			groups = append(groups, hostGroup{h})
		}
	}
	return groups
}
