package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

const (
	// imageHeadroom keeps a disk below the usage that is reported, also with the needed images.
	imageHeadroom = 1 - (fullPercent-5)/100.0
	// sandboxMargin is the distance to --gc_disk_headroom, at which the agent has removed all logs of completed tasks.
	sandboxMargin = 0.1

	// neededTimeout limits the wait for the master's list of needed images.
	neededTimeout = 3 * time.Second
	// neededPatience is how long an agent without any such list postpones the removal of images. It ends before the agent removes logs.
	neededPatience = 30 * time.Second
	// pruneTimeout limits the work for one request of the master.
	pruneTimeout = 5 * time.Minute
	// collectionRetry is the time after which a failed removal is repeated.
	collectionRetry = time.Minute
)

// imageCollector is the adapter that removes the unused images of an agent; see wire/images.proto.
type imageCollector struct {
	image.Collector
	caches []watchedCache
	// send sends a message to the agent's actor.
	send func(actors.Message)

	mu sync.Mutex
	// needed is the last response of a master; nil before the first. responded is closed and replaced with each response.
	needed    *wire.NeededImages
	responded chan struct{}
	// firstRequest is when the collector first asked for needed.
	firstRequest time.Time
	// lastPrune is closed when the last request to prune has its response.
	lastPrune chan struct{}
}

// watchedCache is a cache whose disk is checked after each value in due.
type watchedCache struct {
	image.Cache
	due chan struct{}
}

// newImageCollector returns a collector without caches.
func (n *Node) newImageCollector(options AgentOptions) *imageCollector {
	c := &imageCollector{responded: make(chan struct{}), lastPrune: make(chan struct{})}
	close(c.lastPrune)
	c.send = func(msg actors.Message) { n.runtime.Messenger().Send(n.runtime.PID(agentName), msg) }
	c.Collector = image.Collector{
		Headroom: max(imageHeadroom, options.Agent.GetGcDiskHeadroom()+sandboxMargin),
		Excluded: options.ImageGarbage.Excluded, FindNeeded: c.findNeeded, Log: options.Log,
	}
	if given := options.ImageGarbage.DiskHeadroom; given != nil {
		c.Headroom = *given
	}
	return c
}

func (c *imageCollector) add(cache image.Cache) {
	c.caches = append(c.caches, watchedCache{cache, make(chan struct{}, 1)})
}

// checkSoon requests a check of all disks.
func (c *imageCollector) checkSoon() {
	for _, cache := range c.caches {
		select {
		case cache.due <- struct{}{}:
		default:
		}
	}
}

// afterPull adds a check to the function that an engine calls after each pull. Deployments can be faster than the regular checks.
func (c *imageCollector) afterPull(pulled func(time.Duration)) func(time.Duration) {
	return func(took time.Duration) {
		pulled(took)
		c.checkSoon()
	}
}

// startImageCollector watches the disks of the collector's caches, if it has any.
func (n *Node) startImageCollector(c *imageCollector, config *local.AgentConfig) (err error) {
	if len(c.caches) == 0 {
		return nil
	}
	for _, cache := range c.caches {
		n.background(func(ctx context.Context) { go c.watch(ctx, cache) }) // A disk that hangs must not keep the node from stopping.
	}
	n.background(func(ctx context.Context) {
		for sleep.UntilNext(ctx, monitorInterval) {
			c.checkSoon()
		}
	})
	config.CollectorPid, err = n.open("collector", c)
	return err
}

func (c *imageCollector) watch(ctx context.Context, cache watchedCache) {
	for {
		select {
		case <-cache.due:
		case <-ctx.Done():
			return
		}
		if err := c.FreeSpace(ctx, cache); err != nil && ctx.Err() == nil {
			c.Log.Warn().Err(err).Msg("failed to remove unused images")
			sleep.For(ctx, collectionRetry)
		}
	}
}

// Receive implements actors.Adapter.
func (c *imageCollector) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch msg := msg.(type) {
	case *wire.NeededImages:
		close(c.responded)
		c.needed, c.responded = msg, make(chan struct{})
	case *wire.PruneImages: // It waits for NeededImages, so it must not block the adapter.
		previous, done := c.lastPrune, make(chan struct{})
		c.lastPrune = done
		go func() {
			defer close(done)
			<-previous
			c.send(c.prune(msg))
		}()
	}
}

func (c *imageCollector) prune(request *wire.PruneImages) *wire.ImagesPruned {
	ctx, cancel := context.WithTimeout(context.Background(), pruneTimeout)
	defer cancel()
	response := &wire.ImagesPruned{AgentId: request.GetAgentId()}
	for _, cache := range c.caches {
		removed, err := c.Prune(ctx, cache, request.GetScopes(), request.GetDryRun())
		if response.Removed += uint32(removed); err != nil {
			response.Error = err.Error()
		}
	}
	return response
}

// findNeeded asks the master. Without a response, it returns the last one.
func (c *imageCollector) findNeeded(ctx context.Context) ([]string, error) {
	c.mu.Lock()
	responded := c.responded
	if c.firstRequest.IsZero() {
		c.firstRequest = time.Now()
	}
	c.mu.Unlock()
	c.send(&wire.FindNeededImages{})
	select {
	case <-responded:
	case <-time.After(neededTimeout):
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.needed != nil:
		return c.needed.GetImages(), nil
	case time.Since(c.firstRequest) < neededPatience:
		return nil, image.ErrNeedsPending
	}
	return nil, errors.New("no master has reported which images are needed")
}
