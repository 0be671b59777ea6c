// Package observer is the HTTP API that shows and records the actors of a running daemon, scheduler or executor:
//
//	GET  /actors?limit=100                             a Tree; the limit is optional
//	POST /actors/recording?duration=30secs&size=256MB  one Event per line
//
// The API of each daemon authorizes these requests, and passes them to its Observer. Neither request waits for an actor.
package observer

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/cluster/api/web"
)

// The paths are the same for all daemons.
const (
	TreePath      = "/actors"
	RecordingPath = TreePath + "/recording"
)

// Observer serves the actors of one node.
type Observer struct {
	node      *live.Node
	options   trace.Options
	recording atomic.Bool
}

// New returns the observer of a node, which must have only one. The options provide the log and the header of recordings.
func New(node *live.Node, options trace.Options) *Observer {
	return &Observer{node: node, options: options}
}

// ServeHTTP implements http.Handler. The path can have a prefix, such as /master.
func (o *Observer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch path := strings.TrimRight(r.URL.Path, "/"); {
	case strings.HasSuffix(path, TreePath):
		if web.Allow(w, r, http.MethodGet) {
			limit, _ := strconv.Atoi(r.URL.Query().Get("limit"))
			web.Value(w, http.StatusOK, o.tree(limit))
		}
	case strings.HasSuffix(path, RecordingPath):
		if web.Allow(w, r, http.MethodPost) {
			o.serveRecording(w, r)
		}
	default:
		web.NotFound().Send(w)
	}
}

// Tree contains the actors of a daemon, sorted by name.
type Tree struct {
	Actors []Actor `json:"actors"`
	// Omitted counts the actors beyond the limit. The roots and the actors with the longest mailboxes and most restarts remain.
	Omitted int `json:"omitted,omitempty"`
	// Counters contains the sums of Context.Count. The limit applies to them too, in the order of their names.
	Counters map[string]int64 `json:"counters,omitempty"`
}

// Actor is a live.Status for clients.
type Actor struct {
	Name        string  `json:"name"`
	PID         string  `json:"pid"`
	Parent      string  `json:"parent,omitempty"` // a name
	Kind        string  `json:"kind"`
	Policy      string  `json:"policy"`
	Restarts    uint32  `json:"restarts"`
	Mailbox     int     `json:"mailbox"`
	WaitSeconds float64 `json:"wait_seconds"`
	Handled     uint64  `json:"handled"`
}

var policies = map[actors.Policy]string{actors.Restart: "restart", actors.RestartWithBackoff: "backoff", actors.StopActor: "stop", actors.EndProcess: "exit"}

func (o *Observer) tree(limit int) Tree {
	statuses, omitted := o.node.Actors(), 0
	if limit > 0 && len(statuses) > limit {
		slices.SortFunc(statuses, byImportance)
		statuses, omitted = statuses[:limit], len(statuses)-limit
	}
	all := []Actor{}
	for _, s := range statuses {
		all = append(all, Actor{
			Name: s.PID.Name, PID: s.PID.Text(), Parent: s.Parent.Name, Kind: string(s.Kind), Policy: policies[s.Policy],
			Restarts: s.Restarts, Mailbox: s.Mailbox.Queued, WaitSeconds: s.Mailbox.LongestWait.Seconds(), Handled: s.Handled,
		})
	}
	slices.SortFunc(all, func(a, b Actor) int { return strings.Compare(a.Name, b.Name) })
	counters := o.node.Counters()
	if limit > 0 && len(counters) > limit {
		for _, name := range slices.Sorted(maps.Keys(counters))[limit:] {
			delete(counters, name)
		}
	}
	return Tree{all, omitted, counters}
}

func byImportance(a, b live.Status) int {
	if a.Parent.IsZero() != b.Parent.IsZero() {
		return strings.Compare(a.Parent.Name, b.Parent.Name)
	}
	return cmp.Or(
		cmp.Compare(b.Mailbox.Queued, a.Mailbox.Queued),
		cmp.Compare(b.Restarts, a.Restarts),
		strings.Compare(a.PID.Name, b.PID.Name))
}

// Names returns the names of the actors, in any order.
func (o *Observer) Names() (names []string) {
	for _, status := range o.node.Actors() {
		names = append(names, status.PID.Name)
	}
	return names
}
