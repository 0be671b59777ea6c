package imagestore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/cluster/rest"
)

const (
	// readTimeout is how long a request waits for the records of other masters.
	readTimeout = 10 * time.Second
	// slowestCopy is the rate in bytes per second below which a commit gives up on a master.
	slowestCopy = 256 << 10
)

// peer is what this master knows about another one.
type peer struct {
	// identity is the digest of its token.
	identity string
	// position is that of its last changes that were merged.
	position position
	problems []problem
	// silent means that the last request for its changes has failed.
	silent bool
}

// position is the request of changesPath.
type position struct {
	Session  string `json:"session"`
	Sequence uint64 `json:"sequence"`
	// Leadership is the fingerprint of the one that the sender knows.
	Leadership string `json:"leadership,omitempty"`
}

// changes is the response of changesPath.
type changes struct {
	Position   position    `json:"position"`
	Records    []*record   `json:"records,omitempty"`
	Leadership *Leadership `json:"leadership,omitempty"`
	Problems   []problem   `json:"problems,omitempty"`
}

func (s *Store) peer(address string) peer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.peers[address]
}

func (s *Store) updatePeer(address string, update func(*peer)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.peers[address]
	update(&p)
	s.peers[address] = p
}

// others returns the other masters, and how many of them a majority needs.
func (s *Store) others(ctx context.Context) (addresses []string, needed int) {
	all, majority := s.config.Masters(ctx)
	addresses = slices.DeleteFunc(slices.Clone(all), func(address string) bool { return address == s.config.Address })
	return addresses, majority - (len(all) - len(addresses))
}

// withMajority calls ask for all other masters, and returns when a majority has succeeded. The other calls continue until
// their timeout.
func (s *Store) withMajority(ctx context.Context, timeout time.Duration, ask func(ctx context.Context, address string) error) error {
	others, needed := s.others(ctx)
	results := make(chan error, len(others))
	for _, address := range others {
		go func() {
			ctx, cancel := context.WithTimeout(s.ctx, timeout)
			defer cancel()
			results <- ask(ctx, address)
		}()
	}
	return await(ctx, results, needed, errors.New("images need a majority of the masters (see `troupe masters`)"))
}

// await returns nil after the needed number of successes, and otherwise failure with all errors. It expects as many results
// as the channel has room for.
func await(ctx context.Context, results <-chan error, needed int, failure error) error {
	for pending := cap(results); needed > 0; pending-- {
		if pending == 0 {
			return failure
		}
		select {
		case err := <-results:
			if err == nil {
				needed--
			} else {
				failure = fmt.Errorf("%w; %w", failure, err)
			}
		case <-ctx.Done():
			return fmt.Errorf("%w; %w", failure, ctx.Err())
		}
	}
	return nil
}

// readMajority gives this master all records that have been acknowledged.
func (s *Store) readMajority(ctx context.Context) error {
	return s.withMajority(ctx, readTimeout, s.read)
}

// readAll merges the records of all reachable masters, and learns the Leadership. It reports whether all have responded.
func (s *Store) readAll(ctx context.Context) (complete bool) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	s.lead(ctx)
	others, needed := s.others(ctx)
	var reading sync.WaitGroup
	var failed atomic.Bool
	for _, address := range others {
		reading.Go(func() {
			if err := s.read(ctx, address); err != nil && !errors.Is(err, errNoStore) {
				failed.Store(true)
			}
		})
	}
	reading.Wait()
	return !failed.Load() && len(others) >= needed
}

// read merges the changes of another master. Their files are fetched later.
func (s *Store) read(ctx context.Context, address string) error {
	since := s.peer(address).position
	since.Leadership = s.knownLeadership().fingerprint
	var theirs changes
	_, err := s.master(address).Call(ctx, http.MethodPost, changesPath, since, &theirs)
	s.updatePeer(address, func(p *peer) { p.problems, p.silent = theirs.Problems, err != nil })
	if err == nil {
		err = validate(theirs.Records)
	}
	if err != nil {
		return failureAt(address, err)
	}
	s.learn(theirs.Leadership)
	if err := s.merge(theirs.Records); err != nil {
		return err
	}
	s.updatePeer(address, func(p *peer) { p.position = theirs.Position })
	return nil
}

func (s *Store) changesSince(ctx context.Context, since position) changes {
	if since.Session != s.session {
		since.Sequence = 0
	}
	own := changes{Position: position{Session: s.session}, Problems: s.problems()}
	own.Records, own.Position.Sequence = s.catalog.since(since.Sequence)
	if leadership := s.lead(ctx); leadership != nil && leadership.fingerprint() != since.Leadership {
		own.Leadership = leadership
	}
	return own
}

func validate(records []*record) error {
	if slices.ContainsFunc(records, func(r *record) bool { return !r.isValid() }) {
		return errors.New("invalid record of an image")
	}
	return nil
}

func (s *Store) merge(records []*record) error {
	return s.unlessClosed(func() error {
		changed, err := s.catalog.merge(records)
		if changed {
			s.requestRepair()
		}
		return err
	})
}

// commit stores records with their files on a majority. This master has the files, and adds the records last, so a change that
// no other master accepts has no effect.
func (s *Store) commit(ctx context.Context, records ...*record) error {
	if len(records) == 0 {
		return nil
	}
	timeout := stallTimeout + time.Duration(totalSize(filesOf(records...))/slowestCopy)*time.Second
	err := s.withMajority(context.WithoutCancel(ctx), timeout, func(ctx context.Context, address string) error { return s.storeAt(ctx, address, records) })
	if err != nil {
		return err
	}
	return s.merge(records)
}

// storeAt returns nil when a master has records and their files on disk.
func (s *Store) storeAt(ctx context.Context, address string, records []*record) error {
	if address == s.config.Address {
		return s.ensureAll(ctx, filesOf(records...), "")
	}
	_, err := s.master(address).Call(ctx, http.MethodPost, commitPath, records, &struct{}{})
	return failureAt(address, err)
}

// handoverTimeout is how long the removal of a master waits for it, and then for the copies of its images.
const handoverTimeout = 3 * time.Second

// HandOver returns an error unless a majority of the remaining masters has all images, so that a master can be removed. One that
// doesn't respond has nothing to hand over.
func (s *Store) HandOver(ctx context.Context, leaving string) error {
	all, _ := s.config.Masters(ctx)
	remaining := slices.DeleteFunc(slices.Clone(all), func(address string) bool { return address == leaving })
	asking, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()
	if len(remaining) == len(all) || len(remaining) == 0 || leaving != s.config.Address && s.read(asking, leaving) != nil || s.catalog.isEmpty() {
		return nil
	}
	records, _ := s.catalog.since(0)
	records = slices.DeleteFunc(records, s.isIncomplete)
	copying, stop := context.WithTimeout(ctx, handoverTimeout)
	defer stop()
	results := make(chan error, len(remaining))
	for _, address := range remaining {
		go func() { results <- s.storeAt(copying, address, records) }()
	}
	return await(ctx, results, len(remaining)/2+1,
		fmt.Errorf("the other masters don't have all images of %s yet; repeat this when they have copied them (see `troupe trouble`)", leaving))
}

// accept is the part of the other masters in a commit.
func (s *Store) accept(ctx context.Context, records []*record, sender string) error {
	if err := validate(records); err != nil {
		return err
	}
	if s.catalog.isEmpty() { // Without images, it may have a Leadership that lacks the agents of the last minute.
		_ = s.read(ctx, sender) // Run repeats it.
	}
	files := filesOf(records...)
	defer s.catalog.hold(files)()
	if err := s.ensureAll(ctx, files, sender); err != nil {
		return err
	}
	return s.merge(records)
}

func (s *Store) ensureAll(ctx context.Context, files map[string]int64, preferred string) error {
	for digest, size := range inOrder(files) {
		if err := s.ensure(ctx, digest, size, beforePush, preferred); err != nil {
			return err
		}
	}
	return nil
}

var errLost = refuse(http.StatusNotFound, "BLOB_UNKNOWN", "no reachable master has this file; start the missing masters, or push the image again")

// ensure fetches a file unless this master has an intact copy. It asks the preferred master first, if there is one.
func (s *Store) ensure(ctx context.Context, digest string, size int64, maxAge time.Duration, preferred string) error {
	if s.files.verify(digest, maxAge) == nil {
		return nil
	}
	fetch := func() error { return s.fetch(digest, size, preferred) }
	select {
	case result := <-s.shared.DoChan(digest, func() (any, error) { return nil, s.unlessClosed(fetch) }):
		return result.Err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Store) fetch(digest string, size int64, preferred string) error {
	defer s.catalog.hold(map[string]int64{digest: size})()
	others, _ := s.others(s.ctx)
	// A lost host would cost a timeout for each file.
	others = slices.DeleteFunc(others, func(address string) bool { return address == preferred || s.peer(address).silent })
	if preferred != "" {
		others = slices.Insert(others, 0, preferred)
	}
	failure := fmt.Errorf("%s: %w", digest, errLost)
	for _, address := range others {
		if found, err := s.fetchFrom(s.master(address), digest, size); err == nil {
			return nil
		} else if found {
			failure = err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.missing[digest] = failure
	return failure
}

// fetchFrom copies a file. found means that the master has it.
func (s *Store) fetchFrom(master rest.Client, digest string, size int64) (found bool, err error) {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	stalled := time.AfterFunc(stallTimeout, cancel)
	defer stalled.Stop()
	response, err := master.Open(ctx, http.MethodGet, filesPath+digest, nil)
	if err != nil {
		return false, err
	}
	defer response.Body.Close()
	if err := s.checkReserve(size); err != nil {
		return true, err
	}
	return true, s.save(digest, io.LimitReader(readerFunc(func(p []byte) (int, error) {
		stalled.Reset(stallTimeout)
		return response.Body.Read(p)
	}), size))
}
