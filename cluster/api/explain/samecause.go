package explain

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/trouble"
)

// absences are the kinds that the loss of a host causes. The earliest kind in this list stands for the host.
var absences = []string{
	"agent_unreachable", "agent_disconnected", "agent_missing", "master_missing", "zookeeper_server",
	"framework_gone", "instance_missing", "dns_gone", "balancer_gone", "api_unreachable", kindServiceFailing,
}

// assignCauses sets the causes of troubles that have their keys.
func assignCauses(all []*trouble.Trouble) {
	lost := map[string]*trouble.Trouble{} // by host
	for _, one := range all {
		one.Cause = one.Key
		if rank := slices.Index(absences, one.Kind); rank >= 0 && len(one.Hosts) == 1 && one.Kind != kindServiceFailing {
			if known := lost[one.Hosts[0]]; known == nil || rank < slices.Index(absences, known.Kind) {
				lost[one.Hosts[0]] = one
			}
		}
	}
	var rest []*trouble.Trouble
	for _, one := range all {
		if cause := lostHostOf(one, lost); cause != nil {
			one.Cause = cause.Key
		} else {
			rest = append(rest, one)
		}
	}
	shareServices(all)
	shareVolumes(all)
	rest = slices.DeleteFunc(rest, func(one *trouble.Trouble) bool { return one.Cause != one.Key })
	shareCauses(rest)
	shareDisks(rest)
	shareTunnels(rest)
	shareCertificates(rest)
	causes := map[string]string{} // of the apps that can't run
	for _, one := range all {
		if slices.Contains(outages, one.Kind) && len(one.Affected) == 1 {
			causes[one.Affected[0]] = one.Cause
		}
	}
	for _, one := range rest {
		if cause := causes[strings.Join(one.Affected, "")]; cause != "" && slices.Contains(followOutages, one.Kind) {
			one.Cause = cause
		}
	}
}

// excusePlannedAbsences turns the warnings about a drained host without tasks, and about its services and volumes, into notices
// for the time of a reboot. Apps and jobs keep their severity, and so does the last instance of a service.
func (s *snapshot) excusePlannedAbsences(all []*trouble.Trouble, now time.Time) {
	planned := map[string]bool{} // by key
	for _, one := range s.expectedAbsences {
		planned[one.Key] = one.AffectedCount == 0 && !isOverdue(one.Since, now)
	}
	for _, one := range all {
		if planned[one.Cause] && one.Severity == trouble.Severity_WARNING && (slices.Contains(absences, one.Kind) || one.Kind == kindVolumeUnavailable) {
			one.Severity = trouble.Severity_NOTICE
		}
	}
}

const kindServiceFailing = "service_failing"

// failingUnit matches the systemd unit in the next step of a failing service.
var failingUnit = pattern.Of(`--unit=(\S+)`)

// unitOf returns the unit that systemd keeps restarting. It is empty for other troubles.
func unitOf(one *trouble.Trouble) string {
	if found := failingUnit().FindStringSubmatch(one.Next); found != nil && one.Kind == kindServiceFailing {
		return found[1]
	}
	return ""
}

// shareServices gives one cause to a failing service and its absence. The next step of both is the service's log, because
// starting it again doesn't help.
func shareServices(all []*trouble.Trouble) {
	for _, failing := range all {
		unit := unitOf(failing)
		if unit == "" || failing.Cause != failing.Key {
			continue
		}
		for _, one := range all {
			if one.Kind != kindServiceFailing && slices.Contains(absences, one.Kind) && slices.Equal(one.Hosts, failing.Hosts) && strings.Contains(one.Next, unit) {
				failing.Cause, one.Next = one.Cause, failing.Next
			}
		}
	}
}

const kindVolumeUnavailable = "volume_unavailable"

// awaitedVolume matches the volume in the text of an app or job that waits for it.
var awaitedVolume = pattern.Of(`waiting: (volume \S+) `)

// shareVolumes gives a job that waits for a volume the cause of that volume's problem. Chronos doesn't know its host.
func shareVolumes(all []*trouble.Trouble) {
	causes := map[string]string{} // by volume
	for _, one := range all {
		if one.Kind == kindVolumeUnavailable && len(one.Affected) > 0 {
			causes[one.Affected[0]] = one.Cause
		} else if one.Kind == kindWaits && one.Cause != one.Key { // It replaces the problem of its volume.
			if found := awaitedVolume().FindStringSubmatch(one.Text); found != nil {
				causes[found[1]] = one.Cause
			}
		}
	}
	for _, one := range all {
		if one.Kind == "job_waits" && one.Cause == one.Key {
			if found := awaitedVolume().FindStringSubmatch(one.Text); found != nil {
				one.Cause = cmp.Or(causes[found[1]], one.Cause)
			}
		}
	}
}

// shareCertificates gives one cause to the nodes whose certificate or authority is the same file with the same end.
func shareCertificates(all []*trouble.Trouble) {
	first := map[string]string{} // keys by the text without the node's name
	for _, one := range all {
		if _, problem, _ := strings.Cut(one.Text, ": "); one.Kind == "certificate" {
			one.Cause = cmp.Or(first[problem], one.Key)
			first[problem] = one.Cause
		}
	}
}

// unansweredCheck matches the text of an app whose health check gets no response.
var unansweredCheck = pattern.Of(`health check fail.*(i/o timeout|deadline exceeded)`)

// shareTunnels gives one cause to blocked tunnels, which both ends report, and to the apps whose health checks time out meanwhile.
// The cause is the host that the most others can't reach.
func shareTunnels(all []*trouble.Trouble) {
	var cause *trouble.Trouble
	for _, one := range all {
		if one.Kind == kindTunnelBlocked && (cause == nil || cmp.Or(cmp.Compare(cause.AffectedCount, one.AffectedCount), cmp.Compare(one.Key, cause.Key)) < 0) {
			cause = one
		}
	}
	if cause == nil {
		return
	}
	for _, one := range all {
		if one.Kind == kindTunnelBlocked || slices.Contains(outages, one.Kind) && unansweredCheck().MatchString(one.Text) {
			one.Cause = cause.Key
		}
	}
}

// fullDisks are the kinds that a full or read-only disk causes on a host. The earliest kind in this list stands for the disk.
var fullDisks = []string{"disk_read_only", "agent_impeded", "registry_full", "disk_filling", "tmp_full"}

// shareDisks gives one cause to the full disks of a host, which its master and its agent both report.
func shareDisks(all []*trouble.Trouble) {
	first := map[string]string{} // keys by host
	for _, kind := range fullDisks {
		for _, one := range all {
			if one.Kind == kind && len(one.Hosts) == 1 {
				one.Cause = cmp.Or(first[one.Hosts[0]], one.Key)
				first[one.Hosts[0]] = one.Cause
			}
		}
	}
}

// withoutRemovedHosts omits the services of hosts that an operator has removed. Their agents and masters are reported
// until they are removed, too.
func (s *snapshot) withoutRemovedHosts(all []*trouble.Trouble) []*trouble.Trouble {
	return slices.DeleteFunc(all, func(one *trouble.Trouble) bool {
		if !slices.Contains(optionalServices, one.Kind) || len(one.Hosts) != 1 {
			return false
		}
		return s.view.WasMarkedGone(one.Hosts[0]) || s.isRevoked != nil && s.isRevoked(one.Hosts[0])
	})
}

// optionalServices are the kinds of missing services that a cluster can do without.
var optionalServices = []string{"instance_missing", "dns_gone", "balancer_gone"}

// followOutages are the kinds that an app has because its instances don't run.
var followOutages = []string{"domain_unserved", "autoscale_no_data"}

// lostHostOf returns the trouble that stands for a lost host, if this loss explains one. Work only depends on agents.
func lostHostOf(one *trouble.Trouble, lost map[string]*trouble.Trouble) *trouble.Trouble {
	isAbsence := slices.Contains(absences, one.Kind) && one.Kind != kindServiceFailing
	needsAgent := layerOf(one) == workLayer || one.Kind == kindServiceFailing
	for _, host := range one.Hosts {
		cause := lost[host]
		if cause != nil && (isAbsence && len(one.Hosts) == 1 || needsAgent && layerOf(cause) == agentsLayer) {
			return cause
		}
	}
	return nil
}

// manyAlike is the number of apps or jobs with the same problem from which they share a cause.
const manyAlike = 3

// ownDetails are the parts of a text that differ although the cause is the same.
var ownDetails = pattern.Of(`, last on \S+: |; its deployment is waiting| \d+ of \d+ `)

// shareCauses gives one cause to many apps or jobs whose texts differ only in the names.
func shareCauses(all []*trouble.Trouble) {
	alike := map[string][]*trouble.Trouble{}
	for _, one := range all {
		if len(one.Affected) != 1 || one.AffectedCount != 1 {
			continue
		}
		noun, _, _ := strings.Cut(one.Affected[0], " ")
		if before, after, isNamed := strings.Cut(one.Text, one.Affected[0]+" "); isNamed && (noun == "app" || noun == "job") {
			text := one.Kind + before + noun + ownDetails().ReplaceAllString(after, "")
			alike[text] = append(alike[text], one)
		}
	}
	for _, same := range alike {
		if len(same) >= manyAlike {
			first := slices.MinFunc(same, func(a, b *trouble.Trouble) int { return strings.Compare(a.Key, b.Key) })
			for _, one := range same {
				one.Cause = first.Key
			}
		}
	}
}
