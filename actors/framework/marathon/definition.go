package marathon

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Values of fields in definitions.
const (
	youngestFirst = "YOUNGEST_FIRST"
	oldestFirst   = "OLDEST_FIRST"

	modeHost      = "host"
	modeBridge    = "container/bridge"
	modeContainer = "container"

	typeMesos  = "MESOS"
	typeDocker = "DOCKER"
)

// orDefault sets a field that has no value.
func orDefault[T any](field **T, value T) {
	if *field == nil {
		*field = &value
	}
}

// addDefaults adds Marathon's default values to a definition whose networks and ports are already normalized.
func (c Config) addDefaults(a *pb.App) {
	orDefault(&a.Instances, 1)
	orDefault(&a.Cpus, 1)
	orDefault(&a.Mem, 128)
	orDefault(&a.Disk, 0)
	orDefault(&a.Gpus, 0)
	orDefault(&a.Executor, "")
	orDefault(&a.BackoffSeconds, 1)
	orDefault(&a.BackoffFactor, 1.15)
	orDefault(&a.MaxLaunchDelaySeconds, 300)
	orDefault(&a.RequirePorts, false)
	orDefault(&a.KillSelection, youngestFirst)
	if a.UnreachableStrategy == nil {
		a.UnreachableStrategy = c.replacedAtOnce
		if stateful(a) {
			a.UnreachableStrategy = structpb.NewStringValue(disabled)
		}
	}
	completeStrategy(a)
	dropUnusedPolicies(a)
	if docker := a.GetContainer().GetDocker(); docker != nil {
		orDefault(&docker.ForcePullImage, false)
		orDefault(&docker.Privileged, false)
	}
	completeVolumes(a)
	completeReadiness(a)
	completeCheck(a)
	for _, artifact := range a.Fetch {
		completeArtifact(artifact)
	}
	for _, check := range a.HealthChecks {
		completeHealthCheck(check, len(a.PortDefinitions) > 0 || len(a.GetContainer().GetPortMappings()) > 0)
	}
	indexPorts(a)
}

func completeArtifact(artifact *pb.Artifact) {
	orDefault(&artifact.Extract, true)
	orDefault(&artifact.Executable, false)
	orDefault(&artifact.Cache, false)
}

// single is the label of apps that must never have two running instances.
const single = "MARATHON_SINGLE_INSTANCE_APP"

func completeStrategy(a *pb.App) {
	healthy, over := 1.0, 1.0
	switch {
	case a.Labels[single] == "true":
		healthy, over = 0, 0
	case resident(a), slices.ContainsFunc(a.GetContainer().GetVolumes(), isUnshared), hasExternalVolumes(a) && a.GetRules() >= 2:
		healthy, over = 0.5, 0
	}
	if a.UpgradeStrategy == nil {
		a.UpgradeStrategy = &pb.UpgradeStrategy{}
	}
	orDefault(&a.UpgradeStrategy.MinimumHealthCapacity, healthy)
	orDefault(&a.UpgradeStrategy.MaximumOverCapacity, over)
}

func completeHealthCheck(check *pb.HealthCheck, hasPorts bool) {
	orDefault(&check.Protocol, "HTTP")
	if isOfImage(check) {
		orDefault(&check.GracePeriodSeconds, 0)
		orDefault(&check.DelaySeconds, 0)
		orDefault(&check.MaxConsecutiveFailures, 0)
	}
	orDefault(&check.GracePeriodSeconds, 300)
	orDefault(&check.IntervalSeconds, defaultCheckInterval)
	orDefault(&check.TimeoutSeconds, defaultCheckTimeout)
	orDefault(&check.MaxConsecutiveFailures, 3)
	if overHTTP(check) {
		orDefault(&check.Path, "/")
	}
	if runsCommand(check) {
		orDefault(&check.DelaySeconds, 15)
		return
	}
	orDefault(&check.IpProtocol, "IPv4")
	if isPerformedByExecutor(check) {
		orDefault(&check.DelaySeconds, 15)
	} else {
		orDefault(&check.IgnoreHttp1Xx, false)
	}
	if check.Port == nil && check.PortName == nil && hasPorts {
		orDefault(&check.PortIndex, 0)
	}
}

// Defaults of health checks, in seconds.
const defaultCheckInterval, defaultCheckTimeout = 60, 20

func overHTTP(check *pb.HealthCheck) bool { return strings.Contains(check.GetProtocol(), "HTTP") }

// isPerformedByExecutor reports whether the executor performs the check. Other checks run in this framework's process.
func isPerformedByExecutor(check *pb.HealthCheck) bool {
	return strings.HasPrefix(check.GetProtocol(), "MESOS_") || runsCommand(check)
}

// runsCommand reports whether the check runs a command in the task's container, and therefore has no port.
func runsCommand(check *pb.HealthCheck) bool {
	return check.GetProtocol() == "COMMAND" || isOfImage(check)
}

// isOfImage reports whether the check is the HEALTHCHECK of the app's image. If the image has none, it always passes.
func isOfImage(check *pb.HealthCheck) bool { return check.GetProtocol() == "IMAGE" }

// isArchive reports whether an artifact was extracted by default before the extract field existed.
func isArchive(uri string) bool {
	return slices.ContainsFunc([]string{".tar", ".tar.gz", ".tar.bz2", ".tar.xz", ".gz", ".tgz", ".tbz2", ".txz", ".zip"},
		func(suffix string) bool { return strings.HasSuffix(uri, suffix) })
}

// sameConfiguration reports whether the tasks of an app can continue if its definition changes in this way.
func sameConfiguration(before, after *pb.App) bool {
	return proto.Equal(clearPolicies(comparableForm(before)), clearPolicies(comparableForm(after)))
}

// sameDefinition reports whether two definitions differ at most in the number of instances.
func sameDefinition(before, after *pb.App) bool {
	return proto.Equal(comparableForm(before), comparableForm(after))
}

// comparableForm returns a copy of a definition without its version and number of instances.
func comparableForm(a *pb.App) *pb.App {
	a = proto.CloneOf(a)
	pb.Canonicalize(a)
	indexPorts(a)
	a.Instances, a.Version, a.VersionInfo, a.Rules = nil, nil, nil, nil
	if isPod(a) {
		a.Pod.Scaling = nil
	}
	return a
}

// clearPolicies removes the fields that only the scheduler reads. Changing them replaces no tasks.
func clearPolicies(a *pb.App) *pb.App {
	a.Autoscale, a.Priority, a.Release, a.Members = nil, nil, nil, nil
	if a.GetMemberPolicy().GetCommonName() {
		a.MemberPolicy.ShareHosts = nil
	} else {
		a.MemberPolicy = nil
	}
	for _, volume := range a.GetContainer().GetVolumes() {
		if volume.Persistent != nil {
			volume.Persistent.Backup = nil
		}
	}
	for _, label := range policyLabels {
		delete(a.Labels, label)
	}
	if a.UpgradeStrategy != nil {
		a.UpgradeStrategy.Canary = nil
	}
	if isPod(a) {
		a.Pod.Priority = nil
	}
	return a
}

// indexPorts replaces port names in the health checks of an app by indices, as in Marathon.
func indexPorts(a *pb.App) {
	if isPod(a) {
		return
	}
	for _, check := range a.HealthChecks {
		name := check.GetPortName()
		if at := slices.IndexFunc(portsOf(a), func(p port) bool { return p.name == name }); name != "" && at >= 0 {
			check.PortIndex, check.PortName = new(int32(at)), nil
		}
	}
}

// Allowed characters of names.
const (
	lower  = "abcdefghijklmnopqrstuvwxyz"
	upper  = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	digits = "0123456789"
)

// consistsOf reports whether a text contains only these characters. It replaces regular expressions, which would have
// to be compiled at every start.
func consistsOf(text, characters string) bool { return strings.Trim(text, characters) == "" }

// isName reports whether a text consists of lower-case letters and digits, with the given characters allowed between
// them.
func isName(text, signs string) bool {
	return text != "" && strings.Trim(text, signs) == text && consistsOf(text, lower+digits+signs)
}

// segments returns the parts of an absolute ID.
func segments(id string) []string { return strings.Split(strings.TrimPrefix(id, "/"), "/") }

// hostname converts an app ID to a domain name: /shop/web becomes web.shop.
func hostname(id string) string {
	parts := segments(id)
	slices.Reverse(parts)
	return strings.Join(parts, ".")
}

// textsOf returns the strings in a list; other values become empty strings.
func textsOf(list *structpb.ListValue) []string {
	texts := make([]string, len(list.GetValues()))
	for i, value := range list.GetValues() {
		texts[i] = value.GetStringValue()
	}
	return texts
}

func sortedKeys[K cmp.Ordered, V any](of map[K]V) []K {
	if len(of) == 0 { // Most maps of a definition are empty, and iterating allocates memory.
		return nil
	}
	return slices.Sorted(maps.Keys(of))
}
