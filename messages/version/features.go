package version

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Features lists the features that some nodes don't support. A new one gets the next level. Levels of released features never change,
// because they are stored. Up to the Floor, only fields remain: Apache Mesos and the original Marathon don't know them either.
var Features = []Feature{
	{1, "health checks with the protocol IMAGE", "healthChecks.protocol=IMAGE", Servers | Agents},
	{1, "parameters without a Docker engine", "container.docker.parameters.key!=label", PreferredAgents},
	{2, "secrets of apps", "secrets", PreferredAgents},
	{2, "configuration files", "container.volumes.content", Servers | Agents},
	{2, "permissions of files", "container.volumes.permissions", Servers | Agents},
	{2, "configuration files of pods", "pod.volumes.content", Servers | Agents},
	{2, "permissions of files of pods", "pod.volumes.permissions", Servers | Agents},
	{2, "apps on every agent", "everyAgent", Servers},
	{2, "apps that scale automatically", "autoscale", Servers},
	{2, "priorities", "priority", Servers},
	{2, "health checks without a shell", "healthChecks.command.argv", Servers},
	{2, "confined definitions", "confined", Servers | Agents},
	{2, "release steps", "release", Servers},
	{2, "canaries", "upgradeStrategy.canary", Servers},
	{2, "named volumes", "container.volumes.persistent.name", Servers | Agents},
	{2, "volumes at a path of the image", "container.volumes.persistent.noCopy", Servers | Agents},
	{2, "mounted file systems", "container.volumes.external.provider=mount", Servers | Agents},
	{2, "ports on one address", "container.portMappings.hostIp", Servers | Agents},
	{3, "private ports", "container.portMappings.private=true", Servers | PreferredAgents},
	pushedImages,
	{3, "pushed images of pods", "pod.containers.image.id=troupe.internal/*", Servers | Agents},
	{3, "backups of volumes", "container.volumes.persistent.backup", Servers},
	{4, "one-off commands with input", "env.TROUPE_STDIN", Servers | Agents},
	{5, "members", "members", Servers | Agents},
	{5, "volumes with a single writer", "container.volumes.persistent.singleWriter=true", Servers | Agents},
	imageVolumes,
	{6, "checks for the primary", "primary", Servers | Agents},
	fileOwners,
	{7, "domain names without a Docker engine", "container.docker.parameters.key=domainname", PreferredAgents},
	{7, "OOM scores without a Docker engine", "container.docker.parameters.key=oom-score-adj", PreferredAgents},
	SplitRecords,
	PausedJobs,
	OperationSteps,
	HostPathSnapshots,
	DeclinedSnapshots,
	VolumeRestores,
	{7, "limits of simultaneous starts", "upgradeStrategy.maximumStarts", Servers},
	GivenPorts,
	{7, "apps that sleep", "autoscale.idleSeconds", Servers},
	{7, "TCP ports of load balancers", "tcp", Servers},
	{7, "metrics of apps", "labels.TROUPE_METRICS", Servers},
	{7, "apps that are schedulers", "labels.TROUPE_FRAMEWORK=true", Servers | Agents},
}

// SplitRecords is format 2 of Marathon's state, in which versions and files have their own entries.
var SplitRecords = Feature{7, "separate entries for versions and files", "", Servers}

// PausedJobs are the jobs of a stopped group, which an earlier instance of Chronos would run.
var PausedJobs = Feature{7, "paused jobs", "", Servers}

// OperationSteps are the changes of jobs and tags in an operation, which earlier servers would drop.
var OperationSteps = Feature{7, "steps of operations", "", Servers}

// HostPathSnapshots are those that an earlier master would take for the snapshots of a volume, which more users may restore.
var HostPathSnapshots = Feature{7, "snapshots of host paths", "", Servers | Agents}

// VolumeRestores are restores in the record of the snapshotter, which an earlier master wouldn't continue.
var VolumeRestores = Feature{7, "restores by the masters", "", Servers}

// DeclinedSnapshots is a record of the snapshotter without settings.
var DeclinedSnapshots = Feature{7, "declined snapshots", "", Servers}

// GivenPorts are the ports of confined tasks outside their resources, which an earlier master refuses.
var GivenPorts = Feature{7, "confined apps with ports outside the agents' resources", "", Servers}

// jobFields are the fields of jobs that the original Chronos doesn't know.
var jobFields = Feature{2, "jobs with secrets, files, named volumes or confinement", "", Servers | Agents}

// JobPaths are the paths of jobFields that apps don't have.
var JobPaths = []string{"environmentVariables.secret", "container.volumes.secret", "container.pullConfig"}

// jobFeatures contains jobFields once for each of its paths, and the features of pushed images.
var jobFeatures = slices.Concat(jobFields.at(append([]string{
	"container.volumes.content", "container.volumes.file", "container.volumes.persistent.name", "confined=true",
}, JobPaths...)), pushedImages.at([]string{"container.image=troupe.internal/*"}), []Feature{imageVolumes, fileOwners})

// pushedImages are the images that the masters store, and the definitions that name them.
var pushedImages = Feature{3, "pushed images", "container.docker.image=troupe.internal/*", Servers | Agents}

// imageVolumes are the volumes of apps and jobs that mount a pushed image.
var imageVolumes = Feature{6, "images as volumes", "container.volumes.image", Servers | Agents}

// fileOwners are the users and groups of the secrets and configuration files of apps and jobs.
var fileOwners = Feature{7, "owners of files", "container.volumes.owner", Servers | Agents}

// Feature is a field, command or kind of stored entry that requires upgraded nodes.
type Feature struct {
	// Level is the first level of nodes that support the feature. Number can't serve this purpose, because builds
	// between two releases share it.
	Level int
	// Name is a plural noun phrase for messages.
	Name string
	// Field is the path of the field in an app's definition, with the names of JSON; empty for other features. If
	// =VALUE or !=VALUE follows, the feature consists only of these values; a final * stands for any text. Kind
	// enforces such features.
	Field string
	Needs Needs
}

func (f Feature) at(paths []string) (features []Feature) {
	for _, f.Field = range paths {
		features = append(features, f)
	}
	return features
}

// Needs is a set of the nodes that a feature requires to be upgraded.
type Needs uint8

const (
	// Servers are all masters, and all instances of Marathon and Chronos. Until then, the feature is refused.
	Servers Needs = 1 << iota
	// Agents are the agents of the tasks that use the feature.
	Agents
	// PreferredAgents is like Agents, for a feature that some earlier agents support. They receive such tasks only if
	// no upgraded agent is suitable.
	PreferredAgents
)

const (
	// Header contains Reported in a request to /health of a node or to the API of Marathon or Chronos, and then
	// also in the response.
	Header = "Troupe-Version"
	// LevelLabel is the label of a task that contains the level that its agent must have.
	LevelLabel = "troupe.level"
)

// Reported returns the version that nodes report to each other: Number and the level of this build, such as 0.4.0+6.
func Reported() string { return Number + "+" + strconv.Itoa(Features[len(Features)-1].Level) }

// Level returns the level of a reported version; 0 for a node that reports none.
func Level(reported string) int {
	_, text, _ := strings.Cut(reported, "+")
	level, _ := strconv.Atoi(text)
	return level
}

// OfAgent returns the version that an agent has reported.
func OfAgent(versions *local.ClusterVersions, agentID string) string {
	if reported, other := versions.OtherAgents[agentID]; other {
		return reported
	}
	return versions.UsualVersion
}

// Require makes the master refuse a task on an agent below the level. Such an agent may have registered since the last
// report of the versions.
func Require(task *mesos.TaskInfo, level int) {
	if level > 0 {
		label := &mesos.Label{Key: new(LevelLabel), Value: new(strconv.Itoa(level))}
		task.Labels = &mesos.Labels{Labels: append(task.GetLabels().GetLabels(), label)}
	}
}

// Check returns an error that names the servers to upgrade before the feature can be used.
func (f Feature) Check(versions *local.ClusterVersions) error {
	if len(versions.GetServers()) == 0 {
		return fmt.Errorf("%s can't be used until a leading master has reported the versions in the cluster; see `troupe masters`", f.Name)
	}
	if outdated := Outdated(versions, f.Level); outdated != "" {
		return fmt.Errorf("%s can't be used until the cluster is upgraded; upgrade %s", f.Name, outdated)
	}
	return nil
}

// Outdated lists the servers below a level, for messages; empty if there are none.
func Outdated(versions *local.ClusterVersions, level int) string {
	var list []string
	for _, server := range versions.GetServers() {
		if Level(server.Version) >= level {
			continue
		}
		name := server.Name + " at " + server.Address
		if server.Missing {
			name += " (not responding)"
		}
		list = append(list, name)
	}
	slices.Sort(list)
	return strings.Join(list, ", ")
}
