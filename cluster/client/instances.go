package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/version"
)

// instancesPath is the endpoint with which masters with a built-in quorum provide leader election for instances of
// frameworks.
const instancesPath = "/instances"

// ErrNothingKept means that these masters store no data for frameworks, because there is only one, they use ZooKeeper,
// or they are those of Apache Mesos.
var ErrNothingKept = errors.New("these masters don't store framework state")

// Instances connects an instance of a framework to the masters, which elect the leading instance and store the
// framework's data.
type Instances struct {
	framework string
	way       *Scheduler // used only for its HTTP calls
	candidate *mesos.MasterInfo
}

// NewInstances returns the connection of the instance with the given candidate; nil: it doesn't participate in the
// election.
func NewInstances(config Config, framework string, candidate *mesos.MasterInfo) *Instances {
	config.Codec = Protobuf
	return &Instances{framework: framework, way: NewScheduler(config), candidate: candidate}
}

const (
	// askFor is the timeout of a request to the masters.
	askFor = 2 * time.Second
	// slowestLog is the lowest rate, in bytes per second, at which the masters are expected to store a change. Repeating a
	// large one too early would only add to their work.
	slowestLog = 1 << 20
	// renewal is the interval between renewals of the candidacy, and hurry the interval while there is no leader.
	renewal = time.Second
	hurry   = 50 * time.Millisecond
	// lastWord is the time after which a leader without a response steps down. It is shorter than the timeout after
	// which the masters remove it.
	lastWord = 7 * time.Second
)

func (i *Instances) ask(call *local.InstanceCall) (*local.InstanceResponse, error) {
	answer, _, err := i.askAfter("", call, 0)
	return answer, err
}

// askAfter sends and returns calls.DigestHeader. known can be empty. extra is added to the timeout.
func (i *Instances) askAfter(known string, call *local.InstanceCall, extra time.Duration) (answer *local.InstanceResponse, digest string, err error) {
	answer, digest, err = i.way.askInstances(call, known, "", extra)
	if statusOf(err) == http.StatusNotFound {
		return nil, "", ErrNothingKept
	}
	if err != nil {
		i.way.turn() // A hanging master would cause the timeout again.
	}
	return answer, digest, err
}

// askInstances sends a call to /instances. The digest and the stream are optional.
func (s *Scheduler) askInstances(call *local.InstanceCall, known, stream string, extra time.Duration) (answer *local.InstanceResponse, digest string, err error) {
	body, err := proto.Marshal(call)
	if err != nil {
		return nil, "", fmt.Errorf("encode call: %w", err)
	}
	header, timeout := http.Header{"Content-Type": {Protobuf.contentType}}, askFor+extra+time.Duration(len(body))*time.Second/slowestLog
	if known != "" {
		header.Set(calls.DigestHeader, known)
		timeout += calls.DigestWait
	}
	e := s.send(timeout)
	defer s.end(e)
	response, err := s.post(e, instancesPath, header, body, stream)
	if err != nil {
		return nil, "", err
	}
	defer response.Body.Close()
	// A subscription finds its master by itself.
	if call.GetSyncVolumes() == nil && call.GetPublishReferences() == nil &&
		call.GetStopMembers() == nil && call.GetWatchRevisions() == nil {
		s.learnMasters(response.Header.Get(calls.MastersHeader))
	}
	content, err := io.ReadAll(response.Body)
	answer = &local.InstanceResponse{}
	if err == nil {
		err = proto.Unmarshal(content, answer)
	}
	return answer, response.Header.Get(calls.DigestHeader), err
}

// learnMasters adopts the current list of masters. Those of the config remain as a fallback.
func (s *Scheduler) learnMasters(list string) {
	if list == "" {
		return
	}
	masters := strings.Split(list, ",")
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.ContainsFunc(masters, func(master string) bool { return !slices.Contains(s.masters, master) }) || len(masters) != len(s.masters) {
		s.masters = masters // Otherwise the list is unchanged except for the order that turn created.
	}
}

// turn makes the next call start with another master.
func (s *Scheduler) turn() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.masters) > 1 {
		s.masters = append(s.masters[1:len(s.masters):len(s.masters)], s.masters[0])
	}
}

// Kept reports whether the masters store data for frameworks. An error means that no master responded.
func (i *Instances) Kept() (bool, error) {
	_, err := i.ask(&local.InstanceCall{Call: &local.InstanceCall_Read{Read: &local.ReadEntries{Framework: i.framework}}})
	if errors.Is(err, ErrNothingKept) {
		return false, nil
	}
	return err == nil, err
}

// Versions returns the versions in the cluster. It waits at most calls.DigestWait until they differ from those of an earlier call. known
// is the digest that this call has returned, or empty.
//
// For a master of Apache Mesos, the result contains only that master, without a version. For one of Troupe below version.Floor, the error
// is a *version.TooOldError.
func (i *Instances) Versions(known string) (versions *local.ClusterVersions, digest string, err error) {
	answer, digest, err := i.askAfter(known, &local.InstanceCall{Call: &local.InstanceCall_Versions{Versions: &local.ListVersions{Framework: i.framework}}}, 0)
	switch {
	case errors.Is(err, ErrNothingKept):
		return &local.ClusterVersions{Servers: []*local.ServerVersion{{Name: "master", Address: i.way.candidates()[0]}}}, "", nil
	case err == nil, statusOf(err) == http.StatusBadRequest: // Early versions don't know the call.
		err = version.CheckFloor("the leading master", answer.GetVersions().GetUsualVersion())
	}
	return answer.GetVersions(), digest, err
}

// Close cancels pending requests.
func (i *Instances) Close() { i.way.Close() }

func (i *Instances) stand(message *local.RegisterInstance) (*local.InstanceRegistered, error) {
	message.Framework, message.Instance, message.Version = i.framework, i.candidate, version.Reported()
	answer, err := i.ask(&local.InstanceCall{Call: &local.InstanceCall_Stand{Stand: message}})
	switch standing := answer.GetStanding(); {
	case err != nil:
		return nil, err
	case standing == nil || standing.Elsewhere:
		return nil, errors.New("the masters are electing a leader")
	default:
		return standing, nil
	}
}

// Join makes the candidate participate in the election until ctx ends.
func (i *Instances) Join(ctx context.Context) *election.Group {
	return election.Begin(func(publish func(election.Status)) error { return i.run(ctx, election.OnChange(publish)) })
}

func (i *Instances) run(ctx context.Context, publish func(election.Status)) error {
	defer func() {
		_, _ = i.stand(&local.RegisterInstance{Leaves: true}) // Otherwise the others would wait for a timeout.
		i.Close()
	}()
	var deaths deathWatch
	defer deaths.follow(nil)
	heard, last, said, again := time.Now(), election.Status{}, "", false // again: a response has confirmed the candidacy
	for ctx.Err() == nil {
		asked := time.Now()
		now, err := i.stand(&local.RegisterInstance{Again: again, Ended: deaths.ended()})
		standing := last
		switch {
		case errors.Is(err, ErrNothingKept):
			return fmt.Errorf("%w anymore", err)
		case err != nil:
			if time.Since(heard) < lastWord {
				break // Usually they are electing another leader.
			}
			standing, again = election.Status{}, false
			if said != err.Error() {
				said = err.Error()
				i.way.config.Log.Warn().Err(err).Msg("failed to get the leading instance from the masters, retrying")
			}
		case now.SameAddress:
			return election.ErrSameAddress
		case now.Refusal != "":
			return errors.New(now.Refusal)
		default:
			heard, said, again = asked, "", true
			standing = election.Status{
				Leader: now.Leader, Epoch: now.Epoch, Masters: int(now.Instances), Leading: now.Leader.GetId() == i.candidate.GetId()}
		}
		last = standing
		publish(standing)
		pause := renewal
		if standing.Leader == nil {
			pause = hurry
		}
		if standing.Leading {
			deaths.follow(nil)
		} else {
			deaths.follow(standing.Leader)
		}
		found := deaths.found
		if deaths.ended() != "" {
			found = nil // The next request reports it to the masters.
		}
		select {
		case <-ctx.Done():
		case <-found:
		case <-time.After(pause):
		}
	}
	return nil
}

// reportInterval is the interval between reports of an instance that elects its leader elsewhere.
const reportInterval = 3 * time.Second

// Follow sets the address of the leading master.
func (i *Instances) Follow(master string) { i.way.Follow(master) }

// Report reports until ctx ends that the instance is running, for instances that elect their leader in ZooKeeper.
// Otherwise, operators would notice a lost standby only when they need it. Errors are ignored, because masters of
// Apache Mesos don't accept reports.
func (i *Instances) Report(ctx context.Context) {
	defer i.Close()
	report := func(leaves bool) {
		_, _ = i.ask(&local.InstanceCall{Call: &local.InstanceCall_Stand{Stand: &local.RegisterInstance{
			Framework: i.framework, Instance: i.candidate, ElectedElsewhere: true, Leaves: leaves, Version: version.Reported()}}})
	}
	for sleep.For(ctx, reportInterval) {
		report(false)
	}
	report(true)
}

// deathWatch detects when the process of the leading instance exits.
type deathWatch struct {
	leader *mesos.MasterInfo
	stop   context.CancelFunc
	found  chan struct{} // closed when the process has exited
}

func (d *deathWatch) follow(leader *mesos.MasterInfo) {
	if leader.GetId() == d.leader.GetId() {
		return
	}
	if d.stop != nil {
		d.stop()
	}
	d.leader, d.stop, d.found = leader, nil, nil
	if leader == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	found := make(chan struct{})
	d.stop, d.found = cancel, found
	go func() {
		if election.AwaitDeath(ctx, leader) {
			close(found)
		}
	}()
}

// ended returns the ID of the leader whose process has exited.
func (d *deathWatch) ended() string {
	select {
	case <-d.found:
		return d.leader.GetId()
	default:
		return ""
	}
}

// Store returns the framework's data in the masters, for the leader of that epoch. While there is no leading master,
// requests wait for one until ctx ends.
func (i *Instances) Store(ctx context.Context, epoch uint64) statestore.Store {
	return &remembered{instances: i, ctx: ctx, epoch: epoch}
}

type remembered struct {
	instances *Instances
	ctx       context.Context
	epoch     uint64

	mu     sync.Mutex
	number uint64
}

// Fetch implements statestore.Store.
func (r *remembered) Fetch() ([]*local.Entry, error) {
	answer, err := r.ask(&local.InstanceCall{Call: &local.InstanceCall_Read{
		Read: &local.ReadEntries{Framework: r.instances.framework, Epoch: r.epoch}}})
	return answer.GetFetched().GetEntries(), err
}

// Store implements statestore.Store.
func (r *remembered) Store(put []*local.Entry, remove []string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.number++
	call := &local.InstanceCall{Call: &local.InstanceCall_Change{Change: &local.ChangeEntries{
		Framework: r.instances.framework, Epoch: r.epoch, Number: r.number, Put: put, Delete: remove}}}
	// A master closes the connection while such a request is being sent, so its refusal can look like a failover.
	if size := proto.Size(call); size > calls.MaxBody {
		return fmt.Errorf("the change has %d MB, over the masters' limit of %d MB", size>>20+1, calls.MaxBody>>20)
	}
	_, err := r.ask(call)
	return err
}

// ask repeats the call until it succeeds, the masters refuse it, or this instance stops leading. Calls that fail because
// the masters are electing a leader can be repeated safely.
func (r *remembered) ask(call *local.InstanceCall) (*local.InstanceResponse, error) {
	for began := time.Now(); ; {
		var extra time.Duration
		if call.GetRead() != nil { // The size of the response is unknown, so each attempt gets more time.
			extra = min(time.Since(began), time.Minute)
		}
		answer, _, err := r.instances.askAfter("", call, extra)
		if err == nil {
			failure := answer.GetFetched().GetError() + answer.GetStored().GetError()
			if failure == "" {
				return answer, nil
			}
			err = errors.New(failure)
			now, unknown := r.instances.stand(&local.RegisterInstance{Again: true})
			if unknown == nil && (now.Epoch != r.epoch || now.Refusal != "") {
				return nil, err
			}
		}
		if errors.Is(err, ErrNothingKept) || isFinalRefusal(err) {
			return nil, err
		}
		if !sleep.For(r.ctx, hurry) {
			return nil, errors.Join(err, context.Cause(r.ctx))
		}
	}
}

// isFinalRefusal reports whether the masters would refuse a call again. A refused credential is an exception, because it may be in the
// middle of a rotation. If it stays invalid, the instance loses its leadership.
func isFinalRefusal(err error) bool {
	switch status := statusOf(err); status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusRequestTimeout, http.StatusTooManyRequests:
		return false
	default:
		return status >= http.StatusBadRequest && status < http.StatusInternalServerError
	}
}
