package kinds

import (
	"strings"

	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Up to version 0.2.0, problems had their details only in texts. This file is the only one that parses them.

// UpgradeReported derives the fields of a problem from its text, if an outdated agent or framework has reported it. Current versions
// always set a summary, so it leaves such problems unchanged.
func UpgradeReported(one *trouble.Trouble) {
	if one.Summary != "" {
		return
	}
	one.Summary, one.Output = withoutOutput(one.Text)
	one.Hosts = hostsOf(one)
	if one.Kind == "service_failing" || Of(one).IsAbsence() {
		one.Unit = submatch(unit().FindStringSubmatch(one.Next))
	}
	one.Volume = submatch(awaitedVolume().FindStringSubmatch(one.Text))
	switch noun, name := one.Object(); {
	case unansweredCheck().MatchString(one.Text):
		one.Reason = ReasonNoResponse
	case noun == "app", noun == "job":
		one.Reason = ownDetails().ReplaceAllString(strings.Replace(one.Text, noun+" "+name+" ", "", 1), "")
	case one.Kind == "certificate":
		one.Reason = one.Text
	case noun == "volume":
		one.Volume = name
	}
}

// UpgradeStored sets the observer of a problem that an outdated master has stored. Its summary begins with the agent or framework.
func UpgradeStored(one *trouble.Trouble) {
	if source, _, found := strings.Cut(one.Summary, ": "); found && one.Observer == "" {
		one.Observer = source
	}
}

var (
	sshHost = pattern.Of(`^ssh ([\w.:-]+) `)
	unit    = pattern.Of(`(?:--unit=|systemctl .* )(\S+)`)
	// lostRun matches the host in the text of a job whose last run was lost with its agent.
	lostRun = pattern.Of(`, last on (\S+): the agent has been unreachable since `)
	// awaitedHosts matches the hosts in the text of an app, job or volume that waits for their copies of volumes.
	awaitedHosts    = pattern.Of(`because one may have a later generation: ([^;]+)`)
	awaitedVolume   = pattern.Of(`waiting: volume (\S+) `)
	unansweredCheck = pattern.Of(`health check fail.*(i/o timeout|deadline exceeded)`)
	// ownDetails are the parts of a text that differ although the reason is the same.
	ownDetails = pattern.Of(`, last on \S+: |; its deployment is waiting|\b\d+ of \d+ `)
	// quotation matches the end of a text that quotes a status update or a check. The second group is an exit status at the
	// start of the quotation.
	quotation = pattern.Of(`(?s)(, last on \S*|health check fails|scaled automatically): ` +
		`((?:Command|Container) (?:exited with status \d+|terminated with signal [\w /-]*\w(?: \([a-z ]+\))*))?.*`)
)

func submatch(found []string) string {
	if found == nil {
		return ""
	}
	return found[1]
}

func hostsOf(one *trouble.Trouble) []string {
	if host := submatch(lostRun().FindStringSubmatch(one.Text)); host != "" && one.Kind == "job_failing" {
		return []string{host}
	}
	if hosts := submatch(awaitedHosts().FindStringSubmatch(one.Text)); hosts != "" && one.Output == "" {
		return append(one.Hosts, strings.Split(hosts, ", ")...)
	}
	if host := submatch(sshHost().FindStringSubmatch(one.Next)); host != "" && len(one.Hosts) == 0 {
		return []string{host}
	}
	return one.Hosts
}

// knownCauses are Troupe's own phrases in quotations, with the words that a summary has for them. The first match counts.
var knownCauses = []struct{ phrase, summary string }{
	{", since its health checks failed", "its health checks failed"},
	{"Task was killed since health check failed", "its health checks failed"},
	{"Memory limit exceeded", "it exceeded its memory limit"},
	{"failed to pull image", "its image can't be pulled"},
	{"Failed to launch container", "its container can't be started"},
}

func withoutOutput(text string) (summary, output string) {
	at := quotation().FindStringSubmatchIndex(text)
	if at == nil {
		return text, ""
	}
	summary, output = text[:max(at[3], at[5])], strings.TrimSuffix(text[at[3]+len(": "):], "; its deployment is waiting")
	for _, cause := range knownCauses {
		if strings.Contains(output, cause.phrase) {
			return summary + ", because " + cause.summary, output
		}
	}
	return summary, output
}
