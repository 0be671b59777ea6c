package driver

import (
	"context"
	"sync"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cluster/detector"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/statestore"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// coordinator is the service that elects the leading instance and stores the state for the next one: ZooKeeper or the
// quorum of the masters.
type coordinator interface {
	// join registers an instance as a candidate until ctx ends.
	join(ctx context.Context, candidate *mesos.MasterInfo, options Options) *election.Group
	// openStore opens the stored state for the leader of that epoch. Previous leaders can't write any more.
	openStore(ctx context.Context, epoch uint64, options Options) (statestore.Store, func() error, error)
}

func (i *Instance) coordinator() coordinator {
	if i.ByMasters {
		return &byMasters{}
	}
	return inZooKeeper{i}
}

type inZooKeeper struct{ *Instance }

func (z inZooKeeper) join(ctx context.Context, candidate *mesos.MasterInfo, options Options) *election.Group {
	group := election.Join(ctx, election.Options{
		Ensemble: z.Ensemble, SessionTimeout: z.SessionTimeout, Candidate: candidate, Kind: options.Info.GetName(), Log: options.Log,
	})
	if options.HTTP == nil {
		return group
	}
	return election.Begin(func(publish func(election.Status)) error {
		member, end := context.WithCancel(ctx) // The membership can end with an error before ctx does.
		var reporting sync.WaitGroup
		defer reporting.Wait()
		defer end()
		reporting.Go(func() { reportInstance(member, candidate, options) })
		for now := range group.Statuses() {
			publish(now)
		}
		return group.Err()
	})
}

// reportInstance makes the masters notice when the instance is lost. It returns when ctx ends.
func reportInstance(ctx context.Context, candidate *mesos.MasterInfo, options Options) {
	config, source, err := masterSource(options)
	if err != nil {
		return // Run returns this error.
	}
	instances := client.NewInstances(config, options.Info.GetName(), candidate)
	defer detector.Watch(source, zerolog.Nop(), func(_ context.Context, now election.Status, _ bool) {
		if now.Leader != nil {
			instances.Follow(client.MasterAddress(now.Leader))
		}
	})()
	instances.Report(ctx)
}

func (z inZooKeeper) openStore(ctx context.Context, epoch uint64, options Options) (statestore.Store, func() error, error) {
	return statestore.TakeOver(ctx, z.Ensemble, z.SessionTimeout, epoch, options.Log)
}

type byMasters struct{ instances *client.Instances }

func (m *byMasters) join(ctx context.Context, candidate *mesos.MasterInfo, options Options) *election.Group {
	config, _, err := masterSource(options)
	if err != nil {
		return election.Begin(func(func(election.Status)) error { return err })
	}
	config.Masters = options.HTTP.Masters
	m.instances = client.NewInstances(config, options.Info.GetName(), candidate)
	return m.instances.Join(ctx)
}

func (m *byMasters) openStore(ctx context.Context, epoch uint64, _ Options) (statestore.Store, func() error, error) {
	return m.instances.Store(ctx, epoch), func() error { return nil }, nil
}
