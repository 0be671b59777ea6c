package chronos

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/resources"
)

// Offers arrive in any order, and most are from agents on which a job with constraints could never run. A waiting job therefore reports
// the obstacle of the agent that has passed the most checks.

// The kinds of obstacles, as in JobStatus.obstacle.
const (
	noVolume       = "volume"
	hostNotOffered = "host_not_offered"
	noMatch        = "constraints"
	outdatedAgent  = "outdated_agent"
	noRouter       = "no_router"
	noCPUs         = "cpus"
	noMem          = "mem"
	noDisk         = "disk"
)

var resourceNames = map[string]string{noCPUs: "CPUs", noMem: "memory", noDisk: "disk"}

// obstacle is the reason why a waiting job isn't launched. The zero value means that none is known.
type obstacle struct {
	kind string
	// detail is the text for noVolume and noRouter.
	detail string
	// volume is the name of the volume that the job waits for. awaited contains the hosts that this volume waits for.
	volume  string
	awaited []string
	// host is the host that was checked. free is the amount of the lacking resource that the host has offered.
	host string
	free resources.Milli
	// seen is the time of the check, in milliseconds since 1970.
	seen int64
}

// lacks returns the resource that is missing; empty for other obstacles.
func (o obstacle) lacks() string {
	if o.kind == noCPUs || o.kind == noMem || o.kind == noDisk {
		return o.kind
	}
	return ""
}

// progress orders obstacles by the number of checks that their agent has passed.
func (o obstacle) progress() int {
	switch {
	case o.lacks() != "":
		return 3
	case o.kind == outdatedAgent, o.kind == noRouter:
		return 2
	case o.kind == noMatch: // In contrast to hostNotOffered, its agent has the job's volumes and host name.
		return 1
	}
	return 0
}

// offerMargin is the longest time from the end of a declined offer's filter to the agent's next offer.
const offerMargin = 10 * time.Second

// maxHosts is the largest number of hosts that a problem names. If more hosts meet a job's constraints, the job doesn't count as limited
// to certain hosts.
const maxHosts = 10

// noteObstacle records why an offer doesn't suit a job. It keeps the known obstacle instead if that is recent, and belongs to another
// agent that has passed at least as many checks.
func (c *Chronos) noteObstacle(j *job, found obstacle) {
	known := j.obstacle
	isStale := time.Duration(found.seen-known.seen).Abs()*time.Millisecond > c.config.Refuse+offerMargin
	isUpdate := found.host == known.host && found.kind != hostNotOffered
	if isStale || isUpdate || found.progress() > known.progress() || known.progress() == 0 {
		j.obstacle = found
	}
	if found.progress() > 1 && len(j.record.Job.Constraints) > 0 && len(j.matching) <= maxHosts && !slices.Contains(j.matching, found.host) {
		j.matching = append(j.matching, found.host)
	}
}

// hosts returns the hosts to which a waiting job is limited; nil if it isn't limited, or if they are unknown.
func (j *job) hosts() []string {
	switch o := j.obstacle; {
	case o.host == "", o.kind == noMatch:
		return nil
	case o.kind == hostNotOffered, hasNamedVolumes(j.record.Job):
		return []string{o.host}
	case len(j.matching) > maxHosts:
		return nil
	}
	return slices.Sorted(slices.Values(j.matching))
}

// unused describes the obstacle of a job; empty if it has none.
func (j *job) unused() string {
	o, job := j.obstacle, j.record.Job
	role := "which meets its constraints"
	if hasNamedVolumes(job) {
		role = "which has its volumes"
	}
	switch isLimited := len(j.hosts()) > 0; {
	case o.kind == noMatch && hasNamedVolumes(job):
		return "constraints not met on " + o.host + ", " + role
	case o.kind == noMatch:
		return "constraints not met"
	case o.kind == hostNotOffered && hasNamedVolumes(job):
		return "the host with its volumes is not offered; it may be drained, deactivated or full"
	case o.kind == hostNotOffered:
		return "the host " + o.host + " of its constraints is not offered; it may be unknown, drained, deactivated or full"
	case o.kind == outdatedAgent && isLimited:
		return "the agent on " + o.host + ", " + role + ", must be upgraded"
	case o.kind == outdatedAgent:
		return "the agent must be upgraded"
	case o.lacks() != "" && isLimited:
		return fmt.Sprintf("not enough %s on %s, %s: %s", resourceNames[o.kind], o.host, role, o.shortfall(job))
	case o.lacks() != "":
		return "not enough " + resourceNames[o.kind]
	}
	return o.detail
}

func (o obstacle) shortfall(job *pb.Job) string {
	need, unit := job.Cpus, ""
	switch o.kind {
	case noMem:
		need, unit = job.Mem, " MB"
	case noDisk:
		need, unit = job.Disk, " MB"
	}
	return fmt.Sprintf("it needs %v%s, and is offered %v%[2]s", need, unit, o.free.Float())
}

// obstacleIn returns why a job can't run on the rest of an offer; the zero value if it can.
func (c *Chronos) obstacleIn(room *room, job *pb.Job, need amounts, constraints []constraint, joins bool) obstacle {
	agent, host := room.offer.GetAgentId().GetValue(), room.offer.GetHostname()
	matches := true
	for _, constraint := range constraints {
		if constraint.allows(room.offer) {
			continue
		}
		if matches = false; constraint.attribute == "hostname" && constraint.operator == "EQUALS" && !hasNamedVolumes(job) {
			return obstacle{kind: hostNotOffered, host: constraint.value}
		}
	}
	switch left := room.left; {
	case !matches:
		return obstacle{kind: noMatch, host: host}
	case c.isOutdated(job, agent):
		return obstacle{kind: outdatedAgent, host: host}
	case joins && !c.network.Accepts(agent):
		return obstacle{kind: noRouter, host: host, detail: cmp.Or(c.network.Refusal(), noRouterText)}
	case need.cpus > left.CPUs():
		return obstacle{kind: noCPUs, host: host, free: left.CPUs()}
	case need.mem > left.Mem():
		return obstacle{kind: noMem, host: host, free: left.Mem()}
	case need.disk > left.Disk():
		return obstacle{kind: noDisk, host: host, free: left.Disk()}
	}
	return obstacle{}
}
