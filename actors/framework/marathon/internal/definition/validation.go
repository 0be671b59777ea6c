package definition

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/messages/calls"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Validate reports errors in a complete definition.
func (s Settings) Validate(p *refusal.Problems, a *pb.App) {
	a = withoutAnonymousVolumes(a)
	validateDurationLabel(p, a, pb.MinRunningTimeLabel)
	validatePolicyLabels(p, a)
	validatePriority(p, a)
	validateFiles(p, a)
	validateCanary(p, a)
	if IsPod(a) {
		s.validatePod(p, a)
		return
	}
	validateID(p, a.GetId())
	s.validateCommand(p, a)
	ValidateEnvironment(p, a)
	validateAmounts(p, a)
	validateConstraints(p, a)
	validateStrategies(p, a)
	validateEveryAgent(p, a)
	s.validateMembers(p, a)
	s.validateAutoscale(p, a)
	validateNetworks(p, a)
	validatePorts(p, a)
	validateMetrics(p, a)
	validateContainer(p, a)
	validateVolumes(p, a)
	validateAnonymousVolumes(p, a)
	for i, artifact := range a.GetFetch() {
		validateArtifact(p, fmt.Sprintf("/fetch(%d)", i), artifact)
	}
	validateHealthChecks(p, a)
	validateReadinessChecks(p, a)
	validateCheck(p, a)
	validateRelease(p, a)
	if len(a.StoreUrls) > 0 {
		p.Add("/storeUrls", "is no longer supported; use 'fetch' to download artifacts")
	}
}

// reserved contains names that can't be the last part of an app's ID, since they are paths of the API.
var reserved = []string{"restart", "tasks", "versions"}

func validateID(p *refusal.Problems, id string) {
	if id == "/" {
		p.Add("/id", "an app needs a name, such as /web")
		return
	}
	ValidatePath(p, id)
	if last := Segments(id)[len(Segments(id))-1]; slices.Contains(reserved, last) {
		p.Add("/id", "the last part can't be '%s', which is a path of the API", last)
	}
}

// ValidatePath checks the ID of an app or a group.
func ValidatePath(p *refusal.Problems, id string) {
	for _, part := range Segments(id) {
		if !isName(part, ".-") && id != "/" {
			p.Add("/id", "'%s' in %s: expected lower-case letters, digits, hyphens and dots, with a letter or digit at both ends", part, id)
		}
	}
}

func (s Settings) validateCommand(p *refusal.Problems, a *pb.App) {
	if commands := values.CountTrue(a.Cmd != nil, len(a.Args) > 0); commands > 1 || commands == 0 && a.Container == nil {
		p.Add("/", "AppDefinition must either contain one of 'cmd' or 'args', and/or a 'container'.")
		if commands == 0 {
			p.Code = calls.CodeNoCommand
		}
	}
	if a.Cmd != nil && strings.TrimSpace(a.GetCmd()) == "" {
		p.Add("/cmd", "must not be empty")
	}
	if s.OwnExecutor(a) == "" && a.ExecutorResources != nil {
		p.Add("/executorResources", "requires a custom executor, set by 'executor'")
	}
	if executor := a.GetExecutor(); executor != "" && executor != "//cmd" && a.GetContainer().GetType() == TypeDocker {
		p.Add("/executor", "a custom executor can't run in a container of type %s", TypeDocker)
	}
}

// ValidateEnvironment checks the variables and secrets of a definition.
func ValidateEnvironment(p *refusal.Problems, a *pb.App) {
	for _, name := range values.SortedKeys(a.Env) {
		if name == "" || strings.ContainsAny(name, "=\x00") {
			p.Add("/env", "'%s' is not a valid variable name", name)
		}
		if secret, isSecret := SecretOf(a.Env[name]); isSecret {
			if a.Secrets[secret] == nil {
				p.Add("/env/"+name, "'secrets' doesn't contain '%s'", secret)
			}
		} else if _, text := a.Env[name].GetKind().(*structpb.Value_StringValue); !text {
			p.Add("/env/"+name, `expected a text, or {"secret": "NAME"}`)
		}
	}
	for _, name := range values.SortedKeys(a.Secrets) {
		if name == "" || a.Secrets[name].GetSource() == "" {
			p.Add("/secrets/"+name, `expected a name with {"source": "…"}, which says where the agents find it`)
		}
	}
}

func validateAmounts(p *refusal.Problems, a *pb.App) {
	atLeast := func(path string, value, least float64) {
		if !(value >= least) {
			p.Add(path, "expected %v or more, not %v", least, value)
		}
	}
	atLeast("/instances", float64(a.GetInstances()), 0)
	atLeast("/cpus", a.GetCpus(), 0.001)
	atLeast("/mem", a.GetMem(), 0)
	atLeast("/disk", a.GetDisk(), 0)
	atLeast("/gpus", float64(a.GetGpus()), 0)
	atLeast("/backoffSeconds", a.GetBackoffSeconds(), 0)
	atLeast("/backoffFactor", a.GetBackoffFactor(), 1)
	atLeast("/maxLaunchDelaySeconds", a.GetMaxLaunchDelaySeconds(), 0)
	atLeast("/taskKillGracePeriodSeconds", a.GetTaskKillGracePeriodSeconds(), 0)
	if own := a.GetExecutorResources(); own != nil {
		atLeast("/executorResources/cpus", own.GetCpus(), 0.001)
		atLeast("/executorResources/mem", own.GetMem(), 0)
		atLeast("/executorResources/disk", own.GetDisk(), 0)
	}
	validateLimits(p, "/resourceLimits", a.GetResourceLimits(), a.GetCpus(), a.GetMem())
}

// validateLimits compares limits with the requested cpus and mem.
func validateLimits(p *refusal.Problems, at string, limits *pb.ResourceLimits, cpus, mem float64) {
	limit := func(path string, limit *structpb.Value, request float64) {
		if limit != nil && limit.GetStringValue() != unlimited && !(limit.GetNumberValue() >= request) {
			p.Add(path, "expected '%s', or at least the request of %v", unlimited, request)
		}
	}
	limit(at+"/cpus", limits.GetCpus(), cpus)
	limit(at+"/mem", limits.GetMem(), mem)
}

func validateConstraints(p *refusal.Problems, a *pb.App) {
	for i, texts := range a.GetConstraints() {
		if _, problem := parseConstraint(values.TextsOf(texts)); problem != "" {
			p.Add(fmt.Sprintf("/constraints(%d)", i), "%s", problem)
		}
	}
	if problem := contradiction(ConstraintsOf(a), int(a.GetInstances())); problem != "" {
		p.Add("/constraints", "%s", problem)
	}
}

func validateStrategies(p *refusal.Problems, a *pb.App) {
	strategy := a.GetUpgradeStrategy()
	within := func(path string, value float64) {
		if !(value >= 0 && value <= 1) {
			p.Add(path, "expected a number from 0 to 1, not %v", value)
		}
	}
	within("/upgradeStrategy/minimumHealthCapacity", strategy.GetMinimumHealthCapacity())
	within("/upgradeStrategy/maximumOverCapacity", strategy.GetMaximumOverCapacity())
	if strategy != nil && strategy.MaximumStarts != nil && *strategy.MaximumStarts < 1 {
		p.Add("/upgradeStrategy/maximumStarts", "expected 1 or more, not %d", *strategy.MaximumStarts)
	}
	if (Resident(a) || slices.ContainsFunc(a.GetContainer().GetVolumes(), IsUnshared)) && strategy.GetMaximumOverCapacity() > 0 {
		p.Add("/upgradeStrategy/maximumOverCapacity", "expected 0: an instance with persistent volumes must end before the next one can use them")
	}
	if a.Labels[single] == "true" && (a.GetInstances() > 1 || strategy.GetMinimumHealthCapacity() > 0 || strategy.GetMaximumOverCapacity() > 0) {
		p.Add("/labels/"+single, "the app can have at most 1 instance, and needs an upgradeStrategy with both capacities set to 0")
	}
	if selection := a.GetKillSelection(); selection != YoungestFirst && selection != OldestFirst {
		p.Add("/killSelection", "expected %s or %s", YoungestFirst, OldestFirst)
	}
	validateUnreachable(p, a)
}

func validateUnreachable(p *refusal.Problems, a *pb.App) {
	const at = "/unreachableStrategy"
	fields := a.GetUnreachableStrategy().GetStructValue().GetFields()
	switch {
	case a.GetUnreachableStrategy().GetStringValue() == disabled:
		return
	case fields == nil:
		p.Add(at, `expected "%s", or inactiveAfterSeconds and expungeAfterSeconds`, disabled)
		return
	}
	for _, name := range values.SortedKeys(fields) {
		if _, number := fields[name].GetKind().(*structpb.Value_NumberValue); !number || fields[name].GetNumberValue() < 0 {
			p.Add(at+"/"+name, "expected a number of seconds, 0 or more")
		}
	}
	if inactive, expunge, _ := UnreachableTimeouts(a); inactive > expunge {
		p.Add(at, "inactiveAfterSeconds must not exceed expungeAfterSeconds: a task is replaced first and given up later")
	}
	if a.IsStateful() {
		p.Add(at, `expected "%s": the volumes of the task are where it is`, disabled)
	}
}

// validateFiles checks the configuration files of an app or pod.
func validateFiles(p *refusal.Problems, a *pb.App) {
	at, files := "/container/volumes", AppFiles(a)
	if IsPod(a) {
		at, files = "/volumes", nil
		for _, volume := range a.Pod.Volumes {
			files = append(files, podFile(volume))
		}
	}
	secrets.CheckFiles(files, func(index int, field string, err error) { p.Add(fmt.Sprintf("%s(%d)/%s", at, index, field), "%v", err) })
}
