// Package imagestore keeps pushed container images on the disks of all masters, and serves them with the OCI distribution
// API.
//
//	store := imagestore.Open(config)
//	go store.Run(ctx)
//	store.ServeUser(w, r, caller, users) // below /v2
//	store.ServeNode(w, r)                // below NodePath, for other masters and for a Client
//
// A store has files, named by their digests, and records, which name files and tags. Neither is in the registry of the
// masters, so pulls need no leader, and the restore of an older backup loses no image. The store guarantees:
//
//   - A change is acknowledged after a majority of the masters has its records and their files on disk.
//   - A change begins by reading from a majority, so its records replace all that were acknowledged before. Reads of tags
//     do the same. Without a majority, they use what the reachable masters know.
//   - A deletion replaces only the version of a record that it has seen, so it never undoes a concurrent push.
//   - A file stays as long as a record names it. It is compared with its digest before it is sent.
//   - A user can read or use a file only in a group whose records name it.
package imagestore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/singleflight"
)

// Config contains the settings of a Store.
type Config struct {
	// Dir is created by the first push.
	Dir string
	// Reserve is the number of bytes that images leave free on the disk.
	Reserve int64
	// GroupLimit is the size of the images of a top-level group; 0: unlimited.
	GroupLimit int64
	// Address is the host:port of this master.
	Address string
	// Masters returns the addresses of all masters, and how many of them are a majority.
	Masters func(context.Context) (addresses []string, majority int)
	// Leadership returns nil unless this master leads.
	Leadership func(context.Context) *Leadership
	// HTTP and Scheme are for requests to other masters.
	HTTP   *http.Client
	Scheme string
	Log    zerolog.Logger

	now       func() time.Time
	freeSpace func(dir string) (int64, error)
}

// Leadership is what only the leading master knows. The others keep its last value.
type Leadership struct {
	// Agents contains the SHA-256 of the token of each connected agent.
	Agents [][]byte `json:"agents"`
}

// Store contains the images of one master. Its methods are safe for concurrent use.
type Store struct {
	config Config
	// ctx ends with Run. It is for work that outlasts a request.
	ctx  context.Context
	stop context.CancelFunc
	// running is locked for reading by work that can outlast a request, while it writes.
	running sync.RWMutex
	// secret authenticates this master to the others, and session identifies its sequence numbers. Both end with the process.
	secret, session string

	files   *files
	catalog *catalog
	uploads *uploads

	// Users, agents and masters wait for their own downloads only.
	userDownloads, agentDownloads, masterDownloads chan struct{}
	// shared combines concurrent fetches of a file, and lookups of unknown agents.
	shared singleflight.Group
	// repairDue wakes Run.
	repairDue chan struct{}
	// repairBegan is nil between repairs.
	repairBegan atomic.Pointer[time.Time]
	// removing is held from the choice of images until their removal.
	removing sync.Mutex

	mu         sync.Mutex
	peers      map[string]peer // by address
	leadership knownLeadership
	platforms  map[string]string // by the digest of an agent's token
	missing    map[string]error  // the files that couldn't be fetched, by digest
}

// Open reads the records of a store. It doesn't fail, because the master must start anyway; Troubles reports damage.
func Open(config Config) *Store {
	if config.now == nil {
		config.now = time.Now
	}
	if config.freeSpace == nil {
		config.freeSpace = freeSpace
	}
	s := &Store{
		config: config, secret: rand.Text(), session: rand.Text(), repairDue: make(chan struct{}, 1),
		userDownloads: make(chan struct{}, maxDownloads), agentDownloads: make(chan struct{}, maxDownloads), masterDownloads: make(chan struct{}, maxDownloads),
		peers: map[string]peer{}, platforms: map[string]string{}, missing: map[string]error{},
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.files = &files{dir: filepath.Join(config.Dir, "blobs"), now: config.now, log: config.Log}
	s.catalog = openCatalog(filepath.Join(config.Dir, "records"), s.files.remove)
	s.uploads = openUploads(filepath.Join(config.Dir, "uploads"))
	return s
}

// close ends the work that outlasts requests, and waits for its writes.
func (s *Store) close() {
	s.stop()
	s.running.Lock()
	defer s.running.Unlock()
}

// unlessClosed calls write, and lets close wait for it.
func (s *Store) unlessClosed(write func() error) error {
	s.running.RLock()
	defer s.running.RUnlock()
	if s.ctx.Err() != nil {
		return errors.New("the master is stopping")
	}
	return write()
}

// refusal is an error with its status, and its code in the distribution API.
type refusal struct {
	status     int
	code, text string
}

func (r *refusal) Error() string { return r.text }

func refuse(status int, code, format string, args ...any) error {
	return &refusal{status, code, fmt.Sprintf(format, args...)}
}

func denied(format string, args ...any) error {
	return refuse(http.StatusForbidden, "DENIED", format, args...)
}

// refusalOf treats other errors as temporary.
func refusalOf(err error) *refusal {
	if refused, is := errors.AsType[*refusal](err); is {
		return &refusal{refused.status, refused.code, err.Error()}
	}
	return &refusal{http.StatusServiceUnavailable, "UNAVAILABLE", err.Error()}
}

// StatusOf returns the HTTP status for an error of the store.
func StatusOf(err error) int { return refusalOf(err).status }
