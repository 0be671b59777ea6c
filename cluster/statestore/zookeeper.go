package statestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"net/url"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/messages/local"
)

// The registry at the cluster's path:
//
//	registry              epoch of the master that may write, as a decimal number
//	registry/00 … ff      shelves, which limit the length of lists of children to the size of a ZooKeeper message
//	registry/7a/agent%2FS0   an entry with its escaped key
const (
	registryNode = "registry"
	noEpoch      = "0" // before the first master
	shelves      = 256
)

// reconnectPause is the delay between checks whether a broken connection was restored.
const reconnectPause = 20 * time.Millisecond

var (
	// ErrFenced means that a master with a higher epoch has taken over the registry, and this one must stop leading.
	ErrFenced = errors.New("another master is leading")
	// ErrTooLarge means that entries exceed the size of a ZooKeeper message.
	ErrTooLarge = errors.New("too large for ZooKeeper")
	// ErrForeignNode means that the path contains unrelated data.
	ErrForeignNode = errors.New("not the state of Troupe masters")
	// ErrDamaged means that a part of the registry was deleted.
	ErrDamaged = errors.New("the masters' state is incomplete")
)

// ZooKeeper stores entries in an ensemble, for several masters with one leader. Every write contains the epoch of its
// master, and the ensemble rejects writes with an outdated epoch. A master that doesn't know yet that it was replaced
// therefore can't change the registry.
type ZooKeeper struct {
	session *zookeeper.Session
	acl     []zk.ACL
	root    string
	// fence is the version of the root node with this master's epoch. Every later master changes it.
	fence int32
	// known contains the existing keys, because ZooKeeper has separate requests for creating and changing a node.
	known map[string]bool
}

// TakeOver opens the store in an ensemble for the leader of this epoch, with entries of any size. Previous leaders
// can't write anymore. It retries until ctx ends. closeStore ends the store's own session.
func TakeOver(ctx context.Context, ensemble zookeeper.Ensemble, sessionTimeout time.Duration, epoch uint64, log zerolog.Logger) (
	store Store, closeStore func() error, err error,
) {
	session, err := zookeeper.Open(ctx, ensemble, sessionTimeout, log)
	if err != nil {
		return nil, nil, fmt.Errorf("open the masters' state: %w", err)
	}
	kept, err := OpenZooKeeper(session, ensemble, epoch)
	if err != nil {
		session.Close()
		return nil, nil, err
	}
	return NewLarge(kept), func() error { session.Close(); return nil }, nil
}

// OpenZooKeeper takes over the registry for the master of this epoch. It fails with ErrFenced if a later master has
// already taken it over.
func OpenZooKeeper(session *zookeeper.Session, ensemble zookeeper.Ensemble, epoch uint64) (*ZooKeeper, error) {
	return openZooKeeper(session, ensemble, func(former uint64) (uint64, error) {
		if former > epoch {
			return 0, fmt.Errorf("%w: its epoch is %d, this master's is %d", ErrFenced, former, epoch)
		}
		return epoch, nil
	})
}

// EditZooKeeper opens the registry for a tool. The current master can't write anymore, and the next one takes over as
// usual.
func EditZooKeeper(session *zookeeper.Session, ensemble zookeeper.Ensemble) (*ZooKeeper, error) {
	return openZooKeeper(session, ensemble, func(former uint64) (uint64, error) { return former, nil })
}

// Unclaim resets the epoch after a tool has replaced the content, so that WasLed returns false.
func (z *ZooKeeper) Unclaim() error {
	stat, err := z.session.Conn.Set(z.root, []byte(noEpoch), z.fence)
	if err != nil {
		return at(z.root, err)
	}
	z.fence = stat.Version
	return nil
}

// WasLed reports whether a Troupe master has led since the registry was created or restored. Otherwise, masters that are
// registered at the path are Mesos masters, or have not read the registry yet. exists is false if there is no registry.
func WasLed(session *zookeeper.Session, ensemble zookeeper.Ensemble) (led, exists bool, err error) {
	epoch, _, err := session.Conn.Get(ensemble.Join(registryNode))
	if errors.Is(err, zk.ErrNoNode) {
		return false, false, nil
	}
	return string(epoch) != noEpoch, true, at(ensemble.Join(registryNode), err)
}

func openZooKeeper(session *zookeeper.Session, ensemble zookeeper.Ensemble, epoch func(former uint64) (uint64, error)) (*ZooKeeper, error) {
	z := &ZooKeeper{session: session, acl: ensemble.ACL(), root: ensemble.Join(registryNode), known: map[string]bool{}}
	if err := z.prepare(); err != nil {
		return nil, fmt.Errorf("open the masters' state at %s: %w", ensemble, zookeeper.Explain(err))
	}
	if err := z.takeOver(epoch); err != nil {
		return nil, fmt.Errorf("take over the masters' state at %s: %w", ensemble, zookeeper.Explain(err))
	}
	return z, nil
}

// prepare creates the root and the shelves in one transaction, if they are missing.
func (z *ZooKeeper) prepare() error {
	exists, _, err := z.session.Conn.Exists(z.root)
	if err != nil || exists {
		return err
	}
	if err := z.session.MakePath(path.Dir(z.root)); err != nil {
		return err
	}
	make := []any{&zk.CreateRequest{Path: z.root, Data: []byte(noEpoch), Acl: z.acl}}
	for i := range shelves {
		make = append(make, &zk.CreateRequest{Path: path.Join(z.root, shelf(i)), Acl: z.acl})
	}
	_, err = z.session.Conn.Multi(make...)
	if errors.Is(err, zk.ErrNodeExists) { // another master created them first
		return nil
	}
	return err
}

func shelf(i int) string { return fmt.Sprintf("%02x", i) }

// takeOver writes the new epoch, computed from the previous one, to the root. Previous writes of other masters are
// visible to the following reads, and later ones are rejected.
func (z *ZooKeeper) takeOver(epoch func(former uint64) (uint64, error)) error {
	for {
		data, stat, err := z.session.Conn.Get(z.root)
		if err != nil {
			return err
		}
		former, err := strconv.ParseUint(string(data), 10, 64)
		if err != nil {
			return fmt.Errorf("%w: %s contains %.32q instead of an epoch; use another path for this cluster", ErrForeignNode, z.root, data)
		}
		ours, err := epoch(former)
		if err != nil {
			return err
		}
		stat, err = z.session.Conn.Set(z.root, []byte(strconv.FormatUint(ours, 10)), stat.Version)
		if errors.Is(err, zk.ErrBadVersion) {
			continue // another master at the same time
		}
		if err != nil {
			return err
		}
		z.fence = stat.Version
		return nil
	}
}

// node returns the path of the entry with this key.
func (z *ZooKeeper) node(key string) string {
	hash := fnv.New32a()
	hash.Write([]byte(key))
	return path.Join(z.root, shelf(int(hash.Sum32()%shelves)), url.QueryEscape(key))
}

// Fetch implements Store. Requests are concurrent, because a large registry would otherwise need one round trip per
// entry.
func (z *ZooKeeper) Fetch() ([]*local.Entry, error) {
	names := make([][]string, shelves)
	err := together(shelves, func(i int) error {
		node := path.Join(z.root, shelf(i))
		children, _, err := z.session.Conn.Children(node)
		names[i] = children
		if errors.Is(err, zk.ErrNoNode) {
			return fmt.Errorf("%w: %s is missing; restore a backup with troupe restore, or create an empty node if there was no data", ErrDamaged, node)
		}
		return at(node, err)
	})
	if err != nil {
		return nil, fmt.Errorf("list the entries: %w", err)
	}
	var entries []*local.Entry
	for i := range names {
		for _, name := range names[i] {
			node := path.Join(z.root, shelf(i), name)
			key, err := url.QueryUnescape(name)
			if err != nil || z.node(key) != node {
				return nil, fmt.Errorf("%w: %s is not an entry; delete it, or use another path for this cluster", ErrForeignNode, node)
			}
			entries = append(entries, &local.Entry{Key: key})
		}
	}
	err = together(len(entries), func(i int) (err error) {
		node := z.node(entries[i].Key)
		entries[i].Value, _, err = z.session.Conn.Get(node)
		return at(node, err)
	})
	if err != nil {
		return nil, fmt.Errorf("read the entries: %w", err)
	}
	slices.SortFunc(entries, func(a, b *local.Entry) int { return cmp.Compare(a.Key, b.Key) })
	z.known = make(map[string]bool, len(entries))
	for _, entry := range entries {
		z.known[entry.Key] = true
	}
	return entries, nil
}

// at adds the location to an error.
func at(node string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", node, zookeeper.Explain(err))
}

// together calls do concurrently for 0 to n-1 and returns the first error.
func together(n int, do func(i int) error) error {
	group, ctx := errgroup.WithContext(context.Background())
	group.SetLimit(256)
	for i := range n {
		group.Go(func() error {
			if ctx.Err() != nil {
				return nil // Another call has failed.
			}
			return do(i)
		})
	}
	return group.Wait()
}

// Store implements Store. It requires a previous Fetch. While the session exists, it retries after broken connections.
// This is safe, because only this master writes with its epoch, so the result of an attempt can be read afterwards.
func (z *ZooKeeper) Store(put []*local.Entry, remove []string) error {
	for {
		changes, err := z.changes(put, remove)
		if err != nil {
			return err
		}
		_, err = z.session.Conn.Multi(changes...)
		switch {
		case err == nil:
			for _, key := range remove {
				delete(z.known, key)
			}
			for _, entry := range put {
				z.known[entry.Key] = true
			}
			return nil
		case errors.Is(err, zk.ErrBadVersion):
			return fmt.Errorf("%w: it took over %s", ErrFenced, z.root)
		case !errors.Is(err, zk.ErrConnectionClosed) && !errors.Is(err, zk.ErrNoServer):
			return fmt.Errorf("write to %s: %w", z.root, err)
		}
		if err := z.lookUp(put, remove); err != nil {
			return fmt.Errorf("write to %s: %w", z.root, err)
		}
	}
}

// changes returns the requests for a Store, including the check of the epoch.
func (z *ZooKeeper) changes(put []*local.Entry, delete []string) ([]any, error) {
	changes := []any{&zk.CheckVersionRequest{Path: z.root, Version: z.fence}}
	kept := map[string]bool{}
	for _, entry := range put {
		kept[entry.Key] = true
		node := z.node(entry.Key)
		if z.known[entry.Key] {
			changes = append(changes, &zk.SetDataRequest{Path: node, Data: entry.Value, Version: -1})
		} else {
			changes = append(changes, &zk.CreateRequest{Path: node, Data: entry.Value, Acl: z.acl})
		}
	}
	for _, key := range delete {
		if z.known[key] && !kept[key] {
			kept[key] = true // not twice
			changes = append(changes, &zk.DeleteRequest{Path: z.node(key), Version: -1})
		}
	}
	size := 0
	for _, change := range changes {
		size += requestSize(change)
	}
	if size > MaxChange {
		return nil, fmt.Errorf("%w: change has %d bytes, the limit is %d", ErrTooLarge, size, MaxChange)
	}
	return changes, nil
}

// lookUp finds out which of the entries exist, after the connection was restored.
func (z *ZooKeeper) lookUp(put []*local.Entry, remove []string) error {
	keys := slices.Clone(remove)
	for _, entry := range put {
		keys = append(keys, entry.Key)
	}
	for i := 0; i < len(keys); {
		exists, _, err := z.session.Conn.Exists(z.node(keys[i]))
		if err == nil {
			z.known[keys[i]] = exists
			i++
			continue
		}
		select {
		case <-z.session.Done():
			return z.session.Err()
		case <-time.After(reconnectPause):
		}
	}
	return nil
}
