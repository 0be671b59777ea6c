package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// Options configures a router.
type Options struct {
	// Dir contains the state that ends with a reboot. KeyFile contains the private key of the tunnel, which must last.
	Dir, KeyFile string
	// Endpoint is the address at which other hosts reach the tunnel.
	Endpoint netip.AddrPort
	// NameServers resolve the names of other networks; empty: those of the host.
	NameServers []string
	// Transient removes the router when neither the agent nor a container is left. Otherwise it also serves the host.
	Transient bool
	// Unavailable is the reason why the agent's containers can't join the network, as in routing.RouterReport.
	Unavailable string
	// HasCNI reports whether a CNI network has the name of the network; nil: never.
	HasCNI func() bool
	// Place moves the process out of the agent's systemd service; nil: it stays.
	Place func(pid int) error
	// Program calls RunProcess; empty: this one. HostNetwork is the file of the host's namespace; empty: that of this
	// process. Tests and benchmarks set them.
	Program, HostNetwork string
	Log                  zerolog.Logger
}

// Router is the agent's side of a router. It keeps what a new process needs: the table and the attachments.
type Router struct {
	options   Options
	publicKey []byte
	ctx       context.Context
	stop      context.CancelFunc
	running   sync.WaitGroup
	notify    func(actors.Message)
	started   bool
	// lastSession is the latest time at which a previous process can have made a handshake. After Open, only supervise uses it.
	lastSession time.Time

	mu sync.Mutex
	// changed is closed and replaced after each change for which await may wait.
	changed chan struct{}

	agentID     string
	table       routing.Table
	unsaved     bool // the table
	correlation uint64
	attachments []*local.Attachment

	unsavedAttachments bool

	// exists means that the namespace or the process may exist.
	exists bool
	// lingers means that the router has work, or had some less than lingerTime ago. lingerTimer runs in the second case.
	lingers     bool
	lingerTimer *time.Timer
	// process is nil while there is no connection. missed means that it lacks changes of the table, and dismissed that the
	// connection was closed because the process wasn't needed.
	process           *stream
	missed, dismissed bool
	// requests is the last correlation of AttachContainers, and attached the last response.
	requests uint64
	attached *local.ContainersAttached

	// The parts of the report, and the last one that was sent.
	host, ofProcess, reported *routing.RouterReport
}

// joinTimeout limits the wait for the process when a container joins or leaves.
const joinTimeout = time.Minute

// Open loads or creates the key, and finds the router of a previous agent. It starts no process.
func Open(options Options) (*Router, error) {
	options.Program = cmp.Or(options.Program, "/proc/self/exe")
	_, keyErr := os.Stat(options.KeyFile)
	key, err := loadKey(options.KeyFile)
	if err != nil {
		return nil, fmt.Errorf("key of the network %s: %w", routing.Name, err)
	}
	public := key.PublicKey()
	r := &Router{options: options, publicKey: public[:], changed: make(chan struct{}), notify: func(actors.Message) {}}
	if keyErr == nil {
		r.lastSession = time.Now()
	}
	r.ctx, r.stop = context.WithCancel(context.Background())
	r.process, _ = dial(options.Dir)
	r.exists = r.process != nil || isNamespace(options.Dir+namespaceFile)
	r.load()
	return r, nil
}

// Start begins to report to the agent, and to keep the process running while it is needed.
func (r *Router) Start(notify func(actors.Message)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notify, r.started = notify, true
	r.running.Go(r.supervise)
	r.running.Go(r.watchHost)
	r.running.Go(r.saveTables)
}

// Close ends the agent's side. The process continues, unless it has no work, or is transient and has no containers.
func (r *Router) Close() error {
	r.stop()
	r.mu.Lock()
	if r.process != nil {
		r.process.Close()
	}
	// An agent that has failed to start may have found the router of a running one.
	unused := (r.options.Transient || r.lingerTimer != nil) && r.exists && len(r.attachments) == 0 && r.started
	r.mu.Unlock()
	r.running.Wait()
	if unused {
		return r.inHost(func() error { return Remove(r.options.Dir) })
	}
	return r.saveTable()
}

// Receive implements actors.Adapter.
func (r *Router) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch msg := msg.(type) {
	case *local.ApplyTable:
		r.table.Apply(msg.Change)
		r.agentID, r.correlation = msg.AgentId, cmp.Or(msg.Correlation, r.correlation)
		r.unsaved, r.missed = r.isNeeded(), !r.send(msg) || r.missed
		r.broadcast()
		r.stopIfUnneeded()
	case *wire.ProbePort:
		if !r.send(msg) {
			r.notify(&wire.PortProbed{Correlation: msg.Correlation, Error: "the router is not running"})
		}
	}
}

// Join creates the interface of a container, and returns the address of its gateway and name server. The address must be
// that of a member, or soon become one. After an error, call Leave.
func (r *Router) Join(ctx context.Context, joining *local.Attachment) (gateway netip.Addr, err error) {
	if err := validate(joining); err != nil {
		return gateway, err
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	r.mu.Lock()
	defer r.mu.Unlock()
	block := func() string { return r.table.Hosts.Get(r.agentID).GetBlock() }
	if !r.await(ctx, func() bool {
		return r.table.Members[joining.Address] != nil && routing.HoldsMember(block(), joining.Address)
	}) {
		return gateway, fmt.Errorf("the address %s is not assigned to a task of this agent", joining.Address)
	}
	gateway = routing.RouterAddress(netip.MustParsePrefix(block()))
	// The task that had this address before has ended, even if its cleanup is late.
	r.attachments = append(r.attachmentsExcept(func(a *local.Attachment) bool { return a.Id == joining.Id || a.Address == joining.Address }), joining)
	request, err := r.commitAttachments(ctx)
	if err != nil {
		return gateway, err
	}
	if !r.await(ctx, func() bool { return r.attached.GetCorrelation() >= request }) {
		return gateway, fmt.Errorf("the router doesn't respond: %s", cmp.Or(r.ofProcess.GetError(), "see "+r.options.Dir+logFile))
	}
	if problem := r.attached.Errors[joining.Id]; problem != "" {
		return gateway, errors.New(problem)
	}
	return gateway, nil
}

// Range returns the range of the network; an invalid one until the router has a table.
func (r *Router) Range() netip.Prefix {
	r.mu.Lock()
	defer r.mu.Unlock()
	network, _ := routing.ParseRange(r.table.Range)
	return network
}

func validate(a *local.Attachment) error {
	for _, port := range a.Ports {
		if protocols[port.Protocol] == 0 {
			return fmt.Errorf("port mappings support the protocols tcp and udp, not '%s'", port.Protocol)
		}
	}
	return nil
}

// Leave disconnects a container and removes its ports, if it has any.
func (r *Router) Leave(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	r.mu.Lock()
	defer r.mu.Unlock()
	others := r.attachmentsExcept(func(a *local.Attachment) bool { return a.Id == id })
	if len(others) == len(r.attachments) {
		return
	}
	r.attachments = others
	request, _ := r.commitAttachments(ctx) // If it isn't saved, load drops the entry, because its namespace is gone.
	r.await(ctx, func() bool { return r.process == nil || r.attached.GetCorrelation() >= request })
	r.stopIfUnneeded()
}

func (r *Router) attachmentsExcept(omit func(*local.Attachment) bool) []*local.Attachment {
	return slices.DeleteFunc(slices.Clone(r.attachments), omit)
}

// commitAttachments saves and sends a change of the attachments, and returns the correlation of its request. It first waits
// for the response to the previous request, so that the containers that join or leave in the meantime share the next one.
func (r *Router) commitAttachments(ctx context.Context) (request uint64, err error) {
	request, r.unsavedAttachments = r.requests+1, true
	isIdle := func() bool { return r.process == nil || r.attached.GetCorrelation() >= r.requests }
	r.await(ctx, func() bool { return r.requests >= request || isIdle() })
	if r.unsavedAttachments {
		err = r.saveAttachments()
		r.unsavedAttachments = err != nil
	}
	if r.requests < request {
		r.sendAttachments()
	}
	return request, err
}

// sendAttachments sends the next request. Without a process, the next one gets a request with a higher correlation.
func (r *Router) sendAttachments() {
	r.requests++
	r.send(&local.AttachContainers{Correlation: r.requests, Attachments: r.attachments})
}

// send reports whether a message was sent to the process. It kills a process that doesn't read.
func (r *Router) send(msg actors.Message) bool {
	if r.process == nil {
		return false
	}
	err := r.process.send(msg, joinTimeout)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		r.process.kill()
	}
	return err == nil
}

// await unlocks r.mu until a condition is true. It returns false if ctx ends first, or the router is closed.
func (r *Router) await(ctx context.Context, condition func() bool) bool {
	for !condition() {
		if ctx.Err() != nil || r.ctx.Err() != nil {
			return false
		}
		changed := r.changed
		r.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		case <-r.ctx.Done():
		}
		r.mu.Lock()
	}
	return true
}

func (r *Router) broadcast() {
	close(r.changed)
	r.changed = make(chan struct{})
}

// pause returns false if the router is closed within the duration.
func (r *Router) pause(duration time.Duration) bool {
	select {
	case <-time.After(duration):
		return true
	case <-r.ctx.Done():
		return false
	}
}
