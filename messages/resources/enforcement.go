package resources

import mesos "github.com/troupe-project/troupe/messages/mesos/v1"

// RulesLabel is the label of a command task that selects how its agent enforces its limits.
const RulesLabel = "TROUPE_RESOURCES"

// The values of RulesLabel.
const (
	// MesosRules are the default. The limits are raised by the executor's 0.1 CPUs and 32 MB, and the whole task is killed at its memory
	// limit. If the host runs out of memory, tasks that may exceed their request are killed first.
	MesosRules = "mesos"
	// DockerRules apply the limits exactly. If the task or its host runs out of memory, the kernel kills the largest process.
	DockerRules = "docker"
	// PaddedDockerRules are DockerRules with the raised limits of MesosRules, for programs that may depend on them.
	PaddedDockerRules = "docker-padded"
)

// RulesOf returns the rules that the labels of a task select. An unknown value selects MesosRules.
func RulesOf(labels *mesos.Labels) string {
	for _, label := range labels.GetLabels() {
		if value := label.GetValue(); label.GetKey() == RulesLabel && (value == DockerRules || value == PaddedDockerRules) {
			return value
		}
	}
	return MesosRules
}
