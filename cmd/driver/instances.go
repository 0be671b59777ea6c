package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/google/uuid"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/messages/backoff"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Instance is one of several processes that run the same framework. They elect a leader, which runs the scheduler. The
// framework's ID and the scheduler's state are stored in ZooKeeper under the same path, so the next leader continues
// with the same tasks. An instance that receives nothing from a master over HTTP for three heartbeat intervals gives up
// its leadership.
type Instance struct {
	Ensemble zookeeper.Ensemble
	// ByMasters uses the built-in quorum of the masters instead of ZooKeeper. Options.HTTP must contain their
	// addresses. The masters refuse the credential of a deployer.
	ByMasters bool
	// SessionTimeout is the time after which an unresponsive instance loses its leadership; 0 means
	// zookeeper.DefaultSessionTimeout.
	SessionTimeout time.Duration
	// Address is the host:port of this instance's own API, which identifies it. Something must listen there.
	Address string
	// Succeed is for frameworks that replace another program. It waits until that program is no longer the leader, and
	// prevents it from leading until the term ends. inherit adds its state to a store, and lost is closed if the
	// program may lead again. nil if there was none.
	Succeed func(term context.Context) (inherit func(statestore.Store) statestore.Store, lost <-chan struct{}, err error)
	// Follow is called with the Address of the leader whenever it changes; empty if there is none. It can be nil.
	Follow func(leader string)

	abdicated chan struct{}
}

// Delays after a term that ended because of a problem. The delay doubles each time, since another instance may be able
// to lead.
const (
	firstPause = time.Second
	lastPause  = 30 * time.Second
	// usefulTerm is the minimum duration of a term that counts as successful.
	usefulTerm = 10 * time.Second
)

var (
	errDeposed   = errors.New("another instance is leading")
	errAbdicated = errors.New("leadership was given up")
	errForgotten = &termError{errors.New("registration in ZooKeeper was lost; a previous instance may be leading"), true}
	errCutOff    = &termError{errors.New("no messages from the master, which another instance may be able to reach"), true}
)

// Run participates in the election, and runs a scheduler like the function Run while this instance is the leader. It
// returns when a scheduler finishes, when ctx ends, or after an error that requires manual intervention.
func (i *Instance) Run(ctx context.Context, options Options, newScheduler func() framework.Scheduler) (message string, err error) {
	options.standalone = true
	return i.RunProgram(ctx, options, sdk.Program{Scheduler: newScheduler})
}

// RunProgram is like Run for the scheduler of a program and its children.
func (i *Instance) RunProgram(ctx context.Context, options Options, program sdk.Program) (message string, err error) {
	options, wrongMaster := options.withLog().withMaster()
	if i.ByMasters && options.HTTP == nil {
		return "", errors.New("Instance.ByMasters requires Options.HTTP with the master addresses")
	}
	if options.StateDir != "" {
		return "", errors.New("Options.StateDir can't be used with several instances")
	}
	_, wrongInfo := options.info()
	if err := errors.Join(wrongMaster, wrongInfo); err != nil {
		return "", err // Neither another instance nor a later attempt would succeed.
	}
	if program.Scheduler == nil {
		return "", errNoScheduler
	}
	i.abdicated = make(chan struct{}, 1)
	pause := firstPause
	for {
		message, err := i.stand(ctx, options, program)
		failed := &termError{}
		switch {
		case ctx.Err() != nil:
			return "", fmt.Errorf("framework %s: %w", options.Info.GetName(), context.Cause(ctx))
		case errors.Is(err, errDeposed), errors.Is(err, errAbdicated):
			options.Log.Warn().Err(err).Msg("lost leadership, now a standby instance")
			continue
		case !errors.As(err, &failed):
			return message, err
		}
		if failed.useful {
			pause = firstPause
		}
		options.Log.Error().Err(err).Stringer("pause", pause).Msg("instance is unable to lead; rejoining the election after a pause")
		sleep.For(ctx, pause)
		pause = backoff.Next(pause, firstPause, lastPause)
	}
}

// Abdicate gives up the leadership if there is another instance.
func (i *Instance) Abdicate() {
	select {
	case i.abdicated <- struct{}{}:
	default:
	}
}

// termError is the reason why a term ended although this instance was still the leader.
type termError struct {
	reason error
	useful bool // the term lasted long enough to count as successful
}

func (e *termError) Error() string { return e.reason.Error() }
func (e *termError) Unwrap() error { return e.reason }

// stand participates in one election until the end of the resulting term. It leaves the group after the scheduler has
// ended.
func (i *Instance) stand(ctx context.Context, options Options, program sdk.Program) (string, error) {
	candidate, err := i.candidate(options.Info.GetName())
	if err != nil {
		return "", err
	}
	joined, leave := context.WithCancel(ctx)
	way := i.coordinator()
	group := way.join(joined, candidate, options)
	defer func() {
		i.follow(nil)
		leave()
		group.Err()
	}()
	for now := range group.Statuses() {
		i.follow(now.Leader)
		if now.Leading {
			return i.lead(ctx, way, group, now, options, program)
		}
	}
	err = group.Err()
	if errors.Is(err, election.ErrSameAddress) {
		return "", fmt.Errorf("another instance also advertises %s; give each a unique hostname or port", i.Address)
	}
	return "", err
}

func (i *Instance) follow(leader *mesos.MasterInfo) {
	if i.Follow == nil {
		return
	}
	if leader == nil {
		i.Follow("")
		return
	}
	i.Follow(client.MasterAddress(leader))
}

// candidate describes this instance to the others, in the same format as masters.
func (i *Instance) candidate(name string) (*mesos.MasterInfo, error) {
	host, text, err := net.SplitHostPort(i.Address)
	port, wrong := strconv.ParseUint(text, 10, 16)
	if err := errors.Join(err, wrong); err != nil {
		return nil, fmt.Errorf("Instance.Address must be host:port: %w", err)
	}
	return &mesos.MasterInfo{
		Id: new(uuid.NewString()), Pid: new(name + "@" + i.Address), Hostname: &host, Ip: new(uint32(0)), Port: new(uint32(port)),
	}, nil
}

// lead runs the scheduler until it ends or another instance becomes the leader.
func (i *Instance) lead(
	ctx context.Context, way coordinator, group *election.Group, now election.Status, options Options, program sdk.Program,
) (string, error) {
	options.Log.Info().Int("instances", now.Masters).Msg("elected as the leading instance")
	term, end := context.WithCancelCause(ctx)
	defer end(nil)
	inherit := func(store statestore.Store) statestore.Store { return store }
	options.openStore = func() (statestore.Store, func() error, error) {
		store, closeStore, err := way.openStore(term, now.Epoch, options)
		if err != nil {
			return nil, nil, err
		}
		return inherit(store), closeStore, nil
	}
	if i.ByMasters {
		config := *options.HTTP
		config.Epoch, options.HTTP = now.Epoch, &config
	}
	select {
	case <-i.abdicated: // for an earlier term
	default:
	}
	options.contact = &contact{silence: time.NewTimer(silentHeartbeats * usualHeartbeat), heartbeat: usualHeartbeat}
	if options.HTTP == nil || i.Succeed != nil {
		options.contact.silence.Stop() // No messages are expected now.
	}
	go func() {
		instances, silence := now.Masters, options.contact.silence
		defer silence.Stop()
		for {
			select {
			case next, joined := <-group.Statuses():
				if !joined || !next.Leading || next.Epoch != now.Epoch {
					end(errDeposed)
					return
				}
				instances = next.Masters
			case <-silence.C:
				if instances > 1 {
					end(errCutOff)
					return
				}
				silence.Reset(firstPause) // Another message may follow.
			case <-i.abdicated:
				end(errAbdicated)
				return
			case <-term.Done():
				return
			}
		}
	}()
	if i.Succeed != nil {
		before, lost, err := i.Succeed(term)
		if err != nil {
			return "", cmp.Or(context.Cause(term), error(&termError{err, false}))
		}
		inherit = before
		go func() {
			select {
			case <-lost:
				end(errForgotten)
			case <-term.Done():
			}
		}()
		options.contact.hear()
	}
	began := time.Now()
	message, err := RunProgram(term, options, program)
	if cause := context.Cause(term); cause != nil && err != nil {
		return "", cause
	}
	if err != nil {
		return "", &termError{err, time.Since(began) > usefulTerm}
	}
	return message, nil
}
