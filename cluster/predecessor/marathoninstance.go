package predecessor

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/pattern"
)

// formerInstance is Marathon's format of an instance.
type formerInstance struct {
	InstanceID struct{ IDString string }
	AgentInfo  struct {
		Host, AgentID, Region, Zone string
		Attributes                  [][]byte // encoded mesos.Attribute values
	}
	TasksMap       map[string]formerTask
	RunSpecVersion string
	State          struct{ Since, Goal string }
	Reservation    *formerReservation
	Role           string
}

type formerTask struct {
	Status struct {
		StagedAt, StartedAt string
		Condition           condition
		NetworkInfo         struct {
			HostPorts   []int32
			IPAddresses []struct{ IPAddress, Protocol string }
		}
	}
	Reservation *formerReservation // up to 1.5
}

type formerReservation struct {
	ID        string // since 1.8
	VolumeIDs []struct{ ContainerPath, UUID, PersistenceID string }
}

// condition is Marathon's state of an instance or task.
type condition string

// UnmarshalJSON also accepts the format up to 1.5, {"str": "running"}.
func (c *condition) UnmarshalJSON(text []byte) error {
	older := struct{ Str *string }{(*string)(c)}
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
		return json.Unmarshal(text, &older)
	}
	return json.Unmarshal(text, older.Str)
}

// states contains the conditions in which a task may be running.
var states = map[string]mesos.TaskState{
	"provisioned": mesos.TaskState_TASK_STAGING, "created": mesos.TaskState_TASK_STAGING, "staging": mesos.TaskState_TASK_STAGING,
	"starting": mesos.TaskState_TASK_STARTING, "running": mesos.TaskState_TASK_RUNNING, "killing": mesos.TaskState_TASK_KILLING,
	"unreachable": mesos.TaskState_TASK_UNREACHABLE, "unreachableinactive": mesos.TaskState_TASK_UNREACHABLE, "unreachable_inactive": mesos.TaskState_TASK_UNREACHABLE,
}

func (c condition) state() (state mesos.TaskState, mayRun bool) {
	state, mayRun = states[strings.ToLower(string(c))]
	return state, mayRun
}

// readInstances reads the instances of the apps. Tasks without an app are killed, as Marathon does.
func (s marathonState) readInstances(apps []*pb.AppRecord, log zerolog.Logger) (instances []*pb.InstanceRecord, err error) {
	byID := map[string]*pb.AppRecord{}
	for _, app := range apps {
		byID[app.GetId()] = app
	}
	var mu sync.Mutex
	err = s.each("state/instance", func(node, key string) error {
		data, _, err := s.session.Conn.Get(node)
		if errors.Is(err, zk.ErrNoNode) || err == nil && len(data) == 0 {
			return nil
		}
		if err != nil {
			return err
		}
		app := byID[idOf(key[:max(0, strings.LastIndexByte(key, '.'))])]
		if app == nil {
			log.Warn().Str("instance", key).Msg("stopping an instance without an app")
			return nil
		}
		instance, err := decodeInstance(app, data)
		if err != nil {
			return fmt.Errorf("instance %s: %w", key, err)
		}
		mu.Lock()
		defer mu.Unlock()
		if instance != nil {
			instances = append(instances, instance)
		}
		return nil
	})
	slices.SortFunc(instances, func(a, b *pb.InstanceRecord) int { return strings.Compare(a.GetTask().GetId(), b.GetTask().GetId()) })
	return instances, err
}

// attempt matches the suffix of a task ID from before 1.4 that was not the first task with its volumes.
var attempt = pattern.Of(`\.\d+$`)

// label returns the label of the instance's reservations, which is the task ID at the time of their creation.
func (i *formerInstance) label(reservation *formerReservation, task string) string {
	switch {
	case reservation.ID != "":
		return reservation.ID
	case task == "" || strings.HasPrefix(task, i.InstanceID.IDString):
		return i.InstanceID.IDString
	}
	return attempt().ReplaceAllString(task, "")
}

// decodeInstance returns nil if the instance has neither a task nor volumes.
func decodeInstance(app *pb.AppRecord, data []byte) (*pb.InstanceRecord, error) {
	from := &formerInstance{}
	if err := json.Unmarshal(data, from); err != nil {
		return nil, err
	}
	if from.InstanceID.IDString == "" {
		return nil, errors.New("missing id")
	}
	task := &pb.Task{
		AppId: app.Id, SlaveId: &from.AgentInfo.AgentID, Host: &from.AgentInfo.Host, Version: new(sameTime(from.RunSpecVersion)),
		Id: &from.InstanceID.IDString,
	}
	if from.Role != "" {
		task.Role = &from.Role
	}
	instance := &pb.InstanceRecord{Task: task}
	for _, content := range from.AgentInfo.Attributes {
		attribute := &mesos.Attribute{}
		if err := proto.Unmarshal(content, attribute); err != nil {
			return nil, fmt.Errorf("agent attribute: %w", err)
		}
		instance.Attributes = append(instance.Attributes, attribute)
	}
	if from.AgentInfo.Region != "" && from.AgentInfo.Zone != "" {
		instance.Domain = &mesos.DomainInfo{FaultDomain: &mesos.DomainInfo_FaultDomain{
			Region: &mesos.DomainInfo_FaultDomain_RegionInfo{Name: &from.AgentInfo.Region},
			Zone:   &mesos.DomainInfo_FaultDomain_ZoneInfo{Name: &from.AgentInfo.Zone},
		}}
	}
	reservation, runs := from.Reservation, false
	isPod := app.Versions[len(app.Versions)-1].Pod != nil
	for _, id := range slices.Sorted(maps.Keys(from.TasksMap)) {
		its := from.TasksMap[id]
		if its.Reservation != nil {
			reservation = its.Reservation
		}
		state, mayRun := its.Status.Condition.state()
		if isPod {
			// The IDs end with the name of the container, and since 1.7 also with a number.
			name, _, _ := strings.Cut(strings.TrimPrefix(id, from.InstanceID.IDString+"."), ".")
			instance.Containers = append(instance.Containers, &pb.ContainerRecord{
				Name: &name, TaskId: new(id), State: new(state.String()), Since: new(sameTime(its.Status.StagedAt)),
			})
		} else {
			task.Id = new(id)
		}
		if !mayRun {
			continue
		}
		runs = true
		task.State = new(state.String())
		task.StagedAt = new(sameTime(its.Status.StagedAt))
		if started := sameTime(its.Status.StartedAt); started != "" {
			task.StartedAt = &started
		}
		task.Ports = append(task.Ports, its.Status.NetworkInfo.HostPorts...)
		if task.IpAddresses == nil {
			for _, address := range its.Status.NetworkInfo.IPAddresses {
				task.IpAddresses = append(task.IpAddresses, &pb.IpAddress{IpAddress: new(address.IPAddress), Protocol: new(address.Protocol)})
			}
		}
		if state == mesos.TaskState_TASK_UNREACHABLE {
			instance.UnreachableSince = new(sameTime(from.State.Since))
		}
	}
	if reservation != nil {
		for _, volume := range reservation.VolumeIDs {
			task.LocalVolumes = append(task.LocalVolumes, &pb.LocalVolume{
				ContainerPath: new(volume.ContainerPath), PersistenceId: new(volume.PersistenceID), RunSpecId: app.Id, Uuid: new(volume.UUID),
			})
		}
		instance.Reservation = new(from.label(reservation, task.GetId()))
	}
	switch {
	case runs && from.State.Goal != "" && !strings.EqualFold(from.State.Goal, "running"):
		instance.Killing = new(true)
	case !runs && len(task.LocalVolumes) == 0:
		return nil, nil
	case !runs:
		instance.Suspended, task.State = new(true), new(mesos.TaskState_TASK_FINISHED.String())
	}
	return instance, nil
}

// Options contains the location of a framework's state, and settings of this process.
type Options struct {
	Ensemble zookeeper.Ensemble
	// SessionTimeout is the time after which the original framework may lead again if this process is disconnected; 0:
	// zookeeper.DefaultSessionTimeout.
	SessionTimeout time.Duration
	// Address is the host:port to which its instances forward requests while this process leads.
	Address string
	// KeyFrameworkID is the key of the entry with the framework ID.
	KeyFrameworkID string
	Log            zerolog.Logger
}

// line is the leader election of a framework, in which this process participates.
type line struct {
	Options
	program string // name of the program for users
	work    string // name of its objects, such as apps
	folder  string // path of the election
	// joined means that this process participates only if there were other candidates. Otherwise there is nothing to
	// prevent.
	joined      bool
	candidacies chan candidacy
}

// candidacy is the node of a candidate.
type candidacy struct {
	session *zookeeper.Session
	number  string
}

const (
	// latch precedes the number in the names of candidates.
	latch = "latch-"
	// ours is the prefix for instances of Troupe, which use a separate election.
	ours = "troupe-"
	// standAgain is the delay after a failed connection to ZooKeeper.
	standAgain = time.Second
)

// stand participates in the election until ctx ends, so that later instances wait for this process.
func (l *line) stand(ctx context.Context) {
	l.candidacies = make(chan candidacy)
	go func() {
		for ctx.Err() == nil {
			at, err := l.join(ctx)
			if err != nil && ctx.Err() == nil {
				l.Log.Warn().Err(zookeeper.Explain(err)).Msgf("failed to keep a Mesos %s from leading, retrying", l.program)
			}
			if err != nil {
				sleep.For(ctx, standAgain)
				continue
			}
			for standing := true; standing; {
				select {
				case l.candidacies <- at:
				case <-at.session.Done():
					standing = false
				case <-ctx.Done():
					standing = false
				}
			}
			at.session.Close()
		}
	}()
}

func (l *line) join(ctx context.Context) (at candidacy, err error) {
	if at.session, err = zookeeper.Open(ctx, l.Ensemble, l.SessionTimeout, l.Log); err != nil {
		return at, err
	}
	folder, made, exists := l.Ensemble.Join(l.folder), "", true
	if l.joined {
		exists, _, err = at.session.Conn.Exists(folder)
	} else {
		err = at.session.MakePath(folder)
	}
	if err == nil && exists {
		made, err = at.session.Conn.Create(path.Join(folder, ours+latch), []byte(l.Address), zk.FlagEphemeral|zk.FlagSequence, l.Ensemble.ACL())
	}
	if err != nil {
		at.session.Close()
	}
	at.number = number(made)
	return at, err
}

// succeed returns after all instances that existed before this process have stopped. lost is closed when the ZooKeeper
// session expires, because another instance may then lead again. inherit wraps a store: fetch reads it, and adds the
// state of the instances.
func (l *line) succeed(term context.Context, fetch func(statestore.Store, *zookeeper.Session) ([]*local.Entry, error)) (
	inherit func(statestore.Store) statestore.Store, lost <-chan struct{}, err error,
) {
	select {
	case at := <-l.candidacies:
		if err := l.await(term, at); err != nil {
			return nil, nil, fmt.Errorf("wait for %s to stop at %s: %w", l.program, l.Ensemble, zookeeper.Explain(err))
		}
		return func(store statestore.Store) statestore.Store {
			return importingStore{store, func() ([]*local.Entry, error) { return fetch(store, at.session) }}
		}, at.session.Done(), nil
	case <-term.Done():
		return nil, nil, context.Cause(term)
	}
}

// importingStore is a store that adds the state of a former framework when it is read.
type importingStore struct {
	store statestore.Store
	fetch func() ([]*local.Entry, error)
}

// Fetch implements statestore.Store.
func (s importingStore) Fetch() ([]*local.Entry, error) { return s.fetch() }

// Store implements statestore.Store.
func (s importingStore) Store(put []*local.Entry, remove []string) error {
	return s.store.Store(put, remove)
}

func (l *line) await(term context.Context, at candidacy) error {
	folder, said := l.Ensemble.Join(l.folder), ""
	for at.number != "" {
		all, _, changed, err := at.session.Conn.ChildrenW(folder)
		if err != nil {
			return err
		}
		all = slices.DeleteFunc(all, func(name string) bool {
			return strings.HasPrefix(name, ours) || number(name) == "" || number(name) > at.number
		})
		if len(all) == 0 {
			return nil
		}
		first := slices.MinFunc(all, func(a, b string) int { return strings.Compare(number(a), number(b)) })
		leader, _, err := at.session.Conn.Get(path.Join(folder, first))
		if err != nil && !errors.Is(err, zk.ErrNoNode) {
			return err
		}
		if err == nil && first != said {
			said = first
			l.Log.Warn().Str("leader", string(leader)).Int("instances", len(all)).
				Msgf("a %s is still leading at this ZooKeeper path; stop all its instances to let this one take over their %s", l.program, l.work)
		}
		select {
		case <-changed:
		case <-at.session.Done():
			return at.session.Err()
		case <-term.Done():
			return context.Cause(term)
		}
	}
	return nil
}

// number returns the part of a node's name by which candidates are sorted, or "" for other nodes.
func number(name string) string {
	at := strings.LastIndex(name, latch)
	if at < 0 {
		return ""
	}
	return name[at+len(latch):]
}
