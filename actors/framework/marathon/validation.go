package marathon

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/structpb"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// validate reports errors in a complete definition.
func (c Config) validate(p *problems, a *pb.App) {
	a = withoutAnonymousVolumes(a)
	validateMinRunningTime(p, a)
	validatePolicyLabels(p, a)
	validatePriority(p, a)
	validateFiles(p, a)
	validateCanary(p, a)
	if isPod(a) {
		c.validatePod(p, a)
		return
	}
	validateID(p, a.GetId())
	c.validateCommand(p, a)
	validateEnvironment(p, a)
	validateAmounts(p, a)
	validateConstraints(p, a)
	validateStrategies(p, a)
	validateEveryAgent(p, a)
	c.validateMembers(p, a)
	c.validateAutoscale(p, a)
	validateNetworks(p, a)
	validatePorts(p, a)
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
		p.add("/storeUrls", "is no longer supported; use 'fetch' to download artifacts")
	}
}

// reserved contains names that can't be the last part of an app's ID, since they are paths of the API.
var reserved = []string{"restart", "tasks", "versions"}

func validateID(p *problems, id string) {
	if id == "/" {
		p.add("/id", "an app needs a name, such as /web")
		return
	}
	validatePath(p, id)
	if last := segments(id)[len(segments(id))-1]; slices.Contains(reserved, last) {
		p.add("/id", "the last part can't be '%s', which is a path of the API", last)
	}
}

// validatePath checks the ID of an app or a group.
func validatePath(p *problems, id string) {
	for _, part := range segments(id) {
		if !isName(part, ".-") && id != "/" {
			p.add("/id", "'%s' in %s: expected lower-case letters, digits, hyphens and dots, with a letter or digit at both ends", part, id)
		}
	}
}

func countTrue(conditions ...bool) (n int) {
	for _, condition := range conditions {
		if condition {
			n++
		}
	}
	return n
}

func (c Config) validateCommand(p *problems, a *pb.App) {
	if commands := countTrue(a.Cmd != nil, len(a.Args) > 0); commands > 1 || commands == 0 && a.Container == nil {
		p.add("/", "AppDefinition must either contain one of 'cmd' or 'args', and/or a 'container'.")
	}
	if a.Cmd != nil && strings.TrimSpace(a.GetCmd()) == "" {
		p.add("/cmd", "must not be empty")
	}
	if c.ownExecutor(a) == "" && a.ExecutorResources != nil {
		p.add("/executorResources", "requires a custom executor, set by 'executor'")
	}
	if executor := a.GetExecutor(); executor != "" && executor != "//cmd" && a.GetContainer().GetType() == typeDocker {
		p.add("/executor", "a custom executor can't run in a container of type %s", typeDocker)
	}
}

func validateEnvironment(p *problems, a *pb.App) {
	for _, name := range sortedKeys(a.Env) {
		if name == "" || strings.ContainsAny(name, "=\x00") {
			p.add("/env", "'%s' is not a valid variable name", name)
		}
		if secret, isSecret := secretOf(a.Env[name]); isSecret {
			if a.Secrets[secret] == nil {
				p.add("/env/"+name, "'secrets' doesn't contain '%s'", secret)
			}
		} else if _, text := a.Env[name].GetKind().(*structpb.Value_StringValue); !text {
			p.add("/env/"+name, `expected a text, or {"secret": "NAME"}`)
		}
	}
	for _, name := range sortedKeys(a.Secrets) {
		if name == "" || a.Secrets[name].GetSource() == "" {
			p.add("/secrets/"+name, `expected a name with {"source": "…"}, which says where the agents find it`)
		}
	}
}

func validateAmounts(p *problems, a *pb.App) {
	atLeast := func(path string, value, least float64) {
		if !(value >= least) {
			p.add(path, "expected %v or more, not %v", least, value)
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
func validateLimits(p *problems, at string, limits *pb.ResourceLimits, cpus, mem float64) {
	limit := func(path string, limit *structpb.Value, request float64) {
		if limit != nil && limit.GetStringValue() != unlimited && !(limit.GetNumberValue() >= request) {
			p.add(path, "expected '%s', or at least the request of %v", unlimited, request)
		}
	}
	limit(at+"/cpus", limits.GetCpus(), cpus)
	limit(at+"/mem", limits.GetMem(), mem)
}

func validateConstraints(p *problems, a *pb.App) {
	for i, texts := range a.GetConstraints() {
		if _, problem := parseConstraint(textsOf(texts)); problem != "" {
			p.add(fmt.Sprintf("/constraints(%d)", i), "%s", problem)
		}
	}
	if problem := contradiction(constraintsOf(a), int(a.GetInstances())); problem != "" {
		p.add("/constraints", "%s", problem)
	}
}

func validateStrategies(p *problems, a *pb.App) {
	strategy := a.GetUpgradeStrategy()
	within := func(path string, value float64) {
		if !(value >= 0 && value <= 1) {
			p.add(path, "expected a number from 0 to 1, not %v", value)
		}
	}
	within("/upgradeStrategy/minimumHealthCapacity", strategy.GetMinimumHealthCapacity())
	within("/upgradeStrategy/maximumOverCapacity", strategy.GetMaximumOverCapacity())
	if (resident(a) || slices.ContainsFunc(a.GetContainer().GetVolumes(), isUnshared)) && strategy.GetMaximumOverCapacity() > 0 {
		p.add("/upgradeStrategy/maximumOverCapacity", "expected 0: an instance with persistent volumes must end before the next one can use them")
	}
	if a.Labels[single] == "true" && (a.GetInstances() > 1 || strategy.GetMinimumHealthCapacity() > 0 || strategy.GetMaximumOverCapacity() > 0) {
		p.add("/labels/"+single, "the app can have at most 1 instance, and needs an upgradeStrategy with both capacities set to 0")
	}
	if selection := a.GetKillSelection(); selection != youngestFirst && selection != oldestFirst {
		p.add("/killSelection", "expected %s or %s", youngestFirst, oldestFirst)
	}
	validateUnreachable(p, a)
}

func validateUnreachable(p *problems, a *pb.App) {
	const at = "/unreachableStrategy"
	fields := a.GetUnreachableStrategy().GetStructValue().GetFields()
	switch {
	case a.GetUnreachableStrategy().GetStringValue() == disabled:
		return
	case fields == nil:
		p.add(at, `expected "%s", or inactiveAfterSeconds and expungeAfterSeconds`, disabled)
		return
	}
	for _, name := range sortedKeys(fields) {
		if _, number := fields[name].GetKind().(*structpb.Value_NumberValue); !number || fields[name].GetNumberValue() < 0 {
			p.add(at+"/"+name, "expected a number of seconds, 0 or more")
		}
	}
	if inactive, expunge, _ := unreachableTimeouts(a); inactive > expunge {
		p.add(at, "inactiveAfterSeconds must not exceed expungeAfterSeconds: a task is replaced first and given up later")
	}
	if stateful(a) {
		p.add(at, `expected "%s": the volumes of the task are where it is`, disabled)
	}
}

// HTTP status codes of errors.
const (
	badRequest  = 400
	forbidden   = 403
	notFound    = 404
	conflict    = 409
	outdated    = 412
	invalid     = 422
	unavailable = 503
)

func refuse(status int32, format string, args ...any) *pb.Refused {
	return &pb.Refused{Status: status, Message: fmt.Sprintf(format, args...)}
}

// noSuch returns the error for an unknown app or pod.
func noSuch(id string, pod bool) *pb.Refused {
	if pod {
		return refuse(notFound, "Pod '%s' does not exist", id)
	}
	return refuse(notFound, "App '%s' does not exist", id)
}

// problems collects the errors in a definition, with the path of each one.
type problems struct {
	list []*pb.Problem
	// at is the path of the definition in the request; empty if it is the entire request.
	at    string
	count int
}

// Limits of a refusal, which could otherwise be much larger than its request.
const (
	maxProblems    = 1000
	longestProblem = 2000 // characters of its path and its text
)

func (p *problems) add(path, format string, args ...any) {
	if p.count++; p.count > maxProblems {
		return
	}
	path, text := abbreviate(path), abbreviate(fmt.Sprintf(format, args...))
	if p.at != "" {
		path = p.at + strings.TrimSuffix(path, "/")
	}
	i := slices.IndexFunc(p.list, func(other *pb.Problem) bool { return other.Path == path })
	if i < 0 {
		p.list = append(p.list, &pb.Problem{Path: path})
		i = len(p.list) - 1
	}
	p.list[i].Errors = append(p.list[i].Errors, text)
}

// report adds an error, unless it is nil.
func (p *problems) report(path string, err error) {
	if err != nil {
		p.add(path, "%v", err)
	}
}

func (p *problems) refusal() *pb.Refused {
	if len(p.list) == 0 {
		return nil
	}
	refused := &pb.Refused{Status: invalid, Message: "Object is not valid", Details: p.list}
	if p.count > maxProblems {
		refused.Message += fmt.Sprintf("; these are the first %d of %d errors", maxProblems, p.count)
	}
	return refused
}

func abbreviate(text string) string {
	if len(text) <= longestProblem {
		return text
	}
	return fmt.Sprintf("%.*s…", longestProblem, text)
}
