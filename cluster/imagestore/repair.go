package imagestore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

const (
	// readInterval is the time between two requests for the changes of the other masters.
	readInterval = 4 * time.Second
	// idleInterval replaces it in a cluster without images. It is also the time between two searches for missing files.
	idleInterval = time.Minute
	// repairPause lets one search for missing files serve all records of a push.
	repairPause = time.Second
	// longRepair is the time after which a master reports that it is copying files.
	longRepair = 15 * time.Second
	// tidyInterval is the time between two calls of tidy.
	tidyInterval = time.Hour
	// scrubInterval is the time after which each file is compared with its digest.
	scrubInterval = 24 * time.Hour
)

// Run keeps this master's copy complete and intact until ctx ends.
func (s *Store) Run(ctx context.Context) {
	defer s.close()
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() {
		var completed time.Time
		for sleep.UntilNext(ctx, readInterval) {
			if (!s.catalog.isEmpty() || time.Since(completed) > idleInterval) && s.readAll(ctx) {
				completed = time.Now()
			}
		}
	})
	loops.Go(func() {
		for sleep.For(ctx, tidyInterval) {
			s.tidy(ctx)
		}
	})
	for sleep.For(ctx, repairPause) {
		pause := idleInterval
		if !s.repair(ctx) {
			pause = readInterval
		}
		select {
		case <-s.repairDue:
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

func (s *Store) requestRepair() {
	select {
	case s.repairDue <- struct{}{}:
	default:
	}
}

// repair fetches the missing files, one at a time, and reports whether this master has all.
func (s *Store) repair(ctx context.Context) (complete bool) {
	s.repairBegan.Store(new(time.Now()))
	defer s.repairBegan.Store(nil)
	failed := map[string]bool{}
	before := s.missingFiles()
	for digest, size := range inOrder(filesOf(s.catalog.all()...)) {
		if info, err := os.Stat(s.files.path(digest)); err == nil && info.Size() == size && before[digest] == nil {
			continue
		}
		if ctx.Err() != nil || s.ensure(ctx, digest, size, beforePush, "") != nil {
			failed[digest] = true
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.missing, func(digest string, _ error) bool { return before[digest] != nil && !failed[digest] })
	return len(s.missing) == 0
}

// tidy removes what has expired, and replaces what is damaged.
func (s *Store) tidy(ctx context.Context) {
	now := s.config.now()
	s.uploads.expire(now)
	records, _ := s.catalog.since(0)
	for _, r := range records {
		if err := s.catalog.tidy(r.key, now); err != nil {
			s.config.Log.Warn().Err(err).Msg("failed to update the record of an image")
			break
		}
	}
	// A crash can leave a file without a record.
	entries, _ := os.ReadDir(s.files.dir) // If it can't be read, its files are reported as missing.
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && now.Sub(info.ModTime()) > unusedLifetime {
			s.catalog.hold(map[string]int64{digestPrefix + entry.Name(): 0})()
		}
	}
	for digest, size := range inOrder(filesOf(s.catalog.all()...)) {
		began := time.Now()
		_ = s.ensure(ctx, digest, size, scrubInterval, "") // Troubles reports a failure.
		if !sleep.For(ctx, time.Since(began)) {            // The disk is idle for half of the time.
			return
		}
	}
}

func (s *Store) missingFiles() map[string]error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.missing)
}

// isIncomplete reports whether no reachable master has one of an image's files.
func (s *Store) isIncomplete(image *record) bool {
	for digest := range image.Files {
		s.mu.Lock()
		failure := s.missing[digest]
		s.mu.Unlock()
		if errors.Is(failure, errLost) && s.files.verify(digest, beforePush) != nil { // A push may have brought it back.
			return true
		}
	}
	return false
}

// problem is a warning about one master, which the leader shows.
type problem struct {
	Kind string `json:"kind"`
	Text string `json:"text"`
	Next string `json:"next"`
}

func (s *Store) problems() (found []problem) {
	if damaged := s.catalog.damage(); len(damaged) > 0 {
		path := slices.Min(slices.Collect(maps.Keys(damaged)))
		found = append(found, problem{"image_records_damaged", fmt.Sprintf(
			"the master at %s can't read %s, so an image or a tag may be missing: %v. Push it again; if nothing is missing, move that file away",
			s.config.Address, path, damaged[path]), "troupe image list"})
	}
	if s.catalog.isEmpty() {
		return found
	}
	missing := s.missingFiles()
	maps.DeleteFunc(missing, func(_ string, err error) bool { return errors.Is(err, errLost) })
	if err := s.checkReserve(0); err != nil {
		found = append(found, problem{"images_without_room", err.Error(), "troupe image list"})
	} else if len(missing) > 0 {
		found = append(found, problem{"images_not_copied", fmt.Sprintf("the master at %s lacks files of images: %v",
			s.config.Address, missing[slices.Min(slices.Collect(maps.Keys(missing)))]), "troupe masters"})
	} else if began := s.repairBegan.Load(); began != nil && time.Since(*began) > longRepair {
		found = append(found, problem{"images_not_copied", "the master at " + s.config.Address + " is still copying images; keep the other masters running", "troupe masters"})
	}
	return found
}

// maxAffected limits the names in a trouble.
const maxAffected = 10

// Troubles returns the problems of the images on all reachable masters.
func (s *Store) Troubles(ctx context.Context) (found []*trouble.Trouble) {
	problems := s.problems()
	if !s.catalog.isEmpty() {
		others, _ := s.others(ctx)
		for _, address := range others {
			problems = append(problems, s.peer(address).problems...)
		}
	}
	for _, p := range problems {
		found = append(found, &trouble.Trouble{Kind: p.Kind, Severity: trouble.Severity_WARNING, Text: p.Text, Next: p.Next})
	}
	if len(s.missingFiles()) == 0 {
		return found
	}
	var lost []string
	for _, image := range s.inventory(nil).listed() {
		if s.isIncomplete(image.record) {
			lost = append(lost, "image "+image.name())
		}
	}
	if len(lost) == 0 {
		return found
	}
	return append(found, &trouble.Trouble{
		Kind: "images_incomplete", Step: reason.Do(reason.ListImages), Affected: lost[:min(len(lost), maxAffected)], AffectedCount: uint32(len(lost)),
		Text: "agents can't pull some images, because no reachable master has all their files; start the missing masters, or push the images again",
	})
}
