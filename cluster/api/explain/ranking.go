package explain

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/messages/trouble"
)

// Layers of a cluster. Problems in one layer cause problems in the following ones.
const (
	mastersLayer = iota
	agentsLayer
	servicesLayer // frameworks, DNS, balancers
	workLayer     // apps, jobs, tasks
)

var layers = map[string]int{
	"no_leader": mastersLayer, "master_missing": mastersLayer, trouble.KindMasterOutside: mastersLayer, "zookeeper_server": mastersLayer, "zookeeper_hangs": mastersLayer, "registry_full": mastersLayer, kindLeaderClock: mastersLayer,
	"agent_unreachable": agentsLayer, "agent_disconnected": agentsLayer, "agent_missing": agentsLayer, "agent_cut_off": agentsLayer, "agent_impeded": agentsLayer, "agent_down": agentsLayer,
	"docker_away": agentsLayer, "disk_read_only": agentsLayer, trouble.KindDiskHangs: agentsLayer, "plugin_missing": agentsLayer, "agent_restarts": agentsLayer, "tmp_full": agentsLayer, "proxy_dead": agentsLayer, "firewall_blocks": agentsLayer, "network_unreadable": agentsLayer,
	"app_failing": workLayer, kindWaits: workLayer, kindNoOffers: workLayer, "deployment_waits": workLayer, "job_failing": workLayer, "job_waits": workLayer,
	"app_unready": workLayer, "deployment_stuck": workLayer, "domain_unserved": workLayer, "job_overdue": workLayer, kindVolumeUnavailable: workLayer, "task_unknown": workLayer,
	"app_flapping": workLayer, "port_unserved": workLayer, "agents_uncovered": workLayer, "autoscale_no_data": workLayer, "autoscale_at_maximum": workLayer,
	"task_failing": workLayer, "tasks_failing": workLayer, "task_slow": workLayer,
	"batch_blocked": workLayer, "batch_unreachable": workLayer, "batch_failed": workLayer,
}

func layerOf(t *trouble.Trouble) int {
	if layer, known := layers[t.Kind]; known {
		return layer
	}
	return servicesLayer
}

const (
	// detectionLag is how much earlier than its cause a consequence may be detected.
	detectionLag = 30 * time.Second
	// causationTime is how long after its cause a consequence may appear.
	causationTime = 2 * time.Minute
)

// sortTroubles puts the most severe troubles first, and causes before consequences: a cause ranks as high as the
// worst of its consequences.
func sortTroubles(all []*trouble.Trouble) {
	var critical [workLayer + 1][]float64 // when critical troubles of each layer began
	for _, one := range all {
		if one.Severity == trouble.Severity_CRITICAL {
			critical[layerOf(one)] = append(critical[layerOf(one)], one.Since)
		}
	}
	for _, times := range critical {
		slices.Sort(times)
	}
	rank := map[*trouble.Trouble]trouble.Severity{}
	for _, one := range all {
		rank[one] = one.Severity
		if one.Severity != trouble.Severity_WARNING || one.Since == 0 {
			continue // Notices are about intended states.
		}
		for _, times := range critical[layerOf(one)+1:] {
			first, _ := slices.BinarySearch(times, one.Since-detectionLag.Seconds())
			if first < len(times) && times[first] <= one.Since+causationTime.Seconds() {
				rank[one] = trouble.Severity_CRITICAL
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *trouble.Trouble) int {
		return cmp.Or(cmp.Compare(rank[b], rank[a]), cmp.Compare(layerOf(a), layerOf(b)), cmp.Compare(b.Severity, a.Severity),
			cmp.Compare(b.AffectedCount, a.AffectedCount))
	})
}
