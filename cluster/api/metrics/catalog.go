package metrics

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// row maps metrics of a snapshot to a Prometheus metric. In keys, {label:a|b} matches one of these words, and {label}
// any text. Both become labels. Names that end with _total are counters.
type row struct {
	key, name, help string
	scale           float64 // 0: 1
}

const (
	megabyte    = 1 << 20
	millisecond = 1e-3
)

// catalog contains a row for every metric of masters and agents. Other metrics are exported with a name that is derived
// from their key.
var catalog = []row{
	{"master/uptime_secs", "troupe_master_uptime_seconds", "Time since the master started.", 0},
	{"master/elected", "troupe_master_elected", "1 if this master is the leader.", 0},
	{"master/slaves_{state:connected|disconnected|active|inactive|unreachable}", "troupe_master_agents", "Agents by state. Connected agents are also active or inactive.", 0},
	{"master/frameworks_{state:connected|disconnected|active|inactive}", "troupe_master_frameworks", "Frameworks by state. Connected frameworks are also active or inactive.", 0},
	{"master/outstanding_offers", "troupe_master_offers_outstanding", "Offers without a response.", 0},
	{"master/troubles/{severity:critical|warning|notice}", "troupe_troubles", "Problems in the cluster by severity; `troupe trouble` lists them.", 0},
	{"master/snapshots/{volume}/age_secs", "troupe_snapshot_age_seconds", "Age of the last snapshot of a volume, or of the state.", 0},
	{"master/snapshots/{volume}/duration_secs", "troupe_snapshot_duration_seconds", "Time that the last snapshot took.", 0},
	{"master/snapshots/{volume}/size_bytes", "troupe_snapshot_size_bytes", "Size of the files in the last snapshot.", 0},
	{"master/snapshots/{volume}/pause_secs", "troupe_snapshot_pause_seconds", "Time for which the last snapshot paused the volume's tasks.", 0},
	{"master/operator_event_stream_subscribers", "troupe_master_event_subscribers", "Subscribers to the master's events.", 0},
	{"master/tasks_{state:staging|starting|running|killing|unreachable}", "troupe_master_tasks", "Active tasks by state.", 0},
	{"master/tasks_{state:finished|failed|killed|lost|error|dropped|gone|gone_by_operator}", "troupe_master_tasks_ended_total", "Terminated tasks by final state.", 0},
	{"master/task_{state}/source_{source}/reason_{reason}", "troupe_master_task_ends_total", "Terminated tasks by state, source and reason.", 0},

	{"{daemon:master|slave}/cpus_{amount:total|used}", "troupe_cpus", "CPUs of agents, total and allocated.", 0},
	{"{daemon:master|slave}/gpus_{amount:total|used}", "troupe_gpus", "GPUs of agents, total and allocated.", 0},
	{"{daemon:master|slave}/mem_{amount:total|used}", "troupe_memory_bytes", "Memory of agents, total and allocated.", megabyte},
	{"{daemon:master|slave}/disk_{amount:total|used}", "troupe_disk_bytes", "Disk space of agents, total and allocated.", megabyte},
	{"{daemon:master|slave}/cpus_revocable_{amount:total|used}", "troupe_revocable_cpus", "Revocable CPUs of agents, total and allocated.", 0},
	{"{daemon:master|slave}/gpus_revocable_{amount:total|used}", "troupe_revocable_gpus", "Revocable GPUs of agents, total and allocated.", 0},
	{"{daemon:master|slave}/mem_revocable_{amount:total|used}", "troupe_revocable_memory_bytes", "Revocable memory of agents, total and allocated.", megabyte},
	{"{daemon:master|slave}/disk_revocable_{amount:total|used}", "troupe_revocable_disk_bytes", "Revocable disk space of agents, total and allocated.", megabyte},
	// Omitted, because Prometheus can compute it.
	{"{daemon:master|slave}/{resource}_percent", "", "", 0},

	{"master/messages_{type}", "troupe_master_messages_total", "Messages that the master received, by type.", 0},
	{"master/{validity:valid|invalid}_{type}", "troupe_master_checked_messages_total", "Messages from frameworks, executors and agents that were forwarded, or dropped as invalid.", 0},
	{"master/dropped_messages", "troupe_master_messages_dropped_total", "Messages that the master dropped because of its state.", 0},
	{"master/http_cache_hits", "troupe_master_http_cache_hits_total", "Requests served with a cached response.", 0},
	{"master/slave_registrations", "troupe_master_agent_registrations_total", "Agents that registered for the first time.", 0},
	{"master/slave_reregistrations", "troupe_master_agent_reregistrations_total", "Agents that re-registered.", 0},
	{"master/slave_removals", "", "", 0}, // the sum of the following ones
	{"master/slave_removals/reason_{reason}", "troupe_master_agent_removals_total", "Agents that were removed, by reason.", 0},
	{"master/recovery_slave_removals", "troupe_master_agents_not_returned_total", "Agents that did not re-register after a failover.", 0},
	{"master/slave_unreachable_{step:scheduled|canceled|completed}", "troupe_master_agent_unreachable_total", "Agents that stopped responding, by outcome.", 0},
	{"master/slave_shutdowns_{step:scheduled|canceled|completed}", "", "", 0}, // previous name in Mesos
	{"master/operations/{kind:reserve|unreserve|create|destroy|grow_volume|shrink_volume|create_disk|destroy_disk}/{state:pending|recovering|unreachable}", "troupe_master_operations", "Pending operations on resources by type and state.", 0},
	{"master/operations/{kind:reserve|unreserve|create|destroy|grow_volume|shrink_volume|create_disk|destroy_disk}/{state:finished|failed|error|dropped|gone_by_operator}", "troupe_master_operations_ended_total", "Terminated operations on resources by type and final state.", 0},
	{"master/operations/{sum}", "", "", 0}, // sums of the rows above

	{"master/frameworks/{framework}/{framework_id}/subscribed", "troupe_framework_subscribed", "1 if the framework is connected.", 0},
	{"master/frameworks/{framework}/{framework_id}/roles/{role}/suppressed", "troupe_framework_role_suppressed", "1 if the framework has suppressed offers for the role.", 0},
	{"master/frameworks/{framework}/{framework_id}/tasks/active/task_{state}", "troupe_framework_tasks", "Active tasks of the framework by state.", 0},
	{"master/frameworks/{framework}/{framework_id}/tasks/terminal/task_{state}", "troupe_framework_tasks_ended_total", "Terminated tasks of the framework by final state.", 0},
	{"master/frameworks/{framework}/{framework_id}/offers/{fate}", "troupe_framework_offers_total", "Offers to the framework by outcome.", 0},
	{"master/frameworks/{framework}/{framework_id}/calls/{call}", "troupe_framework_calls_total", "Calls of the framework, by type.", 0},
	{"master/frameworks/{framework}/{framework_id}/events/{event}", "troupe_framework_events_total", "Events sent to the framework, by type.", 0},
	{"master/frameworks/{framework}/{framework_id}/operations/{kind}", "troupe_framework_operations_total", "Operations that the framework requested when accepting offers, by type.", 0},
	{"master/frameworks/{framework}/{framework_id}/{sum:calls|events|operations}", "", "", 0},

	{"frameworks/{principal}/messages_{step:received|processed}", "troupe_principal_calls_total", "Received and processed calls of frameworks, for principals with a rate limit.", 0},

	{"allocator/mesos/allocation_runs", "troupe_allocator_runs_total", "Allocation runs.", 0},
	{"allocator/mesos/resources/{resource}/{amount:total|offered_or_allocated}", "", "", 0}, // covered by troupe_cpus etc.
	{"allocator/mesos/offer_filters/roles/{role}/active", "troupe_allocator_filters", "Active offer filters by role.", 0},
	{"allocator/mesos/roles/{role}/shares/dominant", "troupe_allocator_dominant_share", "Dominant share of the role.", 0},
	{"allocator/mesos/quota/roles/{role}/resources/{resource}/{amount}", "troupe_allocator_quota", "Quota guarantee and usage of the role by resource.", 0},

	{"{actor}/event_queue_messages", "troupe_actor_queue_messages", "Messages in the queue of an actor.", 0},
	{"{actor}/event_queue_longest_wait_ms", "troupe_actor_queue_longest_wait_seconds", "Longest time that a message waited in the queue of an actor, in the last ten to twenty seconds.", millisecond},
	{"{actor}/event_queue_{kind:dispatches|http_requests}", "", "", 0}, // an actor has one queue
	{"registrar/queued_operations", "troupe_registrar_queue_messages", "Changes in the queue of the registrar.", 0},
	{"registrar/registry_size_bytes", "troupe_registrar_registry_bytes", "Size of the masters' state.", 0},
	{"dead_letters", "troupe_dead_letters_total", "Messages within the node whose receiver didn't exist.", 0},

	{"transport/connections_allowed", "troupe_connections_allowed", "Maximum number of connections.", 0},
	{"transport/connections_of_{peer:agents|frameworks|others}", "troupe_connections", "Open connections by type of peer.", 0},
	{"transport/messages_{direction:received|sent}", "troupe_wire_messages_total", "Messages exchanged with other nodes.", 0},
	{"transport/streams_opened", "troupe_wire_streams_total", "Message streams opened to other nodes.", 0},

	{"registrar/log/recovered", "troupe_registrar_recovered", "1 if the master has recovered its state.", 0},
	{"registrar/log/ensemble_size", "troupe_masters", "Number of leading and standby masters, as far as this one knows.", 0},

	{"slave/uptime_secs", "troupe_agent_uptime_seconds", "Time since the agent started.", 0},
	{"slave/registered", "troupe_agent_registered", "1 if the agent is registered with a master.", 0},
	{"slave/recovery_time_secs", "troupe_agent_recovery_seconds", "Duration of the agent's recovery at startup.", 0},
	{"slave/recovery_errors", "troupe_agent_recovery_errors_total", "Errors during the agent's recovery.", 0},
	{"slave/frameworks_active", "troupe_agent_frameworks", "Frameworks with executors on the agent.", 0},
	{"slave/tasks_{state:staging|starting|running|killing}", "troupe_agent_tasks", "Active tasks on the agent by state.", 0},
	{"slave/tasks_{state:finished|failed|killed|lost|gone}", "troupe_agent_tasks_ended_total", "Terminated tasks on the agent by final state.", 0},
	{"slave/executors_{state:registering|running|terminating}", "troupe_agent_executors", "Executors on the agent, by state.", 0},
	{"slave/executors_terminated", "troupe_agent_executors_ended_total", "Terminated executors.", 0},
	{"slave/executors_preempted", "troupe_agent_executors_preempted_total", "Preempted executors.", 0},
	{"slave/container_launch_errors", "troupe_agent_launch_errors_total", "Container launches that failed.", 0},
	{"slave/executor_directory_max_allowed_age_secs", "troupe_agent_sandbox_age_limit_seconds", "Maximum age of sandboxes at the current disk usage.", 0},
	{"slave/{validity:valid|invalid}_{type}", "troupe_agent_checked_messages_total", "Messages that the agent forwarded, or dropped as invalid.", 0},
	{"gc/path_removals_pending", "troupe_agent_sandboxes_kept", "Sandboxes that are scheduled for removal.", 0},
	{"gc/path_removals_{result:succeeded|failed}", "troupe_agent_sandbox_removals_total", "Removals of sandboxes by result.", 0},
	{"containerizer/mesos/filesystem/containers_new_rootfs", "troupe_agent_containers_with_image", "Containers with an image.", 0},
	{"containerizer/mesos/container_destroy_errors", "troupe_agent_destroy_errors_total", "Containers whose cleanup failed.", 0},
	{"containerizer/mesos/provisioner/remove_container_errors", "troupe_agent_image_removal_errors_total", "Containers whose image files couldn't be removed.", 0},
	{"containerizer/mesos/provisioner/bind/remove_rootfs_errors", "", "", 0}, // for a provisioner backend that doesn't exist here
	{"containerizer/mesos/disk/project_ids_{amount:total|free}", "troupe_agent_disk_projects", "XFS project IDs for disk limits, total and free.", 0},
	{"containerizer/fetcher/task_fetches_{result:succeeded|failed}", "troupe_agent_fetches_total", "Downloads of tasks' files by result.", 0},
	{"containerizer/fetcher/cache_size_{amount:total|used}_bytes", "troupe_agent_fetcher_cache_bytes", "Size of the fetcher's cache, total and used.", 0},

	{"resource_provider_manager/{sum}", "", "", 0}, // for resource providers, which are not implemented

	{"system/cpus_total", "troupe_host_cpus", "CPUs of the host.", 0},
	{"system/load_{minutes:1|5|15}min", "troupe_host_load", "Load average of the host over 1, 5 and 15 minutes.", 0},
	{"system/mem_{amount:total|free}_bytes", "troupe_host_memory_bytes", "Memory of the host, total and free.", 0},
}

// entry is a parsed row.
type entry struct {
	parts  []part
	kind   prometheus.ValueType
	scale  float64
	desc   *prometheus.Desc // nil: not exported
	labels int
}

// part is the text of a key up to a label, and the allowed values of the label; nil: any.
type part struct {
	text  string
	label string
	words []string
}

// entries contains the parsed rows in order. The first one that matches a key applies.
var entries = sync.OnceValue(func() []*entry {
	all := make([]*entry, 0, len(catalog))
	for _, row := range catalog {
		all = append(all, row.entry())
	}
	return all
})

func (r row) entry() *entry {
	e := &entry{kind: prometheus.GaugeValue, scale: cmp.Or(r.scale, 1)}
	if strings.HasSuffix(r.name, "_total") {
		e.kind = prometheus.CounterValue
	}
	var labels []string
	rest := r.key
	for rest != "" {
		text, after, found := strings.Cut(rest, "{")
		if !found {
			e.parts = append(e.parts, part{text: text})
			break
		}
		label, next, _ := strings.Cut(after, "}")
		name, words, _ := strings.Cut(label, ":")
		p := part{text: text, label: name}
		if words != "" {
			p.words = strings.Split(words, "|")
		}
		e.parts = append(e.parts, p)
		labels = append(labels, name)
		rest = next
	}
	e.labels = len(labels)
	if r.name != "" {
		e.desc = prometheus.NewDesc(r.name, r.help, labels, nil)
	}
	return e
}

// match returns the labels of a key, if it matches.
func (e *entry) match(key string) (labels []string, ok bool) {
	for i, p := range e.parts {
		if !strings.HasPrefix(key, p.text) {
			return nil, false
		}
		key = key[len(p.text):]
		if p.label == "" {
			return labels, key == ""
		}
		if labels == nil {
			labels = make([]string, 0, e.labels)
		}
		end := len(key)
		if i+1 < len(e.parts) {
			next := e.parts[i+1]
			if next.label == "" {
				end = len(key) - len(next.text) // the last text must match the end of the key, regardless of the label's value
			} else {
				end = strings.Index(key, next.text)
			}
		}
		if end <= 0 || !p.allows(key[:end]) {
			return nil, false
		}
		labels = append(labels, key[:end])
		key = key[end:]
	}
	return labels, key == ""
}

func (p part) allows(word string) bool {
	return p.words == nil || slices.Contains(p.words, word)
}
