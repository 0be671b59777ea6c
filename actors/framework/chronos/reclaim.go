package chronos

import (
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/messages/resources"
)

// With Config.Reclaim, Chronos names its waiting runs to the master, which stops batch tasks for them.

// noteUnsuitable remembers the offered agents on which a waiting job couldn't run even with more free resources.
func (c *Chronos) noteUnsuitable(j *job, rooms []*room) {
	job := j.record.Job
	location, _ := c.volumeLocation(j.record)
	constraints, joins := constraintsOf(job), networkGroups(job) != nil
	for _, room := range rooms {
		agent := room.offer.GetAgentId().GetValue()
		if c.obstacleIn(room, job, amounts{}, constraints, joins).kind != "" || hasNamedVolumes(job) && agent != location.GetAgentId() {
			j.unsuitable.Set(agent, true)
		} else {
			j.unsuitable.Delete(agent)
		}
	}
}

// maxReclaimers is the number of demands that the master considers.
const maxReclaimers = 100

// reclaimers returns the jobs for which batch tasks may be stopped.
func (c *Chronos) reclaimers() (jobs []*job) {
	for name := range c.waiting.All() {
		if !c.config.Reclaim || c.learning || len(jobs) == maxReclaimers {
			break
		}
		jobs = append(jobs, c.jobs[name])
	}
	return jobs
}

func (c *Chronos) reportDemands(s *framework.Session) {
	var list []framework.Demand
	for _, j := range c.reclaimers() {
		job := j.record.Job
		d := framework.Demand{
			Name: job.Name, Role: c.roleOf(job), Tasks: 1, Resources: resources.New(scalar("cpus", job.Cpus), scalar("mem", job.Mem), scalar("disk", job.Disk)),
		}
		for agent := range j.unsuitable.All() {
			d.Avoid = append(d.Avoid, agent)
		}
		list = append(list, d)
	}
	c.demands.Report(s, list)
}
