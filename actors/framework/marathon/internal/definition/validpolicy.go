package definition

import (
	"cmp"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/resources"
)

func validateDurationLabel(p *refusal.Problems, a *pb.App, label string) {
	value, given := a.GetLabels()[label]
	if duration, err := time.ParseDuration(value); given && (err != nil || duration < 0) {
		p.Add("/labels/"+label, "expected a duration such as 30s, not '%s'", value)
	}
}

func validatePolicyLabels(p *refusal.Problems, a *pb.App) {
	for _, allowed := range [][]string{
		{pb.RestartLabel, "on-failure", "always"}, {pb.PullPolicyLabel, "always", "missing", "never"}, {pb.OptionalLabel, "true", "false"},
		{resources.RulesLabel, resources.MesosRules, resources.DockerRules, resources.PaddedDockerRules},
	} {
		if value, given := a.GetLabels()[allowed[0]]; given && !slices.Contains(allowed[1:], value) {
			p.Add("/labels/"+allowed[0], "expected one of %s, not '%s'", strings.Join(allowed[1:], ", "), value)
		}
	}
	if value, given := a.GetLabels()[pb.StartAfterLabel]; given && !nameList().MatchString(value) {
		p.Add("/labels/"+pb.StartAfterLabel, "expected names of apps in the same group, separated by commas, not '%s'", value)
	}
	validateDurationLabel(p, a, local.CheckStartIntervalLabel)
	if value, given := a.GetLabels()[local.CheckRetriesLabel]; given {
		if retries, err := strconv.ParseUint(value, 10, 32); err != nil || retries == 0 {
			p.Add("/labels/"+local.CheckRetriesLabel, "expected a number of failures, 1 or more, not '%s'", value)
		}
	}
	for _, label := range []string{pb.RetriesLabel, pb.EntrypointArgsLabel} {
		if value, given := a.GetLabels()[label]; given {
			if _, err := strconv.ParseUint(value, 10, 8); err != nil {
				p.Add("/labels/"+label, "expected a number from 0 to 255, not '%s'", value)
			}
		}
	}
}

var nameList = pattern.Of(`^[a-z0-9.-]+(,[a-z0-9.-]+)*$`)

func validatePriority(p *refusal.Problems, a *pb.App) {
	if priority := a.GetPriority(); priority < -MaxPriority || priority > MaxPriority {
		p.Add("/priority", "expected a number from %d to %d, not %d", -MaxPriority, MaxPriority, priority)
	}
}

func validateCanary(p *refusal.Problems, a *pb.App) {
	const at = "/upgradeStrategy/canary"
	canary := a.GetUpgradeStrategy().GetCanary()
	switch {
	case canary == nil:
		return
	case IsPod(a):
		p.Add("/scheduling/upgrade/canary", "pods can't have canaries")
	case isPinned(a):
		p.Add(at, "an app with a persistent or exclusive volume can't have canaries, because they couldn't use its data")
	case a.Labels[single] == "true":
		p.Add(at, "an app with the label %s can't have additional instances", single)
	}
	if canary.Instances != nil && canary.GetInstances() < 1 {
		p.Add(at+"/instances", "expected 1 or more, not %d", canary.GetInstances())
	}
	if !(canary.GetPromoteAfterSeconds() >= 0) {
		p.Add(at+"/promoteAfterSeconds", "expected 0 or more, not %v", canary.GetPromoteAfterSeconds())
	}
}

func validateEveryAgent(p *refusal.Problems, a *pb.App) {
	if !a.GetEveryAgent() {
		return
	}
	refuseIf := func(conflict bool, what string) {
		if conflict {
			p.Add("/everyAgent", "can't be combined with %s", what)
		}
	}
	refuseIf(a.Autoscale != nil, "autoscale: the agents determine the number of instances")
	refuseIf(a.IsStateful(), "persistent volumes; use a hostPath")
	refuseIf(Exclusive(a) && !a.IsStateful(), "a volume that only one instance can use")
	refuseIf(a.GetUpgradeStrategy().GetCanary() != nil, "canaries: an agent has only one instance")
	refuseIf(a.Labels[single] == "true", "the label "+single)
	for n, texts := range a.GetConstraints() {
		if c, problem := parseConstraint(values.TextsOf(texts)); problem == "" && !c.SelectsAgents() {
			p.Add(fmt.Sprintf("/constraints(%d)", n), "with everyAgent, expected IS, LIKE, UNLIKE, or CLUSTER with a value, which select agents; %s distributes instances", c.Operator)
		}
	}
}

func (s Settings) validateAutoscale(p *refusal.Problems, a *pb.App) {
	policy := a.GetAutoscale()
	if policy == nil {
		return
	}
	switch least := MinimumOf(policy); {
	case least < 0:
		p.Add("/autoscale/min", "expected 0 or more, not %d", least)
	case least == 0 && policy.Url == nil && policy.IdleSeconds == nil:
		p.Add("/autoscale/min", "0 requires url or idleSeconds: an app without instances has no usage that could make it grow")
	}
	onlySleeps := policy.IdleSeconds != nil && !HasTarget(policy) && (policy.Max == nil || policy.GetMax() == 1)
	if least := max(1, MinimumOf(policy)); policy.GetMax() < least && !onlySleeps {
		p.Add("/autoscale/max", "expected the maximum number of instances, %d or more", least)
	}
	if !HasTarget(policy) && !onlySleeps {
		p.Add("/autoscale", "expected a target: cpus, mem, or url with perInstance")
	}
	validateSleep(p, a)
	fraction := func(name string, target *float64, request float64, unbounded bool) {
		switch {
		case target == nil:
		case !(*target > 0) || math.IsInf(*target, 0) || *target > 1 && !unbounded:
			p.Add("/autoscale/"+name, "expected a fraction of the app's %s, such as 0.7, not %v; more than 1 requires resourceLimits", name, *target)
		case request == 0:
			p.Add("/autoscale/"+name, "is a fraction of the app's %s, which is 0", name)
		}
	}
	fraction("cpus", policy.Cpus, a.GetCpus(), a.GetResourceLimits().GetCpus() != nil)
	fraction("mem", policy.Mem, a.GetMem(), a.GetResourceLimits().GetMem() != nil)
	validateLoadURL(p, a)
	s.validateMaximum(p, a)
}

func validateSleep(p *refusal.Problems, a *pb.App) {
	const at = "/autoscale/idleSeconds"
	policy := a.Autoscale
	switch {
	case policy.IdleSeconds == nil:
	case policy.GetIdleSeconds() < 1:
		p.Add(at, "expected 1 or more, not %d", policy.GetIdleSeconds())
	case MinimumOf(policy) != 0:
		p.Add(at, "requires min: 0")
	case a.Labels[pb.DomainLabel] == "":
		p.Add(at, "requires a domain, because only a request at the load balancer wakes the app")
	case a.Labels["HAPROXY_GROUP"] != "":
		p.Add(at, "can't be combined with the label HAPROXY_GROUP, because only the built-in load balancer wakes an app")
	}
}

// validateMaximum reports the errors that a definition has only with its maximum number of instances.
func (s Settings) validateMaximum(p *refusal.Problems, a *pb.App) {
	present, largest, fixed := &refusal.Problems{}, &refusal.Problems{}, proto.CloneOf(a)
	fixed.Autoscale = nil
	s.Validate(present, fixed)
	SetInstances(fixed, max(a.GetInstances(), MaximumOf(a.Autoscale)))
	s.Validate(largest, fixed)
	for _, problem := range largest.List {
		if !slices.ContainsFunc(present.List, func(other *pb.Problem) bool { return other.Path == problem.Path }) {
			p.Add("/autoscale/max", "%d instances are not possible: %s: %s", fixed.GetInstances(), problem.Path, strings.Join(problem.Errors, ", "))
		}
	}
}

func validateLoadURL(p *refusal.Problems, a *pb.App) {
	policy := a.GetAutoscale()
	if policy.Url == nil {
		if policy.PerInstance != nil {
			p.Add("/autoscale/perInstance", "requires url")
		}
		return
	}
	if target := policy.GetPerInstance(); !(target > 0) || math.IsInf(target, 0) {
		p.Add("/autoscale/perInstance", "expected the load that one instance can handle, a number above 0")
	}
	parsed, err := url.Parse(policy.GetUrl())
	if err == nil && parsed.Port() != "" {
		_, err = strconv.ParseUint(parsed.Port(), 10, 16)
	}
	switch {
	case err != nil || parsed.Scheme != "http" && parsed.Scheme != "https" || parsed.Hostname() == "":
		p.Add("/autoscale/url", "expected a URL with http or https, such as http://web:8000/queue")
	case parsed.User != nil:
		p.Add("/autoscale/url", "must not contain credentials, because everyone who can view the app can read them")
	case a.CanSleep(): // A request starts its first instance.
	case MinimumOf(policy) == 0 && appid.Under(appid.Parent(a.GetId()), cmp.Or(ShortNameIn(policy.GetUrl()), ".")) == a.GetId():
		p.Add("/autoscale/min", "0 requires the url of another app: this app can't report its load without instances")
	}
}

func validateRelease(p *refusal.Problems, a *pb.App) {
	release := a.GetRelease()
	if release == nil {
		return
	}
	ValidateRunCommand(p, "/release", release.Cmd, release.Args)
	if a.RunsItself() && (a.GetInstances() > 0 || a.IsComputed()) {
		p.Add("/release", "expected cmd or args; only an app with 0 instances runs its own command as the release")
	}
	if release.TimeoutSeconds != nil && !(release.GetTimeoutSeconds() > 0) {
		p.Add("/release/timeoutSeconds", "expected more than 0, not %v", release.GetTimeoutSeconds())
	}
}

// ValidateRunCommand checks the command of a release or a one-off run.
func ValidateRunCommand(p *refusal.Problems, at string, cmd *string, args []string) {
	switch {
	case cmd == nil:
	case len(args) > 0:
		p.Add(at+"/args", "cmd and args can't be used together")
	case strings.TrimSpace(*cmd) == "":
		p.Add(at+"/cmd", "must not be empty")
	}
}
