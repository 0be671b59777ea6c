package definition

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Values of fields in definitions.
const (
	YoungestFirst = "YOUNGEST_FIRST"
	OldestFirst   = "OLDEST_FIRST"

	ModeHost      = "host"
	ModeBridge    = "container/bridge"
	ModeContainer = "container"

	TypeMesos  = "MESOS"
	TypeDocker = "DOCKER"
)

// addDefaults adds Marathon's default values to a definition whose networks and ports are already normalized.
func (s Settings) addDefaults(a *pb.App) {
	values.OrDefault(&a.Instances, 1)
	values.OrDefault(&a.Cpus, 1)
	values.OrDefault(&a.Mem, 128)
	values.OrDefault(&a.Disk, 0)
	values.OrDefault(&a.Gpus, 0)
	values.OrDefault(&a.Executor, "")
	values.OrDefault(&a.BackoffSeconds, 1)
	values.OrDefault(&a.BackoffFactor, 1.15)
	values.OrDefault(&a.MaxLaunchDelaySeconds, 300)
	values.OrDefault(&a.RequirePorts, false)
	values.OrDefault(&a.KillSelection, YoungestFirst)
	if a.UnreachableStrategy == nil {
		a.UnreachableStrategy = s.replacedAtOnce
		if a.IsStateful() {
			a.UnreachableStrategy = structpb.NewStringValue(disabled)
		}
	}
	completeStrategy(a)
	dropUnusedPolicies(a)
	if docker := a.GetContainer().GetDocker(); docker != nil {
		values.OrDefault(&docker.ForcePullImage, false)
		values.OrDefault(&docker.Privileged, false)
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
	values.OrDefault(&artifact.Extract, true)
	values.OrDefault(&artifact.Executable, false)
	values.OrDefault(&artifact.Cache, false)
}

// single is the label of apps that must never have two running instances.
const single = "MARATHON_SINGLE_INSTANCE_APP"

func completeStrategy(a *pb.App) {
	healthy, over := 1.0, 1.0
	switch {
	case a.Labels[single] == "true":
		healthy, over = 0, 0
	case Resident(a), slices.ContainsFunc(a.GetContainer().GetVolumes(), IsUnshared), hasExternalVolumes(a) && a.GetRules() >= 2:
		healthy, over = 0.5, 0
	}
	if a.UpgradeStrategy == nil {
		a.UpgradeStrategy = &pb.UpgradeStrategy{}
	}
	values.OrDefault(&a.UpgradeStrategy.MinimumHealthCapacity, healthy)
	values.OrDefault(&a.UpgradeStrategy.MaximumOverCapacity, over)
}

// isArchive reports whether an artifact was extracted by default before the extract field existed.
func isArchive(uri string) bool {
	return slices.ContainsFunc([]string{".tar", ".tar.gz", ".tar.bz2", ".tar.xz", ".gz", ".tgz", ".tbz2", ".txz", ".zip"},
		func(suffix string) bool { return strings.HasSuffix(uri, suffix) })
}

// dropUnusedPolicies removes fields whose values mean the same as no value.
func dropUnusedPolicies(a *pb.App) {
	if !a.GetEveryAgent() {
		a.EveryAgent = nil
	}
	if !HasPrimary(a) {
		a.Primary = nil
	}
	if policy := a.MemberPolicy; policy != nil {
		if !policy.GetShareHosts() {
			policy.ShareHosts = nil
		}
		if !policy.GetCommonName() {
			policy.CommonName = nil
		}
		if proto.Size(policy) == 0 {
			a.MemberPolicy = nil
		}
	}
	if a.GetPriority() == 0 {
		a.Priority = nil
	}
	if IsPod(a) {
		a.Pod.Priority = a.Priority
	}
}

// atOnce returns the default strategy in its JSON form.
func atOnce() *structpb.Value {
	return structpb.NewStructValue(&structpb.Struct{Fields: map[string]*structpb.Value{
		"inactiveAfterSeconds": structpb.NewNumberValue(0), "expungeAfterSeconds": structpb.NewNumberValue(0),
	}})
}
