package marathon

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/task"
	"github.com/troupe-project/troupe/actors/internal/admission"
	"github.com/troupe-project/troupe/messages/images"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
)

// The master admits each task when it is launched. Marathon applies the same function to a draft, so that it refuses a definition
// whose tasks wouldn't start, and checks the permissions of its author.

// admitTasks reports the violations of a new definition. It returns a refusal if the author may not join a network group.
func (m *Marathon) admitTasks(p *refusal.Problems, c definition.Change) *pb.Refused {
	for _, violation := range task.Violations(c.After, c.Before, m.rights()) {
		switch {
		case !violation.Forbidden || violation.Path != admission.GroupsPath:
			p.Report(task.PlaceOfViolation(c.After, violation), violation.Err)
		case !m.mayShareNetwork(c, violation.Name):
			return refusal.Forbidden("%s %v", c.ID, violation.Err)
		}
	}
	for i, container := range c.After.GetPod().GetContainers() { // The draft of a pod has no containers.
		if err := images.CheckUse(container.GetImage().GetId(), appid.Parent(c.ID)); err != nil {
			p.Report(fmt.Sprintf("/containers(%d)/image/id", i), err)
		}
	}
	checkVolumeSettings(p, c, m.rights())
	return nil
}

// checkVolumeSettings requires the level deployer in the group of a volume to change the settings that affect all its users.
// Tasks don't contain them. Admission checks the volumes that a change adds.
func checkVolumeSettings(p *refusal.Problems, c definition.Change, author rights.Set) {
	stored := map[string][]*pb.PersistentVolume{}
	for _, volume := range c.Before.GetContainer().GetVolumes() {
		if definition.IsNamed(volume) {
			name := appid.Volume(c.ID, volume.Persistent.GetName())
			stored[name] = append(stored[name], volume.Persistent)
		}
	}
	for i, volume := range c.After.GetContainer().GetVolumes() {
		if !definition.IsNamed(volume) {
			continue
		}
		disk, name := volume.Persistent, appid.Volume(c.ID, volume.Persistent.GetName())
		err := author.Require(rights.Deployer, appid.Parent(name))
		if err == nil || stored[name] == nil {
			continue
		}
		unchanged := func(former *pb.PersistentVolume) bool {
			return disk.GetSize() == former.GetSize() && disk.GetShared() == former.GetShared() && proto.Equal(disk.Backup, former.Backup)
		}
		if !slices.ContainsFunc(stored[name], unchanged) {
			p.Add(fmt.Sprintf("/container/volumes(%d)/persistent", i), "can't change size, shared or backup of %s: %v", name, err)
		}
	}
}
