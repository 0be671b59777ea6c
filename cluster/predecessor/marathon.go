package predecessor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/go-zookeeper/zk"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/former"
)

// Marathon represents the Marathon instances that use or used this ZooKeeper path. Create it with NewMarathon.
type Marathon struct {
	line
	adopt func(Apps) []*local.Entry
}

// Apps is Marathon's state, converted to messages of Troupe. Instances lack the data that their app's definition
// contains.
type Apps struct {
	Apps      []*pb.AppRecord
	Groups    []*pb.GroupRecord
	Instances []*pb.InstanceRecord
}

// NewMarathon participates in the election of Marathon's instances, if there are any, until ctx ends. adopt converts
// their state to entries.
func NewMarathon(ctx context.Context, options Options, adopt func(Apps) []*local.Entry) *Marathon {
	m := &Marathon{line{Options: options, program: "Marathon", work: "apps", folder: "leader-curator", joined: true}, adopt}
	m.stand(ctx)
	return m
}

// Succeed returns after all Marathon instances that existed before this process have stopped. inherit wraps a store: if
// it is empty, it imports Marathon's state, and then prevents all Marathon instances from leading, even while this
// process is not running.
func (m *Marathon) Succeed(term context.Context) (inherit func(statestore.Store) statestore.Store, lost <-chan struct{}, err error) {
	return m.succeed(term, m.fetch)
}

// fetch imports Marathon's state at the first read of the store.
func (m *Marathon) fetch(store statestore.Store, session *zookeeper.Session) ([]*local.Entry, error) {
	entries, err := store.Fetch()
	if err != nil {
		return nil, err
	}
	state := marathonState{session, m.Ensemble}
	if slices.ContainsFunc(entries, func(e *local.Entry) bool { return e.Key == m.KeyFrameworkID }) {
		return entries, state.lock()
	}
	framework, left, err := state.read(m.Log)
	if err != nil {
		return nil, fmt.Errorf("import state of Marathon at %s; nothing was changed: %w", m.Ensemble, zookeeper.Explain(err))
	}
	if framework == "" {
		return entries, nil
	}
	adopted := append(m.adopt(left), &local.Entry{Key: m.KeyFrameworkID, Value: []byte(framework)})
	slices.SortFunc(adopted, func(a, b *local.Entry) int { return cmp.Compare(a.Key, b.Key) })
	// Before the import, because an instance that leads in between would use the same framework ID.
	if err := state.lock(); err != nil {
		return nil, err
	}
	if err := store.Store(adopted, nil); err != nil {
		return nil, err
	}
	m.Log.Info().Int("apps", len(left.Apps)).Int("instances", len(left.Instances)).Str("framework", framework).
		Msg("imported apps of a Mesosphere Marathon")
	return adopted, nil
}

// To keep Marathon from leading, its state gets a newer version number. Marathon then exits before it connects to a
// master.
const (
	versionNode  = "state/internal:storage:version"
	lockingMajor = 999
	// formerVersion is the name of our node that stores the original version.
	formerVersion = "former-version"
)

// marathonState is Marathon's data in ZooKeeper.
type marathonState struct {
	session  *zookeeper.Session
	ensemble zookeeper.Ensemble
}

// get reads a node, or returns nil if it doesn't exist.
func (s marathonState) get(elements ...string) ([]byte, error) {
	data, _, err := s.session.Conn.Get(s.ensemble.Join(elements...))
	if errors.Is(err, zk.ErrNoNode) {
		return nil, nil
	}
	return data, err
}

// version returns the original storage version, or nil if there is no state.
func (s marathonState) version() (*former.StorageVersion, error) {
	data, err := s.get(formerVersion)
	if err == nil && data == nil {
		data, err = s.get(versionNode)
	}
	if err != nil || data == nil {
		return nil, err
	}
	_, version, err := decodeVersion(data)
	return version, err
}

// decodeVersion returns the version and the entry that contains it.
func decodeVersion(data []byte) (*former.ZKStoreEntry, *former.StorageVersion, error) {
	entry, version := &former.ZKStoreEntry{}, &former.StorageVersion{}
	if err := errors.Join(proto.Unmarshal(data, entry), proto.Unmarshal(entry.GetValue(), version)); err != nil {
		return nil, nil, fmt.Errorf("invalid storage version: %w", err)
	}
	return entry, version, nil
}

// lock prevents all Marathon instances from leading, if there is any state.
func (s marathonState) lock() error {
	data, err := s.get(versionNode)
	if err != nil || data == nil {
		return err
	}
	entry, version, err := decodeVersion(data)
	if err != nil || version.GetMajor() == lockingMajor {
		return err
	}
	if _, err := s.session.Conn.Create(s.ensemble.Join(formerVersion), data, 0, s.ensemble.ACL()); errors.Is(err, zk.ErrNodeExists) {
		_, err = s.session.Conn.Set(s.ensemble.Join(formerVersion), data, -1)
		if err != nil {
			return err
		}
	} else if err != nil {
		return err
	}
	version.Major = new(uint32(lockingMajor))
	if entry.Value, err = proto.Marshal(version); err != nil {
		return err
	}
	if data, err = proto.Marshal(entry); err != nil {
		return err
	}
	_, err = s.session.Conn.Set(s.ensemble.Join(versionNode), data, -1)
	return err
}

// MarathonTaken reports whether Marathon's state at this path was imported.
func MarathonTaken(session *zookeeper.Session, ensemble zookeeper.Ensemble) (bool, error) {
	data, err := marathonState{session, ensemble}.get(formerVersion)
	return data != nil, err
}

// ReturnMarathon allows the original Marathon to lead again, with its state at the time of the import.
func ReturnMarathon(session *zookeeper.Session, ensemble zookeeper.Ensemble) error {
	data, err := marathonState{session, ensemble}.get(formerVersion)
	if err != nil {
		return err
	}
	_, err = session.Conn.Multi(
		&zk.SetDataRequest{Path: ensemble.Join(versionNode), Data: data, Version: -1},
		&zk.DeleteRequest{Path: ensemble.Join(formerVersion), Version: -1},
	)
	return err
}
