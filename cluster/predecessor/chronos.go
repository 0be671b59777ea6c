package predecessor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v0"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Chronos represents the Chronos instances that use or used this ZooKeeper path. Create it with NewChronos.
type Chronos struct {
	line
	ChronosOptions
}

// ChronosOptions contains the keys of entries in the store of `troupe chronos`.
type ChronosOptions struct {
	// KeyFormer is the key prefix of jobs to import, and KeyTakeover the key that marks the import as complete.
	KeyFormer, KeyTakeover string
}

// NewChronos participates in the election of Chronos' instances until ctx ends, so that later instances wait for this
// process.
func NewChronos(ctx context.Context, options Options, keys ChronosOptions) *Chronos {
	c := &Chronos{line{Options: options, program: "Chronos", work: "jobs", folder: "candidate"}, keys}
	c.stand(ctx)
	return c
}

// Succeed returns after all Chronos instances that existed before this process have stopped. lost is closed when the
// ZooKeeper session expires, because Chronos may then lead again. inherit wraps a store: it adds Chronos' framework ID
// if the store has none, and its jobs unless they were already imported.
func (c *Chronos) Succeed(term context.Context) (inherit func(statestore.Store) statestore.Store, lost <-chan struct{}, err error) {
	return c.succeed(term, c.fetch)
}

// fetch returns the entries of the store and those of Chronos that it lacks.
func (c *Chronos) fetch(store statestore.Store, session *zookeeper.Session) ([]*local.Entry, error) {
	entries, err := store.Fetch()
	if err != nil {
		return nil, err
	}
	has := func(key string) bool {
		return slices.ContainsFunc(entries, func(e *local.Entry) bool { return e.Key == key })
	}
	knowsID, knowsJobs := has(c.KeyFrameworkID), has(c.KeyTakeover)
	if knowsID && knowsJobs {
		return entries, nil
	}
	left, err := c.left(session)
	if err != nil {
		return nil, fmt.Errorf("read state of Chronos at %s: %w", c.Ensemble, zookeeper.Explain(err))
	}
	for _, entry := range left {
		if isID := entry.Key == c.KeyFrameworkID; isID && !knowsID || !isID && !knowsJobs {
			entries = append(entries, entry)
		}
	}
	slices.SortFunc(entries, func(a, b *local.Entry) int { return cmp.Compare(a.Key, b.Key) })
	return entries, nil
}

// left reads the nodes of Chronos. Invalid nodes are logged and not changed.
func (c *Chronos) left(session *zookeeper.Session) (entries []*local.Entry, err error) {
	folder := c.Ensemble.Join("state")
	names, _, err := session.Conn.Children(folder)
	if errors.Is(err, zk.ErrNoNode) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if name != "frameworkId" && !strings.HasPrefix(name, "J_") {
			continue // Queued runs of Chronos 2.
		}
		data, _, err := session.Conn.Get(path.Join(folder, name))
		if errors.Is(err, zk.ErrNoNode) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		entry, err := c.entryOf(name, data)
		if err != nil {
			c.Log.Error().Err(err).Str("node", path.Join(folder, name)).Msg("failed to read a Chronos job, which is left in place; create it again")
			continue
		}
		entries = append(entries, entry)
	}
	return entries, nil
}

// entryOf converts a node to an entry for the scheduler.
func (c *Chronos) entryOf(name string, data []byte) (*local.Entry, error) {
	envelope := &v0.Entry{}
	if err := proto.Unmarshal(data, envelope); err != nil {
		return nil, fmt.Errorf("not a libmesos message: %w", err)
	}
	if name == "frameworkId" {
		id := &mesos.FrameworkID{}
		if err := proto.Unmarshal(envelope.Value, id); err != nil {
			return nil, err
		}
		return &local.Entry{Key: c.KeyFrameworkID, Value: []byte(id.GetValue())}, nil
	}
	job := &pb.Job{}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(envelope.Value, job); err != nil {
		return nil, err
	}
	if "J_"+job.Name != name {
		return nil, fmt.Errorf("definition is for another job, '%s'", job.Name)
	}
	encoded, err := proto.Marshal(job)
	return &local.Entry{Key: c.KeyFormer + job.Name, Value: encoded}, err
}
