// Package snapshotapi connects the snapshotter, which decides about snapshots, to users, agents and services. It serves the requests of
// users, surveys the volumes, and passes jobs to agents under a lease. Mesos has none of these endpoints.
package snapshotapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/cluster/api/internal/services"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/imagestore"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Config contains what a Server needs from its master.
type Config struct {
	View *view.OfMaster
	// Messenger reaches Snapshotter, which is zero if this master takes no snapshots.
	Messenger   actors.Messenger
	Snapshotter actors.PID
	Agents      *agentapi.Client
	Services    *services.Directory
	Secrets     Secrets
	// Images is nil if the master stores none.
	Images *imagestore.Store
	// CopyState returns all that the masters store.
	CopyState func(context.Context) (statestore.Backup, error)
	Principal func(*http.Request) string
	// Versions is api.MasterConfig.Versions.
	Versions func(ctx context.Context, framework string) *local.ClusterVersions
}

// Secrets stores the credentials of the repository; see secretapi.Server.
type Secrets interface {
	Current(context.Context) ([]*local.SecretInfo, error)
	Get(ctx context.Context, name string) ([]byte, error)
	Set(ctx context.Context, who rights.Set, name string, value []byte, author string) (*local.SecretInfo, error)
	DeleteUnused(ctx context.Context, name string)
}

// Server is the adapter of the snapshotter for one term. Its handlers return errors instead of sending them.
type Server struct {
	Config
	began     time.Time
	report    atomic.Pointer[snapshots.Report]
	surveying atomic.Bool

	// leases contains the running jobs by their IDs. A new term knows none of the earlier ones, so their agents stop them.
	leasing sync.Mutex
	leases  map[string]*lease

	// term ends with EndTerm. restores contains a *restoreWorker by the ID of each restore in this term.
	term     context.Context
	endTerm  context.CancelFunc
	restores sync.Map

	measuring    sync.Mutex
	measurements map[string]*measurement // by agent
}

// New returns a Server whose term begins now.
func New(config Config) *Server {
	s := &Server{Config: config, began: time.Now(), leases: map[string]*lease{}, measurements: map[string]*measurement{}}
	s.term, s.endTerm = context.WithCancel(context.Background())
	return s
}

// EndTerm stops the restores of this term. The next leading master continues them.
func (s *Server) EndTerm() { s.endTerm() }

// Troubles returns the problems that the snapshotter has reported.
func (s *Server) Troubles() []*trouble.Trouble { return s.report.Load().GetTroubles() }

// KnowsTroubles reports whether the snapshotter has found all problems.
func (s *Server) KnowsTroubles() bool {
	report := s.report.Load()
	return report != nil && !report.Incomplete
}

// AddGauges adds the metrics of the latest snapshots.
func (s *Server) AddGauges(to metrics.Snapshot) {
	for _, one := range s.report.Load().GetLatest() {
		prefix := "master/snapshots/" + url.PathEscape(cmp.Or(one.Volume, "state")) + "/"
		to[prefix+"age_secs"], to[prefix+"duration_secs"] = time.Since(time.Unix(one.Time, 0)).Seconds(), one.DurationSeconds
		to[prefix+"size_bytes"], to[prefix+"pause_secs"] = float64(one.Bytes), one.PauseSeconds
	}
}
