package chronos

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/internal/volumelink"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

// A job that names a volume runs on the volume's agent. A restore can move volumes at any time, so Chronos watches them while
// such a job waits. It also tells the master which volumes its jobs name, which prevents their deletion.

// locateInterval is the shortest time between two requests while jobs wait.
const locateInterval = time.Second

// namedVolumes contains what Chronos knows about named volumes.
type namedVolumes struct {
	link volumelink.Link
	// claimed contains the volumes of each job that has any, as the master was last told.
	claimed map[string][]string
	// locations is the last response, by name. It can be used once the request with the number needed is answered.
	locations map[string]*wire.VolumeLocation
	needed    uint64
	// failure is the error of the last request.
	failure string
}

func volumeName(job *pb.Job, volume *pb.Volume) string {
	return appid.Under(job.Group(), volume.Persistent.Name)
}

func volumeNames(job *pb.Job) (names []string) {
	for _, volume := range job.GetContainer().GetVolumes() {
		if volume.Persistent != nil {
			names = append(names, volumeName(job, volume))
		}
	}
	return names
}

func hasNamedVolumes(job *pb.Job) bool { return len(volumeNames(job)) > 0 }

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

// reviewClaims notifies the master if a job names other volumes than before; job is nil if it was deleted.
func (c *Chronos) reviewClaims(name string, job *pb.Job) {
	if !slices.Equal(volumeNames(job), c.volumes.claimed[name]) {
		c.volumes.link.Ask()
	}
}

// claimVolumes returns the request to the master.
func (c *Chronos) claimVolumes() *wire.SyncVolumes {
	c.volumes.claimed = map[string][]string{}
	jobs := map[string][]string{}
	for name, j := range c.jobs { // any order: the results are sorted
		for _, volume := range volumeNames(j.record.Job) {
			c.volumes.claimed[name], jobs[volume] = append(c.volumes.claimed[name], volume), append(jobs[volume], name)
		}
	}
	request := &wire.SyncVolumes{}
	for _, volume := range sortedKeys(jobs) {
		slices.Sort(jobs[volume])
		request.Claims = append(request.Claims, &wire.VolumeClaim{Name: volume, Jobs: slices.Compact(jobs[volume])})
	}
	return request
}

// locateVolumes asks for the volumes of a job that starts to wait. Earlier responses may be outdated.
func (c *Chronos) locateVolumes(job *pb.Job) {
	if hasNamedVolumes(job) {
		c.volumes.needed = c.volumes.link.Ask()
	}
}

// volumesSynced handles the master's response, if there is one.
func (c *Chronos) volumesSynced(s *framework.Session, synced *wire.VolumesSynced) {
	if synced == nil {
		return
	}
	c.volumes.locations, c.volumes.failure = map[string]*wire.VolumeLocation{}, synced.Error
	for _, location := range synced.Locations {
		c.volumes.locations[location.Name] = location
	}
	for name := range c.waiting.All() {
		j := c.jobs[name]
		if !hasNamedVolumes(j.record.Job) {
			continue
		}
		c.changed = true
		c.volumes.link.WatchAfter(s, locateInterval)
		if location, problem := c.volumeLocation(j.record); location == nil {
			j.obstacle = problem
		} else {
			c.more = true // Its agent may have been declined while the volumes were unknown.
		}
	}
}

// volumeLocation returns the place of a job's named volumes according to the last response, or why there is none.
func (c *Chronos) volumeLocation(record *pb.JobRecord) (location *wire.VolumeLocation, _ obstacle) {
	for _, volume := range record.Job.GetContainer().GetVolumes() {
		if volume.Persistent == nil {
			continue
		}
		name := volumeName(record.Job, volume)
		problem := obstacle{kind: noVolume, volume: name}
		switch found := c.volumes.locations[name]; {
		case isUnauthorized(record, volume):
			problem.detail = "volume " + name + " belongs to another group, so a deployer of " + appid.Parent(name) + " must apply the job again"
		case c.volumes.failure != "":
			problem.detail = "can't ask the master for the host of volume " + name + ": " + c.volumes.failure
		case found == nil || !c.volumes.link.Answered(c.volumes.needed):
			problem.detail = "the master hasn't reported the host of volume " + name + " yet"
		case found.Problem != "":
			problem.detail, problem.awaited = found.Problem, found.AwaitedHosts
		case location != nil && found.AgentId != location.AgentId:
			problem.detail, problem.volume = "its volumes are on different hosts", ""
		default:
			location = found
			continue
		}
		return nil, problem
	}
	return location, obstacle{}
}

// roomsWithVolumes returns the offers on which a job finds its named volumes. If there are none, it records why.
func (c *Chronos) roomsWithVolumes(s *framework.Session, j *job, rooms []*room) []*room {
	if !hasNamedVolumes(j.record.Job) {
		return rooms
	}
	location, problem := c.volumeLocation(j.record)
	if location == nil {
		j.obstacle = problem
		return nil
	}
	rooms = slices.DeleteFunc(slices.Clone(rooms), func(r *room) bool { return r.offer.GetAgentId().GetValue() != location.AgentId })
	if len(rooms) == 0 {
		c.noteObstacle(j, obstacle{kind: hostNotOffered, host: location.Host, seen: s.Now().UnixMilli()})
	}
	return rooms
}

// mountVolumes adds the named volumes of a job to the container of a task on their agent.
func (c *Chronos) mountVolumes(job *pb.Job, container *mesos.ContainerInfo) {
	for _, volume := range job.GetContainer().GetVolumes() {
		if volume.Persistent == nil {
			continue
		}
		mount := volumes.MountAt(c.volumes.locations[volumeName(job, volume)])
		namedvolume.Add(container, mount.At(volume.ContainerPath, volume.Mode == "RO"))
	}
}
