package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cluster/imagestore"
	"github.com/troupe-project/troupe/cluster/sleep"
)

// expiryInterval is the time between two searches for unused images.
const expiryInterval = 15 * time.Minute

// openImages opens the store of pushed images, which outlasts the terms of this master.
func (f *front) openImages() {
	dir := filepath.Join(f.options.WorkDir, "pushed-images")
	if f.options.WorkDir == "" { // Like the registry, the images end with the process.
		dir = filepath.Join(os.TempDir(), "troupe-images-"+rand.Text())
		f.node.atStop(func() error { return os.RemoveAll(dir) })
	}
	config := imagestore.Config{
		Dir: dir, Reserve: f.options.ImageDiskReserve, GroupLimit: f.options.ImageGroupLimit,
		Address: f.node.Address(), HTTP: f.toAgents.Client, Scheme: f.toAgents.Scheme, Log: f.options.Log,
		Masters:    func(context.Context) ([]string, int) { return []string{f.node.Address()}, 1 },
		Leadership: func(ctx context.Context) *imagestore.Leadership { return f.current.Load().ImageLeadership(ctx) },
	}
	switch own := f.agreement.(type) {
	case *ownQuorum:
		config.Address = cmp.Or(f.options.Quorum.Self, config.Address)
		config.Masters = func(context.Context) ([]string, int) {
			members := own.Now().GetMembers()
			return members, len(members)/2 + 1
		}
	case *Election:
		config.Masters = (&roster{front: f}).masters
	}
	f.images = imagestore.Open(config)
}

// expireImages removes unused images whenever this master leads, until ctx ends.
func (f *front) expireImages(ctx context.Context) {
	for sleep.For(ctx, expiryInterval) {
		if f.services.Load() == nil {
			continue
		}
		if err := f.images.Expire(ctx, f.current.Load().ImageUsers(), f.lastRestore()); err != nil && ctx.Err() == nil {
			f.options.Log.Warn().Err(err).Msg("failed to remove unused images")
		}
	}
}

// lastRestore returns a time after which the masters haven't been restored.
func (f *front) lastRestore() time.Time {
	if own, ok := f.agreement.(*ownQuorum); ok {
		return time.Unix(int64(own.Now().GetEpoch()>>32), 0) // see epochOf in actors/quorum
	}
	return f.began // Other registries are restored while their masters are stopped, and don't record it.
}

// roster caches the masters in ZooKeeper, and keeps them while it is unavailable.
type roster struct {
	front *front

	mu        sync.Mutex
	addresses []string
	read      time.Time
	standing  int64 // of the front at that time
}

// rosterLifetime limits the age of a roster whose number of masters hasn't changed.
const rosterLifetime = 30 * time.Second

func (r *roster) masters(ctx context.Context) (addresses []string, majority int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if standing := r.front.standing.Load(); standing != r.standing || time.Since(r.read) > rosterLifetime {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), monitorTimeout)
		defer cancel()
		if shown, err := r.front.masters(ctx); err == nil {
			r.addresses = nil
			for _, member := range shown.Members {
				r.addresses = append(r.addresses, member.Address)
			}
		}
		r.read, r.standing = time.Now(), standing
	}
	return r.addresses, max(len(r.addresses)/2+1, r.front.agreement.quorumSize()) // ZooKeeper lists only the running masters.
}

// connectImages lets an agent pull from the masters.
func (n *Node) connectImages(options AgentOptions, toMaster *http.Client, agent *api.Agent) {
	client := options.pushedImages
	client.Transport, client.Scheme, client.Leader = cmp.Or(toMaster.Transport, http.DefaultTransport), "http", agent.Master
	if options.TLS != nil {
		client.Scheme = "https"
	}
	if options.Images != nil || options.Docker != nil {
		n.background(client.Run)
	}
}
