package apps

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/simulation"
)

// The app storeID has the named volume volumeName.
const storeID, volumeName = "/store", "/rows"

func withNamedVolume(a *pb.App) {
	a.UpgradeStrategy.MaximumOverCapacity = new(0.0)
	size := int64(32 * (1 + len(a.GetCmd())%3))
	a.Container = &pb.Container{Volumes: []*pb.Volume{{ContainerPath: new("data"), Persistent: &pb.PersistentVolume{Name: new(volumeName), Size: &size}}}}
}

// generations contains what clients know about the named volume. Only acknowledged requests count.
type generations struct {
	// lowest is the lowest generation that is not replaced or deleted.
	lowest int32
	// mounted contains the generation of each launched task.
	mounted map[string]int32
	// kept contains the generations that were current, by persistence ID: false once their deletion was requested.
	kept map[string]bool
}

const keeperKind actors.Kind = "volume-keeper"

// keeper restores and deletes the named volume during one life of the scheduler.
type keeper struct {
	*Client
	asked *pb.ChangeVolume
}

// Receive implements actors.Actor.
func (k *keeper) Receive(ctx actors.Context, msg actors.Message) {
	scheduler := actors.PID{Name: SchedulerName, Address: ctx.Self().Address}
	switch msg := msg.(type) {
	case *simulation.WorkloadDue:
		ctx.Send(scheduler, &pb.FindVolumes{})
		return
	case *pb.VolumesFound:
		if k.asked = k.draw(msg.Volumes); k.asked != nil {
			ctx.Send(scheduler, k.asked)
			return
		}
	case *pb.VolumeStatus:
		switch {
		case k.asked.Kind == pb.ChangeVolume_COMMIT:
			k.generations.lowest, k.generations.kept[msg.PersistenceId] = msg.Generation, true
		// If the agent is absent, its unreported writes cancel the deletion.
		case k.asked.Kind == pb.ChangeVolume_DELETE && k.asked.Id == volumeName && msg.PersistenceId != "" && msg.Available:
			k.generations.lowest = msg.Generation + 1
		}
	case *local.Started, *pb.Refused:
	default:
		return
	}
	ctx.After(time.Duration(k.VolumeDice.Float64()*4*float64(pause)), &simulation.WorkloadDue{})
}

// draw returns the next request; nil if there is none.
func (k *keeper) draw(volumes []*pb.VolumeStatus) *pb.ChangeVolume {
	agents := slices.Sorted(k.Agents)
	if k.resting || k.err != nil || len(agents) == 0 {
		return nil
	}
	filled := slices.IndexFunc(volumes, func(v *pb.VolumeStatus) bool { return v.State == "restoring" && v.Available })
	switch n := k.VolumeDice.Intn(8); {
	case n == 0 && len(volumes) > 0:
		one := volumes[k.VolumeDice.Intn(len(volumes))]
		if len(one.Apps) == 0 { // Otherwise Marathon must refuse.
			k.generations.kept[one.PersistenceId] = false
			return &pb.ChangeVolume{Kind: pb.ChangeVolume_DELETE, Id: one.Id}
		}
	case filled >= 0:
		for task := range k.Tasks { // An unreachable instance may continue on the replaced volume until its agent returns.
			k.disowned[task] = k.disowned[task] || appOf(task) == storeID
		}
		return &pb.ChangeVolume{Kind: pb.ChangeVolume_COMMIT, Id: volumes[filled].Id}
	case n < 4:
		return &pb.ChangeVolume{Kind: pb.ChangeVolume_RESTORE, Id: volumeName, Empty: true, Host: agents[k.VolumeDice.Intn(len(agents))]}
	}
	return nil
}

// checkVolumes checks an operation of Marathon: no task starts on a replaced generation, and only a request destroys one.
func (c *Client) checkVolumes(operation *mesos.Offer_Operation) {
	g := &c.generations
	for _, task := range operation.GetLaunch().GetTaskInfos() {
		for _, volume := range task.GetContainer().GetVolumes() {
			mount, ok := namedvolume.MountOf(volume)
			if !ok {
				continue
			}
			id := task.GetTaskId().GetValue()
			if g.mounted[id] = generationOf(mount.ID); g.mounted[id] < g.lowest {
				c.fail("generations", "%s is launched on the replaced volume %s", id, mount.ID)
			}
			if _, known := g.kept[mount.ID]; !known {
				g.kept[mount.ID] = true
			}
		}
	}
	for _, volume := range operation.GetDestroy().GetVolumes() {
		if id := volume.GetDisk().GetPersistence().GetId(); g.kept[id] {
			c.fail("generations", "volume %s is destroyed without a request", id)
		}
	}
}

// generationOf returns the number in a persistence ID.
func generationOf(id string) int32 {
	_, rest, _ := strings.Cut(id, "#")
	number, _, _ := strings.Cut(rest, "#")
	generation, _ := strconv.Atoi(number)
	return int32(generation)
}

// judgeVolumes checks that no task continues on a replaced generation after its agent has returned.
func (c *Client) judgeVolumes() {
	for _, task := range slices.Sorted(c.Tasks) {
		if generation, ok := c.generations.mounted[task]; ok && generation < c.generations.lowest {
			c.fail("generations", "%s still runs on the replaced volume %s@%d", task, volumeName, generation)
		}
	}
}
