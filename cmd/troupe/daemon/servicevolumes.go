package daemon

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
)

// volumesRepeat is how often Marathon gets an unchanged list of volumes. It corrects what Marathon has concluded from
// the states of tasks.
const volumesRepeat = 30 * time.Second

// volumeReports sends the named volumes that the masters know to Marathon.
type volumeReports struct {
	last *local.ClusterVolumes // nil before the first one
	sent time.Time
}

// poll asks the leading master once, and reports whether it has answered. Otherwise, the last answer stays valid.
func (r *volumeReports) poll(masters *client.Instances, messenger actors.Messenger, scheduler actors.PID) bool {
	volumes, err := masters.Volumes()
	if err != nil || volumes == nil {
		return false
	}
	if r.last == nil || !proto.Equal(volumes, r.last) || len(volumes.Agents) > 0 && time.Since(r.sent) > volumesRepeat {
		r.last, r.sent = volumes, time.Now()
		messenger.Send(scheduler, volumes)
	}
	return true
}

// volumeLocator is the adapter with which Chronos asks Marathon for named volumes.
type volumeLocator struct {
	ctx      context.Context
	marathon cli.Service
}

// Receive implements actors.Adapter.
func (l volumeLocator) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	if _, ok := msg.(*chronos.LocateVolumes); !ok {
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(l.ctx, cli.ToolTimeout)
		defer cancel()
		answer := &chronos.VolumesLocated{Volumes: map[string]*chronos.LocatedVolume{}}
		volumes, err := apps.VolumesOf(ctx, l.marathon)
		if err != nil {
			answer.Error = cli.Printable(err.Error())
		}
		for _, v := range volumes {
			if !v.IsCurrent() {
				continue
			}
			located := &chronos.LocatedVolume{AgentId: v.AgentID, Host: v.Host, PersistenceId: v.PersistenceID, Size: v.Size, Restored: v.Restored}
			if !v.Available {
				located.Problem = v.Problem
			}
			answer.Volumes[v.Name] = located
		}
		messenger.Send(from, answer)
	}()
}
