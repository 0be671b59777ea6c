package modeltest

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
)

// Host has a directory, and at most one process.
type Host struct {
	Address string
	// Dir changes with each crash.
	Dir string

	world   *World
	process *process // nil while the host is down
	backups []string
}

type process struct {
	host    *Host
	ctx     context.Context
	kill    context.CancelFunc
	handler http.Handler
}

// AddHost adds a host with an empty directory, and without a process.
func (w *World) AddHost() *Host {
	h := &Host{Address: fmt.Sprintf("m%d:5050", len(w.hosts)), Dir: w.newPath(), world: w}
	w.Must(os.Mkdir(h.Dir, 0o700))
	w.hosts = append(w.hosts, h)
	return h
}

func (w *World) newPath() string {
	w.paths++
	return filepath.Join(w.dir, fmt.Sprint(w.paths))
}

// Running reports whether the host has a process.
func (h *Host) Running() bool { return h.process != nil }

// Start starts a process unless there is one. Its context and its client work until it crashes.
func (h *Host) Start(open func(context.Context, *http.Client) http.Handler) {
	if h.Running() {
		return
	}
	h.world.Logf("%s starts", h.Address)
	p := &process{host: h}
	p.ctx, p.kill = context.WithCancel(context.Background())
	p.handler, h.process = open(p.ctx, &http.Client{Transport: p}), p
}

// Crash ends the process. Goroutines can't be killed, so it moves the directory out of their reach.
func (h *Host) Crash() {
	if !h.Running() {
		return
	}
	h.world.Logf("%s crashes", h.Address)
	moved := h.world.newPath()
	h.world.Must(os.Rename(h.Dir, moved))
	h.process.kill()
	h.Dir, h.process = moved, nil
}

// BackUp copies the directory, for Restore.
func (h *Host) BackUp() {
	h.backups = append(h.backups, h.world.newPath())
	h.world.Must(os.CopyFS(h.backups[len(h.backups)-1], os.DirFS(h.Dir)))
}

// Restore stops the host, and replaces its directory by one of its backups.
func (h *Host) Restore() {
	h.Crash()
	i := h.world.Dice.IntN(len(h.backups))
	h.world.Logf("%s returns to its backup %d", h.Address, i)
	h.Dir = h.world.newPath()
	h.world.Must(os.CopyFS(h.Dir, os.DirFS(h.backups[i])))
}

// Disturb replaces the partitions by a random one: none, one direction between two hosts, or all links between two groups.
// Until Heal, other messages can also be slow or lost.
func (w *World) Disturb() {
	w.Logf("the partitions change")
	clear(w.cut)
	w.stormy = true
	order := w.Dice.Perm(len(w.hosts))
	switch size := 1 + w.Dice.IntN(len(order)/2); w.Dice.IntN(3) {
	case 0:
		w.Logf("m%d can't send to m%d", order[0], order[1])
		w.cut[[2]*Host{w.hosts[order[0]], w.hosts[order[1]]}] = true
	case 1:
		w.Logf("the hosts %v are cut off", order[:size])
		for _, a := range order[:size] {
			for _, b := range order[size:] {
				w.cut[[2]*Host{w.hosts[a], w.hosts[b]}], w.cut[[2]*Host{w.hosts[b], w.hosts[a]}] = true, true
			}
		}
	}
}

// Heal ends all faults of the network.
func (w *World) Heal() {
	w.Logf("the network heals")
	clear(w.cut)
	w.stormy = false
}

var errLost = errors.New("connection lost")

// RoundTrip implements http.RoundTripper. Concurrent requests share no random numbers, so their order has no effect.
func (p *process) RoundTrip(r *http.Request) (*http.Response, error) {
	w, sum := p.host.world, fnv.New64a()
	fmt.Fprint(sum, p.host.Address, r.URL, time.Since(w.began))
	dice := rand.New(rand.NewPCG(w.seed, sum.Sum64()))
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()

	w.Lock()
	receiver := w.hosts[slices.IndexFunc(w.hosts, func(h *Host) bool { return h.Address == r.URL.Host })].process
	w.Unlock()
	if !w.transmit(ctx, dice, p, receiver) {
		return nil, errLost
	}
	response, received := httptest.NewRecorder(), r.Clone(ctx)
	received.TLS = &tls.ConnectionState{}
	receiver.handler.ServeHTTP(response, received)
	if !w.transmit(ctx, dice, receiver, p) {
		return nil, errLost
	}
	return response.Result(), nil
}

// transmit waits for one message, and reports whether it has arrived. to is nil if its host is down.
func (w *World) transmit(ctx context.Context, dice *rand.Rand, from, to *process) bool {
	w.Lock()
	longest, isLost := 20*time.Millisecond, false
	if w.stormy && dice.IntN(8) == 0 {
		longest, isLost = 8*time.Second, dice.IntN(6) == 0
	}
	w.Unlock()
	if !sleep.For(ctx, between(dice, time.Millisecond, longest)) {
		return false
	}
	w.Lock()
	isLost = isLost || to == nil || from.ctx.Err() != nil || to.ctx.Err() != nil || w.cut[[2]*Host{from.host, to.host}]
	w.Unlock()
	if isLost {
		sleep.For(ctx, between(dice, time.Millisecond, 30*time.Second))
	}
	return !isLost
}

// between returns a random duration, which is uniformly distributed on a logarithmic scale.
func between(dice *rand.Rand, shortest, longest time.Duration) time.Duration {
	return time.Duration(float64(shortest) * math.Pow(float64(longest)/float64(shortest), dice.Float64()))
}
