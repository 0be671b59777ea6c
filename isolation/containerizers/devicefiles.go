package containerizers

import (
	"context"
	"strings"

	"github.com/troupe-project/troupe/isolation/inside"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Agents up to version 0.1.0 gave containers the host's device files on writable mounts. Only a restart corrects that.

// noteConfined remembers the recovered containers of the built-in engine that are confined.
func (s *Composing) noteConfined(recovered []*local.RecoveredContainer) {
	var orders []*local.LaunchContainer
	for _, one := range recovered {
		if order := s.Order(one.GetContainerId()); secrets.IsConfined(order.GetLabels()) {
			orders = append(orders, order)
		}
	}
	s.withHostDevices.Store(&orders)
}

// DeviceTroubles reports recovered containers that can change the host's device files.
func (s *Composing) DeviceTroubles(ctx context.Context) (found []*trouble.Trouble) {
	orders := s.withHostDevices.Load()
	if orders == nil {
		return nil
	}
	var exposed []*local.LaunchContainer
	for _, order := range *orders {
		if pid, err := s.FirstProcess(ctx, order.GetContainerId()); err != nil || !(inside.Container{PID: int(pid)}).SharesWritable("/dev/null") {
			continue
		}
		object, next := definitionOf(order.GetTaskId())
		if app, isApp := strings.CutPrefix(object, "app "); isApp {
			next = text.ShellLine("troupe", "app", "restart", app)
		}
		exposed, found = append(exposed, order), append(found, &trouble.Trouble{
			Kind: "devices_exposed", Affected: []string{object}, AffectedCount: 1, Next: next,
			Text: object + " can change the permissions of its host's device files, because an earlier version started it; restart it",
		})
	}
	s.withHostDevices.CompareAndSwap(orders, &exposed) // The others need no further check.
	return found
}
