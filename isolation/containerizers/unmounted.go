package containerizers

import (
	"context"
	"fmt"
	"path"

	"github.com/troupe-project/troupe/isolation/inside"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Agents up to version 0.1.0 didn't mount a volume whose path has a relative link in the image. Such a container writes to
// its own root file system, which ends with it. The agent reports this while the files can still be saved.

// noteWritableVolumes remembers the recovered containers of the built-in engine that should have a writable volume.
func (s *Composing) noteWritableVolumes(recovered []*local.RecoveredContainer) {
	var orders []*local.LaunchContainer
	for _, one := range recovered {
		if order := s.Order(one.GetContainerId()); len(writablePaths(order)) > 0 {
			orders = append(orders, order)
		}
	}
	s.withVolumes.Store(&orders)
}

func writablePaths(order *local.LaunchContainer) (paths []string) {
	for _, volume := range order.GetContainer().GetVolumes() {
		if volume.GetMode() == mesos.Volume_RW && path.IsAbs(volume.GetContainerPath()) {
			paths = append(paths, volume.GetContainerPath())
		}
	}
	return paths
}

// VolumeTroubles reports recovered containers that have their own files at the path of a volume.
func (s *Composing) VolumeTroubles(ctx context.Context) (found []*trouble.Trouble) {
	orders := s.withVolumes.Load()
	if orders == nil {
		return nil
	}
	var unmounted []*local.LaunchContainer
	for _, order := range *orders {
		pid, err := s.FirstProcess(ctx, order.GetContainerId())
		if err != nil {
			continue // It has ended.
		}
		before := len(found)
		for _, at := range writablePaths(order) {
			if !(inside.Container{PID: int(pid)}).IsInImage(at) {
				continue
			}
			task := order.GetTaskId()
			object, _ := definitionOf(task)
			found = append(found, &trouble.Trouble{
				Kind: "volume_not_mounted", Affected: []string{object}, AffectedCount: 1,
				Text: fmt.Sprintf("%s loses its files in %s when its task ends, because an earlier version didn't mount the volume there; "+
					"save them, restart it, and copy them back", object, at),
				Next: text.ShellLine("troupe", "exec", task.GetValue(), "--", "tar", "-cf", "-", "-C", at, ".") + " > saved.tar",
			})
		}
		if len(found) > before {
			unmounted = append(unmounted, order)
		}
	}
	s.withVolumes.CompareAndSwap(orders, &unmounted) // The others need no further check.
	return found
}
