package master

import (
	"fmt"
	"math"
	"path"

	"github.com/troupe-project/troupe/actors/ordered"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// anyAgent is the agent ID of requests that ask whether tasks can run at the same time. Other requests are hints, which the master
// ignores, as Mesos does.
const anyAgent = "*"

// maxShapes limits the different sizes of tasks that are compared with each agent.
const maxShapes = 16

// checkRequest refuses a REQUEST for tasks that wouldn't fit together even if the cluster were idle. It checks only necessary
// conditions, so accepted tasks may still never fit.
func (m *Master) checkRequest(f *framework, requests []*mesos.Request) answer {
	type shape struct {
		need  resources.Quantities
		count int64
	}
	var (
		shapes ordered.Map[string, *shape]
		sum    resources.Quantities
	)
	for _, request := range requests {
		if request.GetAgentId().GetValue() != anyAgent {
			continue
		}
		need := resources.New(request.Resources...).Filter(resources.Scalars).Quantities()
		if sum = sum.Add(need); len(sum) > maxShapes {
			return accepted
		}
		if known := shapes.Get(need.String()); known != nil {
			known.count++
		} else if shapes.Len() < maxShapes && !need.IsEmpty() {
			shapes.Set(need.String(), &shape{need, 1})
		}
	}
	if sum.IsEmpty() || m.recovering.Len() > 0 {
		return accepted
	}
	var capacity resources.Quantities
	for a := range m.agents.All() {
		total := a.total.Quantities()
		capacity = capacity.Add(total)
		for s := range shapes.Values() {
			s.count -= min(s.count, timesContained(total, s.need))
		}
	}
	for s := range shapes.Values() {
		if s.count > 0 {
			return refused(statusConflict, fmt.Sprintf("The agents are too small for %d of the tasks with %v", s.count, s.need))
		}
	}
	if !capacity.Contains(sum) {
		return refused(statusConflict, fmt.Sprintf("The tasks need %v, which exceeds the resources of all agents", sum))
	}
	if len(f.roles) == 1 {
		return m.checkQuotaLimits(f.roles[0], sum)
	}
	return accepted
}

func timesContained(total, need resources.Quantities) int64 {
	times := int64(math.MaxInt64)
	for _, quantity := range need {
		times = min(times, int64(total.Get(quantity.Name)/need.Get(quantity.Name)))
	}
	return times
}

// checkQuotaLimits refuses an amount that exceeds the quota of a role or of one above it.
func (m *Master) checkQuotaLimits(role string, sum resources.Quantities) answer {
	for ; role != "."; role = path.Dir(role) {
		for _, quantity := range sum {
			if limit := m.quotaOf(role).GetLimits()[quantity.Name]; limit != nil && sum.Get(quantity.Name).Float() > limit.GetValue() {
				return refused(statusConflict, fmt.Sprintf("The tasks need %v, which exceeds the quota of role %s", sum, role))
			}
		}
	}
	return accepted
}
