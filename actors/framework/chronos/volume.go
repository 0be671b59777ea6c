package chronos

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// A job that names a volume runs on the volume's agent. Marathon manages volumes, and a restore can move them at any time.
// Chronos therefore asks Marathon while such a job waits, and uses each answer only for a few seconds.

// Locator is the name of the adapter that answers LocateVolumes.
const Locator = "volumes"

// locationLifetime is how long an answer is used.
const locationLifetime = 3 * time.Second

// locations contains what Chronos knows about named volumes.
type locations struct {
	last *pb.VolumesLocated // nil before the first answer
	// fresh: the last answer can be used. asked: the next one is pending.
	fresh, asked bool
}

func volumeName(job *pb.Job, volume *pb.Volume) string {
	return appid.Under(job.Group(), volume.Persistent.Name)
}

func hasNamedVolumes(job *pb.Job) bool {
	return slices.ContainsFunc(job.GetContainer().GetVolumes(), func(v *pb.Volume) bool { return v.Persistent != nil })
}

// checkNamedVolume returns what is wrong with a job's volume; empty if it is valid or has no name.
func checkNamedVolume(job *pb.Job, volume *pb.Volume) string {
	switch {
	case volume.Persistent == nil:
		return ""
	case volume.HostPath != "" || volume.External != nil:
		return "a volume can't have both persistent and hostPath or external"
	case volume.Persistent.Name == "":
		return "a persistent volume has no name"
	case path.Clean(volume.ContainerPath) == "/":
		return "a volume can't replace the container's root directory"
	case job.Executor != "":
		return "a custom executor can't use named volumes"
	}
	if err := namedvolume.CheckName(volumeName(job, volume)); err != nil {
		return err.Error()
	}
	return ""
}

// volumePath returns the place of a volume's name in a job.
func volumePath(index int) string {
	return fmt.Sprintf("/container/volumes(%d)/persistent/name", index)
}

// authorizeVolumes refuses volumes that the sender may not give to a job. existing is nil for a new job.
func (c *Chronos) authorizeVolumes(job *pb.Job, existing *job) *pb.Refused {
	mountOf := func(job *pb.Job, volume *pb.Volume) confine.Mount {
		return confine.Mount{Name: volumeName(job, volume), Writable: volume.Mode != "RO"}
	}
	var had []confine.Mount
	if existing != nil {
		before := authorizedPart(existing.record)
		for _, volume := range before.GetContainer().GetVolumes() {
			if volume.Persistent != nil {
				had = append(had, mountOf(before, volume))
			}
		}
	}
	for i, volume := range job.GetContainer().GetVolumes() {
		if volume.Persistent == nil {
			continue
		}
		if err := confine.MountVolume(c.rights(), mountOf(job, volume), job.Group(), had); err != nil {
			return &pb.Refused{Status: forbidden, Message: fmt.Sprintf("job '%s': %s: %v", job.Name, volumePath(i), err)}
		}
	}
	return nil
}

// locateVolumes asks for the volumes of a waiting job, unless they are known.
func (c *Chronos) locateVolumes(s *framework.Session, j *job) {
	if l := &c.locations; !l.fresh && !l.asked && hasNamedVolumes(j.record.Job) {
		l.asked = true
		s.Send(actors.PID{Name: Locator, Address: s.Self().Address}, &pb.LocateVolumes{})
	}
}

func (c *Chronos) volumesLocated(s *framework.Session, answer *pb.VolumesLocated) {
	c.locations, c.changed = locations{last: answer, fresh: true}, true
	s.After(locationLifetime, &pb.VolumesDue{})
	for name := range c.waiting.All() {
		j := c.jobs[name]
		if agent, problem := c.volumeAgent(j.record); problem != "" {
			j.unused = problem
		} else if agent != "" {
			c.more = true // It may have been declined while the volumes were unknown.
		}
	}
}

func (c *Chronos) volumesDue(s *framework.Session) {
	c.locations.fresh = false
	for name := range c.waiting.All() {
		c.locateVolumes(s, c.jobs[name])
	}
}

// volumeAgent returns the agent that has the named volumes of a job according to the last answer, or why there is none.
// Both are empty for a job without such volumes.
func (c *Chronos) volumeAgent(record *pb.JobRecord) (agent, problem string) {
	job := record.Job
	for _, volume := range job.GetContainer().GetVolumes() {
		if volume.Persistent == nil {
			continue
		}
		name, last := volumeName(job, volume), c.locations.last
		switch found := last.GetVolumes()[name]; {
		case isUnauthorized(record, volume):
			return "", "volume " + name + " belongs to another group, so a deployer of " + appid.Parent(name) + " must apply the job again"
		case last == nil:
			return "", "Marathon hasn't reported the host of volume " + name + " yet"
		case last.Error != "":
			return "", "can't ask Marathon for the host of volume " + name + ": " + last.Error
		case found == nil:
			return "", fmt.Sprintf("volume %s doesn't exist; create it with `troupe volume create %[1]s --host=HOST`", name)
		case found.Problem != "":
			return "", found.Problem
		case agent != "" && found.AgentId != agent:
			return "", "its volumes are on different hosts"
		default:
			agent = found.AgentId
		}
	}
	return agent, ""
}

// roomsWithVolumes returns the offers on which a job finds its named volumes. If there are none, it records why.
func (c *Chronos) roomsWithVolumes(j *job, rooms []*room) []*room {
	if !hasNamedVolumes(j.record.Job) {
		return rooms
	}
	agent, problem := c.volumeAgent(j.record)
	if problem != "" {
		j.unused = problem
	}
	if problem != "" || !c.locations.fresh {
		return nil
	}
	rooms = slices.DeleteFunc(slices.Clone(rooms), func(r *room) bool { return r.offer.GetAgentId().GetValue() != agent })
	if len(rooms) == 0 && lacking[j.unused] == "" {
		j.unused = "the host with its volumes is not offered; it may be drained, deactivated or full"
	}
	return rooms
}

// mountVolumes adds the named volumes of a job to the container of a task on their agent.
func (c *Chronos) mountVolumes(job *pb.Job, container *mesos.ContainerInfo) {
	for _, volume := range job.GetContainer().GetVolumes() {
		if volume.Persistent == nil {
			continue
		}
		found := c.locations.last.GetVolumes()[volumeName(job, volume)]
		mount := namedvolume.Mount{ID: found.GetPersistenceId(), Content: namedvolume.FromImage, Limit: found.GetSize()}
		if found.GetRestored() {
			mount.Content = namedvolume.FromArchive
		}
		namedvolume.Add(container, mount.At(volume.ContainerPath, volume.Mode == "RO"))
	}
}
