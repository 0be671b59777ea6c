package explain

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// The rules in this file treat these kinds specially.
const (
	kindServiceFailing    = "service_failing"
	kindVolumeUnavailable = "volume_unavailable"
)

// assignCauses sets the causes of troubles that have their keys.
func assignCauses(all []*trouble.Trouble) {
	for _, one := range all {
		one.Cause = one.Key
	}
	lost := firstOnEachHost(all, kinds.Kind.IsAbsence)
	for _, one := range all {
		if cause := lostHostOf(one, lost); cause != nil {
			one.Cause = cause.Key
		}
	}
	shareServices(all)
	follow(all, kindUnattended, kindFrameworkGone)
	follow(all, "domain_unreachable", "no_balancer", "balancer_blocked")
	shareVolumes(all)
	rest := slices.DeleteFunc(slices.Clone(all), func(one *trouble.Trouble) bool { return one.Cause != one.Key })
	shareReasons(rest)
	shareDisks(rest)
	shareTunnels(rest)
	causes := map[string]string{} // of the apps that can't run
	for _, one := range all {
		if kinds.Of(one).Grouping == kinds.Outage && len(one.Affected) == 1 {
			causes[one.Affected[0]] = one.Cause
		}
	}
	for _, one := range rest {
		if cause := causes[strings.Join(one.Affected, "")]; cause != "" && kinds.Of(one).Grouping == kinds.FollowsOutage {
			one.Cause = cause
		}
	}
}

// firstOnEachHost returns one trouble of the selected kinds for each host. Of several, it chooses the one with the lowest kinds.Rank.
func firstOnEachHost(all []*trouble.Trouble, selected func(kinds.Kind) bool) map[string]*trouble.Trouble {
	first := map[string]*trouble.Trouble{}
	for _, one := range all {
		if len(one.Hosts) != 1 || !selected(kinds.Of(one)) {
			continue
		}
		if known := first[one.Hosts[0]]; known == nil || kinds.Rank(one) < kinds.Rank(known) {
			first[one.Hosts[0]] = one
		}
	}
	return first
}

// lostHostOf returns the trouble of a lost host that has caused another trouble, or nil. The problems of tasks and services follow
// only from a lost agent, not from a lost master on the same host.
func lostHostOf(one *trouble.Trouble, lost map[string]*trouble.Trouble) *trouble.Trouble {
	kind := kinds.Of(one)
	needsAgent := kind.Layer == kinds.Work || one.Kind == kindServiceFailing
	for _, host := range one.Hosts {
		cause := lost[host]
		if cause != nil && (kind.IsAbsence() && len(one.Hosts) == 1 || needsAgent && kinds.Of(cause).Layer == kinds.Hosts) {
			return cause
		}
	}
	return nil
}

// excusePlannedAbsences turns the warnings about a drained host without tasks, and about its services and volumes, into notices
// for the time of a reboot. Apps and jobs keep their severity, and so does the last instance of a service.
func (s *snapshot) excusePlannedAbsences(all []*trouble.Trouble, now time.Time) {
	planned := map[string]bool{} // by key
	for _, one := range s.expectedAbsences {
		planned[one.Key] = one.AffectedCount == 0 && !isOverdue(one.Since, now)
	}
	for _, one := range all {
		if kind := kinds.Of(one); planned[one.Cause] && one.Severity == trouble.Severity_WARNING && kind.Grouping != kinds.Outage && kind.Grouping != kinds.FollowsOutage {
			one.Severity = kind.Least
		}
	}
}

// shareServices gives one cause to a failing service and its absence. The next step of both is the service's log, because
// starting it again doesn't help.
func shareServices(all []*trouble.Trouble) {
	for _, failing := range all {
		if failing.Kind != kindServiceFailing || failing.Cause != failing.Key {
			continue
		}
		for _, one := range all {
			if one.Unit == failing.Unit && kinds.Of(one).IsAbsence() && slices.Equal(one.Hosts, failing.Hosts) {
				failing.Cause, one.Next, one.Step = one.Cause, failing.Next, failing.Step
			}
		}
	}
}

// follow assigns a cause to the troubles of the kind consequence. They get the cause of a critical trouble that has one of causeKinds
// and the same observer.
func follow(all []*trouble.Trouble, consequence string, causeKinds ...string) {
	causes := map[string]string{} // by observer
	for _, one := range all {
		if one.Severity == trouble.Severity_CRITICAL && slices.Contains(causeKinds, one.Kind) {
			causes[one.Observer] = cmp.Or(causes[one.Observer], one.Cause)
		}
	}
	for _, one := range all {
		if one.Kind == consequence {
			one.Cause = cmp.Or(causes[one.Observer], one.Cause)
		}
	}
}

// shareVolumes gives a job that waits for a volume the cause of that volume's problem. The job's problem has no host, because Chronos
// doesn't know where the volume is.
func shareVolumes(all []*trouble.Trouble) {
	causes := map[string]string{} // by volume
	for _, one := range all {
		// If an app waits for the volume, only the app's problem is reported.
		if one.Volume != "" && (one.Kind == kindVolumeUnavailable || one.Kind == kindWaits && one.Cause != one.Key) {
			causes[one.Volume] = one.Cause
		}
	}
	for _, one := range all {
		if one.Kind == "job_waits" && one.Cause == one.Key {
			one.Cause = cmp.Or(causes[one.Volume], one.Cause)
		}
	}
}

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
		if one.Kind == kindTunnelBlocked || one.Reason == kinds.ReasonNoResponse {
			one.Cause = cause.Key
		}
	}
}

// shareDisks gives one cause to the full disks of a host, which its master and its agent both report.
func shareDisks(all []*trouble.Trouble) {
	isFull := func(kind kinds.Kind) bool { return kind.Grouping == kinds.FullDisk }
	first := firstOnEachHost(all, isFull)
	for _, one := range all {
		if len(one.Hosts) == 1 && isFull(kinds.Of(one)) {
			one.Cause = first[one.Hosts[0]].Key
		}
	}
}

// manyAlike is the least number of apps or jobs with the same reason that share a cause. Hosts with the same reason always do.
const manyAlike = 3

// shareReasons gives one cause to the troubles of one kind that have the same reason.
func shareReasons(all []*trouble.Trouble) {
	type class struct{ kind, noun, reason, lacks, output string }
	alike := map[class][]*trouble.Trouble{}
	for _, one := range all {
		if noun, _ := one.Object(); one.Reason != "" && one.AffectedCount <= 1 {
			same := class{one.Kind, noun, one.Reason, one.Lacks, one.Output}
			alike[same] = append(alike[same], one)
		}
	}
	for class, same := range alike {
		if len(same) >= manyAlike || kinds.Named(class.kind).Layer == kinds.Hosts {
			first := slices.MinFunc(same, func(a, b *trouble.Trouble) int { return strings.Compare(a.Key, b.Key) })
			for _, one := range same {
				one.Cause = first.Key
			}
		}
	}
}

// withoutRemovedHosts omits the missing services of hosts that an operator has removed. It keeps the problems of their agents and
// masters, which need their own removal.
func (s *snapshot) withoutRemovedHosts(all []*trouble.Trouble) []*trouble.Trouble {
	return slices.DeleteFunc(all, func(one *trouble.Trouble) bool {
		if len(one.Hosts) != 1 || kinds.Of(one).Grouping != kinds.OptionalService {
			return false
		}
		return s.view.WasMarkedGone(one.Hosts[0]) || s.isRevoked != nil && s.isRevoked(one.Hosts[0])
	})
}
