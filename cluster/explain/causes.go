package explain

import (
	"fmt"
	"slices"
)

// cause is the identifier of a reason for programs, and the advice for users.
type cause struct{ word, advice string }

// causes contains all reasons why frameworks don't get offers for agents, in the order in which they are shown. First
// come those that users can change with a setting or a call, then those that the framework must resolve itself, and
// last those that require more machines or patience. The allocator's own reasons are defined in
// actors/allocator/rule.go.
var causes = []cause{
	{"ended", "A removed framework must subscribe again without its previous id."},
	{"framework_ended", "Fix the cause, then start the framework again."},
	{"token", "Start it with a valid token. To create one, use `troupe token create`."},
	{"volume", "See the hosts and problems of volumes in `troupe volume list`."},
	{"too_small", "Request less, or change the constraints or volumes that keep it on this host."},
	{"inactive", "Check that its process is running and can reach this master. It gets offers again when it subscribes."},
	{"no_roles", "Subscribe it with a role."},
	{"whitelist", "Add the host to the file in the master's --whitelist."},
	{DrainFailed, "Repair the set and drain the agent again, or use `troupe drain --ignore_disruption_limit`. To keep the agent, use `troupe reactivate`."},
	{DisruptionLimit, "The drain fails after ten minutes without progress. `troupe drain --ignore_disruption_limit` doesn't wait, and `troupe reactivate` cancels it."},
	{"deactivated", "To undo this, use `troupe reactivate`."},
	{"agent_impeded", "Free or repair the disk of its work_dir. It is offered again a few seconds later."},
	{"draining", "When it is drained, `troupe reactivate` makes it available again."},
	{"down", "To end maintenance, use `troupe maintenance stop`."},
	{"max_executors", "Stop tasks on it, or increase --max_executors_per_agent of the master."},
	{"quota", "Change quotas with `troupe quota`, and see the consumption in `troupe roles`."},
	{"reserved", "Remove the reservation with `troupe unreserve`, or subscribe the framework with its role."},
	{"in_use", "Add agents, stop tasks, or limit what a role may use with `troupe quota`."},
	{"gpu", "Give the framework the capability GPU_RESOURCES, or start the master with --filter_gpu_resources=false."},
	{"region", "Give the framework the capability REGION_AWARE."},
	{"capability", "Check the capabilities in its FrameworkInfo."},
	{"multi_role", "Upgrade the agent, which doesn't support the framework's protocol."},
	{"hierarchical_role", "Upgrade the agent, which doesn't support hierarchical roles."},
	{"constraint", "Check the constraints in its subscription and the agent's --attributes."},
	{"min_allocatable", "Check --min_allocatable_resources of the master and the offer filters of the framework."},
	{"suppressed", "It revives offers when it has tasks to launch. If it should have some now, check its log."},
	{"offered", "It may hold them for a task that doesn't fit: compare the task's resources and ports with those of the agents. To rescind unanswered offers, set --offer_timeout for the master."},
	{"held", "To rescind unanswered offers, set --offer_timeout for the master."},
	{"filter", "It declined offers that don't fit its tasks: compare their resources with those of the agents. It can revive offers earlier."},
	{"maintenance", "The maintenance schedule is part of the offer, so frameworks may decline it."},
	{"agent_disconnected", "Check that the agent is running and can reach the master."},
	{"unreachable", "Check that the host is up and that its agent can reach the master. If it won't return, use `troupe drain --mark_gone`."},
	{"agent_inactive", ""},
	{"no_agents", "Start agents with `troupe agent --master=…`."},
	{"no_frameworks", ""},
	{"nothing_free", "Add agents, or stop other tasks."},
	{"recovering", "Offers begin when most agents have re-registered, or ten minutes after the failover."},
	{"turn", "The next allocation offers it according to fair shares (see --allocation_interval)."},
	{"unsubscribed", "The framework left this role, but still uses resources of it."},
}

func rank(word string) int {
	at := slices.IndexFunc(causes, func(c cause) bool { return c.word == word })
	if at < 0 {
		return len(causes)
	}
	return at
}

// because returns a reason with the advice for its cause.
func because(word, format string, args ...any) *Reason {
	reason := &Reason{Cause: word}
	reason.Text, reason.Values = sentence(format, args...)
	if at := rank(word); at < len(causes) {
		reason.Advice = causes[at].advice
	}
	return reason
}

// count returns a number with its noun.
func count(n int, noun string) string {
	if n == 1 {
		return fmt.Sprintf("%d %s", n, noun)
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// others returns the text that follows an example: " and 3 others".
func others(n int) string {
	switch n {
	case 0:
		return ""
	case 1:
		return " and 1 other"
	}
	return fmt.Sprintf(" and %d others", n)
}
