package batch

import (
	"fmt"
	"iter"
	"slices"

	pb "github.com/troupe-project/troupe/messages/batch"
)

// hostRules contains Job.Hosts and Job.ExcludedHosts in a form for placement.
type hostRules struct {
	required, excluded map[string]bool
	// others is the number of tasks that remain for hosts that aren't required.
	others int
	// key is equal for jobs with the same lists of hosts. It is empty if both lists are empty.
	key string
}

func hostRulesOf(spec *pb.Job) hostRules {
	rules := hostRules{others: int(spec.Tasks)}
	if len(spec.Hosts)+len(spec.ExcludedHosts) == 0 {
		return rules
	}
	rules.required, rules.excluded, rules.key = map[string]bool{}, map[string]bool{}, fmt.Sprintf("%q %q", spec.Hosts, spec.ExcludedHosts)
	for _, host := range spec.Hosts {
		rules.required[host] = true
	}
	for _, host := range spec.ExcludedHosts {
		rules.excluded[host] = true
	}
	rules.others = max(0, rules.others-len(rules.required))
	return rules
}

func (r hostRules) allows(host string) bool {
	return !r.excluded[host] && (r.others > 0 || r.required[host])
}

// hostChoice applies the rules to the tasks of one attempt.
type hostChoice struct {
	hostRules
	chosen []string
}

// take returns how many tasks a host gets, given the number that fit on it. A required host gets one task at its first call. All other
// tasks count against others, so one task always remains for each required host.
func (c *hostChoice) take(host string, fitting int) int {
	if fitting > 0 && c.required[host] && !slices.Contains(c.chosen, host) {
		c.chosen = append(c.chosen, host)
		return 1
	}
	fitting = min(fitting, c.others)
	c.others -= fitting
	return fitting
}

// missingHost returns a required host of a job that none of the agents has; empty if all are present.
func (j *job) missingHost(agents iter.Seq[*pb.Capacity_Agent]) string {
	missing := slices.Clone(j.spec().Hosts)
	for agent := range agents {
		missing = slices.DeleteFunc(missing, func(host string) bool { return host == agent.Host })
	}
	return append(missing, "")[0]
}

// avoidedAgents returns the IDs of the agents on which the master must not collect room for a job. A demand can only exclude agents. If
// a job requires some hosts and needs more, the queue therefore chooses the other hosts itself, and excludes the rest.
func (q *queue) avoidedAgents(j *job) []string {
	avoided, choice := slices.Clone(j.progress.Avoided), hostChoice{hostRules: j.hosts}
	isMixed := len(j.hosts.required) > 0 && j.hosts.others > 0
	for agent := range q.presentAgents() {
		if !j.hosts.allows(agent.Host) || isMixed && choice.take(agent.Host, j.tasksOn(agent.Id, agent.Host, spare(agent, q.services))) == 0 {
			avoided = append(avoided, agent.Id)
		}
	}
	return avoided
}
