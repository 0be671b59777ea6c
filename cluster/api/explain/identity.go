package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/api/internal/troublegroup"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/trouble"
)

// outages are the kinds that explain why an app or job doesn't run as it should. It has one of them at a time, and they
// replace each other, so they share a key.
var outages = []string{
	"app_failing", kindWaits, kindNoOffers, "agents_uncovered", "deployment_waits", "deployment_stuck", "app_unready", "app_flapping",
	"job_failing", "job_waits", "job_quota", "job_overdue",
}

// identify completes the hosts, keys and summaries of troubles. Until then, Key contains their source, if any.
func (s *snapshot) identify(all []*trouble.Trouble) {
	seen := map[string]int{}
	for _, one := range all {
		s.nameHosts(one)
		one.Key += subjectOf(one)
		if seen[one.Key]++; seen[one.Key] > 1 {
			one.Key += fmt.Sprintf(" (%d)", seen[one.Key])
		}
		one.Summary = withoutOutput(one)
	}
}

func subjectOf(one *trouble.Trouble) string {
	rank := slices.Index(absences, one.Kind)
	object := ""
	if len(one.Affected) > 0 && rank < 0 && one.Kind != "no_balancer" {
		switch noun, _, _ := strings.Cut(one.Affected[0], " "); noun {
		case "app", "job", "volume", "agent", "task":
			object = one.Affected[0]
		}
	}
	switch {
	case unitOf(one) != "":
		return one.Kind + " " + strings.Join(one.Hosts, " ") + " " + unitOf(one)
	case rank >= 0 && layerOf(one) == agentsLayer:
		return "agent " + strings.Join(one.Hosts, " ")
	case object != "" && slices.Contains(outages, one.Kind):
		return object
	}
	return strings.TrimSpace(one.Kind + " " + cmp.Or(object, strings.Join(one.Hosts, " ")))
}

// sshHost matches the host of a next step.
var sshHost = pattern.Of(`^ssh ([\w.:-]+) `)

// lostRun matches the host in the text of a job whose last run was lost with its agent.
var lostRun = pattern.Of(`, last on (\S+): the agent has been unreachable since `)

// awaitedHosts matches the hosts in the text of an app, job or volume that waits for their copies of volumes.
var awaitedHosts = pattern.Of(`because one may have a later generation: ([^;]+)`)

// nameHosts uses the names of agents for the hosts of a trouble, because masters and services use other names.
// A trouble without hosts is on the host of its next step.
func (s *snapshot) nameHosts(one *trouble.Trouble) {
	if found := sshHost().FindStringSubmatch(one.Next); found != nil && len(one.Hosts) == 0 && one.Kind != "no_standby" {
		one.Hosts = []string{found[1]}
	}
	if one.Kind == "job_failing" {
		if found := lostRun().FindStringSubmatch(one.Text); found != nil {
			one.Hosts = []string{found[1]}
		}
	}
	if one.Kind == kindWaits || one.Kind == "job_waits" || one.Kind == kindVolumeUnavailable {
		if found := awaitedHosts().FindStringSubmatch(one.Text); found != nil {
			one.Hosts = append(one.Hosts, strings.Split(found[1], ", ")...)
		}
	}
	for n, host := range one.Hosts {
		one.Hosts[n] = s.namesOf(host)[0]
	}
}

// addressOf returns the host and port at which an agent's node listens.
func addressOf(a *view.Agent) string {
	_, address, _ := strings.Cut(a.Fact.Pid, "@")
	address, _, _ = strings.Cut(address, "#")
	return address
}

// groupOf returns the group of a trouble that a framework reports. It is empty if the trouble affects several groups.
func groupOf(f *view.Framework, one *trouble.Trouble) string {
	return cmp.Or(secrets.FrameworkGroup(f.Fact.Framework), troublegroup.Of(one))
}

// quotation matches the end of a text that quotes a status update, a check or a deployer's framework. These can contain
// output of tasks. The second group is an exit status at the start of the quotation.
var quotation = pattern.Of(`(?s)(, last on \S*|health check fails|scaled automatically|has failed \d+ times|the last one|isn't running yet| reports): ` +
	`((?:Command|Container) (?:exited with status \d+|terminated with signal [\w /-]*\w(?: \([a-z ]+\))*))?.*`)

// knownCauses are Troupe's own phrases in quotations, with the words that a summary has for them. The first match counts.
var knownCauses = []struct{ phrase, summary string }{
	{", since its health checks failed", "its health checks failed"},
	{"Task was killed since health check failed", "its health checks failed"},
	{"Memory limit exceeded", "it exceeded its memory limit"},
	{"failed to pull image", "its image can't be pulled"},
	{"Failed to launch container", "its container can't be started"},
}

// withoutOutput returns the text of a trouble without output of tasks.
func withoutOutput(one *trouble.Trouble) string {
	at := quotation().FindStringSubmatchIndex(one.Text)
	if at == nil {
		return one.Text
	}
	short := one.Text[:max(at[3], at[5])]
	if strings.HasSuffix(short, " reports") {
		return short + " a problem"
	}
	short = strings.TrimSuffix(short, "; the last one")
	for _, cause := range knownCauses {
		if strings.Contains(one.Text[at[3]:], cause.phrase) {
			return short + ", because " + cause.summary
		}
	}
	return short
}
