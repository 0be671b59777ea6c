package batch

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/resources"
)

// The queue compares jobs with the sizes of the agents, to refuse those that can never start and to explain why others wait.

// capacityDelay is how much older than its message the usage of the agents can be.
const capacityDelay = 3 * time.Second

// absenceLimit is how long a missing agent is expected to return, for example after a reboot.
const absenceLimit = time.Hour

// sighting is the latest description of an agent.
type sighting struct {
	agent *pb.Capacity_Agent
	time  float64
}

// setCapacity takes what the queue doesn't use for services. An attempt that has just ended may still be counted, so on its agents,
// that amount can only fall.
func (q *queue) setCapacity(s *framework.Session, capacity *pb.Capacity) {
	maps.DeleteFunc(q.lastEnds, func(_ string, end float64) bool { return since(s, end).Abs() >= capacityDelay })
	maps.DeleteFunc(q.sightings, func(_ string, last sighting) bool { return since(s, last.time).Abs() >= absenceLimit })
	own, former := map[string]size{}, q.services
	for a := range q.attempts.Values() {
		for _, task := range a.item().Tasks {
			own[task.AgentId] = own[task.AgentId].plus(a.job.shape().size, 1)
		}
	}
	q.capacity, q.total, q.services = capacity, size{}, map[string]size{}
	for _, agent := range capacity.Agents {
		q.sightings[agent.Id] = sighting{agent, now(s)}
		q.total = q.total.plus(sizeOf(agent.Cpus, agent.Mem, agent.Gpus), 1)
		used := sizeOf(agent.UsedCpus, agent.UsedMem, agent.UsedGpus).plus(own[agent.Id], -1)
		_, hasEnd := q.lastEnds[agent.Id]
		for i := range used {
			if used[i] = max(0, used[i]); hasEnd {
				used[i] = min(used[i], former[agent.Id][i])
			}
		}
		q.services[agent.Id] = used
	}
}

func (q *queue) presentAgents() iter.Seq[*pb.Capacity_Agent] {
	return slices.Values(q.capacity.GetAgents())
}

// expectedAgents also returns those that have been missing for less than absenceLimit.
func (q *queue) expectedAgents(yield func(*pb.Capacity_Agent) bool) {
	for _, last := range q.sightings { // any order: only sums are computed
		if !yield(last.agent) {
			return
		}
	}
}

// misfit returns why an item of a job wouldn't start even if these agents were idle; empty if it would, or if no agent is known.
func (q *queue) misfit(j *job, agents iter.Seq[*pb.Capacity_Agent]) string {
	spec, need := j.spec(), j.shape().size
	for _, quota := range q.versions.GetQuotas() {
		for i, name := range sizeNames {
			total := need[i].Float() * float64(spec.Tasks)
			if limit := quota.Limits[name]; quota.Role == j.role() && limit != nil && resources.FromFloat(total) > resources.FromFloat(limit.GetValue()) {
				return fmt.Sprintf("it needs %s:%v, and the quota of role %s has a limit of %v", name, resources.FromFloat(total), quota.Role, limit.GetValue())
			}
		}
	}
	switch fitting := j.fittingTasks(agents, nil); {
	case fitting == int(spec.Tasks) || len(q.capacity.GetAgents()) == 0:
		return ""
	case j.missingHost(agents) != "":
		return fmt.Sprintf("no agent has the host name %q; `troupe agents` shows their names", j.missingHost(agents))
	case j.hosts.key != "":
		return fmt.Sprintf("the hosts that it allows have room for %d of its %d tasks with %v", fitting, spec.Tasks, j.need().Quantities())
	case fitting == 0:
		return fmt.Sprintf("no agent has %v; `troupe agents` shows their sizes", j.need().Quantities())
	default:
		return fmt.Sprintf("the agents have room for only %d of its %d tasks with %v", fitting, spec.Tasks, j.need().Quantities())
	}
}

// crowding returns why an item of a job wouldn't start even after the end of all other jobs; empty if it would.
func (q *queue) crowding(j *job) string {
	fitting := j.fittingTasks(q.presentAgents(), q.services)
	if fitting == int(j.spec().Tasks) || len(q.capacity.GetAgents()) == 0 {
		return ""
	}
	return fmt.Sprintf("waits for resources of services, which leave room for %d of its %d tasks with %v; "+
		"wait, or cancel it and submit one that needs less on each host", fitting, j.spec().Tasks, j.need().Quantities())
}

// fittingTasks returns how many tasks of an item fit on the agents, without the resources that are taken on each.
func (j *job) fittingTasks(agents iter.Seq[*pb.Capacity_Agent], taken map[string]size) (fitting int) {
	choice := hostChoice{hostRules: j.hosts}
	for agent := range agents {
		if fitting += choice.take(agent.Host, j.tasksOn(agent.Id, agent.Host, spare(agent, taken))); fitting >= int(j.spec().Tasks) {
			return int(j.spec().Tasks)
		}
	}
	return fitting
}

func spare(agent *pb.Capacity_Agent, taken map[string]size) size {
	free := sizeOf(agent.Cpus, agent.Mem, agent.Gpus)
	for i, amount := range taken[agent.Id] {
		free[i] = max(0, free[i]-amount)
	}
	return free
}
