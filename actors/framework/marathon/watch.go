package marathon

import (
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
)

// Operations, open revisions and deployments are watchers, named by the keys of their stored entries. Each review of a watcher records
// the subjects that it reads, and its next deadline. The next review happens when one of the subjects changes, or at that deadline.
// A subject is the ID of an app or a deployment, or masterSubject.

const (
	masterSubject = "master"
	// batchTime is how long changes of instances are collected for one review, which reads all instances of its apps.
	batchTime = 250 * time.Millisecond
)

type watches struct {
	deadlines framework.Deadlines
	// Invariant: watchers is the inverse of subjects.
	watchers, subjects map[string][]string
	// woken contains the delays of the reviews that this turn has caused. pending contains all woken watchers until their reviews.
	woken   ordered.Map[string, time.Duration]
	pending map[string]bool
	// current is the watcher under review; empty at other times. waits contains the times until its deadlines.
	current string
	waits   []time.Duration
}

func newWatches() watches {
	return watches{deadlines: framework.Deadlines{Name: "watches"}, watchers: map[string][]string{}, subjects: map[string][]string{}, pending: map[string]bool{}}
}

// read records a subject of the current watcher, if there is one.
func (w *watches) read(subject string) {
	if w.current != "" && !slices.Contains(w.watchers[subject], w.current) {
		w.watchers[subject], w.subjects[w.current] = append(w.watchers[subject], w.current), append(w.subjects[w.current], subject)
	}
}

// await records a deadline of the current watcher, unless it has passed.
func (w *watches) await(wait time.Duration) {
	if w.current != "" && wait > 0 {
		w.waits = append(w.waits, wait)
	}
}

// changed wakes the watchers of a subject. The delay is 0 or batchTime.
func (w *watches) changed(subject string, delay time.Duration) {
	for _, watcher := range w.watchers[subject] {
		w.wake(watcher, delay)
	}
}

// wake requests a review. It never postpones one that is pending.
func (w *watches) wake(watcher string, delay time.Duration) {
	if delay == 0 || !w.pending[watcher] {
		w.pending[watcher] = true
		w.woken.Set(watcher, delay)
	}
}

// schedule ends a turn.
func (w *watches) schedule(s *framework.Session) {
	for watcher, delay := range w.woken.All() {
		w.woken.Delete(watcher)
		w.deadlines.Set(s, watcher, delay)
	}
}

// review handles the timer of a watcher. One that has ended reads nothing, and so leaves no state behind.
func (m *Marathon) review(s *framework.Session, watcher string) {
	w := &m.watches
	for _, subject := range w.subjects[watcher] {
		if w.watchers[subject] = slices.DeleteFunc(w.watchers[subject], func(other string) bool { return other == watcher }); len(w.watchers[subject]) == 0 {
			delete(w.watchers, subject)
		}
	}
	delete(w.subjects, watcher)
	delete(w.pending, watcher)
	w.current = watcher
	if id, ok := strings.CutPrefix(watcher, keyOperation); ok {
		m.reviewOperation(s, id)
	} else if id, ok := strings.CutPrefix(watcher, keyDeployment); ok {
		m.reviewProgress(s, id)
	} else {
		m.followRevision(s, strings.TrimPrefix(watcher, keyProject))
	}
	if len(w.waits) > 0 {
		w.deadlines.Set(s, watcher, slices.Min(w.waits))
	}
	w.current, w.waits = "", nil
}

// readApp returns an app for a watcher; nil if it doesn't exist. The state of an app includes that of its deployment.
func (m *Marathon) readApp(id string) *app {
	if m.watches.read(id); m.locks[id] != nil {
		m.watches.read(m.locks[id].id())
	}
	return m.apps.Get(id)
}

func (m *Marathon) appChanged(id string) {
	if m.watches.changed(id, batchTime); m.locks[id] != nil {
		m.watches.changed(m.locks[id].id(), batchTime)
	}
}

// hasPassed reports whether a wait is over. Otherwise, its end is a deadline of the current watcher.
func (m *Marathon) hasPassed(s *framework.Session, since time.Time, wait time.Duration) bool {
	left := wait - s.Now().Sub(since)
	m.watches.await(min(left, wait)) // The clock may have been set back.
	return left <= 0
}
