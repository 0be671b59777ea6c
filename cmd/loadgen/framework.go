package loadgen

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cmd/driver"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// AllocationInterval is that of a master whose offers are measured. With the default, it would offer a declined agent only once per second.
const AllocationInterval = 5 * time.Millisecond

// Framework describes a framework of a benchmark.
type Framework struct {
	Name, Master string
	// Via is protobuf or json for the HTTP API; otherwise the framework uses the native protocol.
	Via string
}

// Run runs the framework until ctx ends.
func (f Framework) Run(ctx context.Context, scheduler framework.Scheduler) error {
	options := driver.Options{
		Info: &mesos.FrameworkInfo{
			User: new("root"), Name: &f.Name, Roles: []string{"*"}, FailoverTimeout: new(time.Hour.Seconds()),
			Capabilities: []*mesos.FrameworkInfo_Capability{
				{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()},
				{Type: mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT.Enum()},
			},
		},
		Log: zerolog.Nop(),
	}
	switch f.Via {
	case "protobuf":
		options.HTTP = &client.Config{Masters: []string{f.Master}, Codec: client.Protobuf}
	case "json":
		options.HTTP = &client.Config{Masters: []string{f.Master}, Codec: client.JSON}
	default:
		options.Wire = f.Master
	}
	_, err := driver.Run(ctx, options, scheduler)
	return err
}

// Decliner counts offers and declines them without a filter, so that the next allocation offers them again.
type Decliner struct{ Received *atomic.Int64 }

// Offers implements framework.Scheduler.
func (d Decliner) Offers(s *framework.Session, offers []*mesos.Offer) {
	d.Received.Add(int64(len(offers)))
	s.DeclineFor(0, offers...)
}

// Update implements framework.Scheduler.
func (Decliner) Update(*framework.Session, *mesos.TaskStatus) {}
