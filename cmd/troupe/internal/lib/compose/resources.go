package compose

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/resources"
)

// This file converts reservations and limits, and chooses the rules by which agents enforce them.

// The resources that a service reserves unless it has reservations, by its rules. As with Docker, a limit reserves nothing. The amounts
// are above 0 because Marathon spreads services by the free resources of the hosts.
var (
	dockerDefaults = map[string]float64{"cpus": 0.01, "mem": 16}
	mesosDefaults  = map[string]float64{"cpus": 0.05, "mem": 64}
)

func (s *composeService) setResources() {
	limit, request := types.Resource{NanoCPUs: types.NanoCPUs(s.CPUS), MemoryBytes: s.MemLimit, Pids: s.PidsLimit}, types.Resource{MemoryBytes: s.MemReservation}
	if s.CPUQuota > 0 {
		limit.NanoCPUs = types.NanoCPUs(s.CPUQuota) / types.NanoCPUs(cmp.Or(s.CPUPeriod, 100_000))
	}
	for own, deployed := range map[*types.Resource]*types.Resource{&limit: s.deploy.Resources.Limits, &request: s.deploy.Resources.Reservations} {
		if deployed != nil {
			own.NanoCPUs, own.MemoryBytes, own.Pids = cmp.Or(deployed.NanoCPUs, own.NanoCPUs), cmp.Or(deployed.MemoryBytes, own.MemoryBytes), cmp.Or(deployed.Pids, own.Pids)
		}
	}
	if count := countCPUs(s.CPUSet); count > 0 {
		limit.NanoCPUs = min(cmp.Or(limit.NanoCPUs, count), count)
		s.remark("cpuset", "it is limited to %v CPUs, but not to those with the numbers %s", limit.NanoCPUs, s.CPUSet)
	} else if s.CPUSet != "" {
		s.invalid("cpuset", "expected numbers of CPUs, such as 0-3,6")
	}
	if limit.Pids > 0 {
		s.parameter("pids-limit", fmt.Sprint(limit.Pids))
	}
	limits := object{}
	set := func(name string, request, limit float64) {
		if limits[name] = limit; limit <= 0 {
			limits[name], limit = "unlimited", math.Inf(1)
		}
		if request <= 0 {
			request, s.unreserved = mesosDefaults[name], append(s.unreserved, name)
		}
		s.app[name] = min(request, limit)
	}
	cpus := func(of types.Resource) float64 { return math.Round(float64(of.NanoCPUs)*1000) / 1000 }
	mem := func(of types.Resource) float64 { return math.Ceil(float64(of.MemoryBytes) / (1 << 20)) }
	set("cpus", cpus(request), cpus(limit))
	set("mem", mem(request), mem(limit))
	s.app["resourceLimits"] = limits
}

// countCPUs returns the number of CPUs in a list such as 0-3,6; 0 if it is invalid.
func countCPUs(list string) (count types.NanoCPUs) {
	for item := range strings.SplitSeq(list, ",") {
		from, to, _ := strings.Cut(strings.TrimSpace(item), "-")
		first, err := strconv.ParseUint(from, 10, 16)
		last, other := strconv.ParseUint(cmp.Or(to, from), 10, 16)
		if err != nil || other != nil || last < first {
			return 0
		}
		count += types.NanoCPUs(last - first + 1)
	}
	return count
}

// setResourceRules applies the rules in the file, or else those of the existing app. A new service gets those of Docker.
func (s *composeService) setResourceRules() {
	if _, isObject := s.app["labels"].(object); !isObject {
		s.invalid("x-troupe.labels", "expected labels with their values in x-troupe, such as {team: shop}")
		s.app["labels"] = object{}
	}
	stored := s.existing.Apps[s.idOf(s.Name)]
	switch given, former := field(s.app, "labels", resources.RulesLabel), field(stored, "labels", resources.RulesLabel); {
	case given != nil:
		s.useResourceRules(fmt.Sprint(given))
	case stored == nil:
		s.useResourceRules(resources.DockerRules)
	case former != nil && former != resources.MesosRules:
		s.useResourceRules(fmt.Sprint(former))
	case field(stored, "labels", marathon.ComposeLabel) != nil: // For older apps, see keepFormer.
		s.withMesosRules[s.idOf(s.Name)] = s
	}
}

func (s *composeService) useResourceRules(rules string) {
	if s.setLabel(resources.RulesLabel, rules); rules == resources.MesosRules {
		return
	}
	for _, name := range s.unreserved {
		// The target of autoscale is a fraction of the reservation, so a lower one would add instances.
		if amount, isSet := s.app[name].(float64); isSet && field(s.Extensions["x-troupe"], name) == nil && field(s.app, "autoscale", name) == nil {
			s.app[name] = min(amount, dockerDefaults[name])
		}
	}
}

// AdoptDockerRules gives the rules of Docker to a service that 0.3.0 or earlier has created, and reports whether its app has changed. This
// replaces its instances, so call it only if a change in the file does that anyway.
func (p *Project) AdoptDockerRules(id string) bool {
	s := p.withMesosRules[id]
	if s == nil {
		return false
	}
	delete(p.withMesosRules, id)
	wasLimited := func(name string) bool { return field(p.existing.Apps[id], "resourceLimits", name) != "unlimited" }
	if !wasLimited("cpus") && !wasLimited("mem") {
		s.useResourceRules(resources.DockerRules)
		return true
	}
	s.useResourceRules(resources.PaddedDockerRules)
	s.remark("", "its limits stay 0.1 CPUs and 32 MB above those in the file, because an earlier version has created it; "+
		"to change that, give it the label %s=%s", resources.RulesLabel, resources.DockerRules)
	return true
}
