package trace

import (
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/actors"
)

// Special values for the file of a tape. Files are numbered from 0.
const (
	nowhere = ^uint64(0)     // no file contains the actor
	over    = ^uint64(0) - 1 // as the current file: the recording has ended
)

const (
	// batchInterval is the interval at which turns are encoded. A shorter one would wake the goroutine more often, and
	// a longer one would keep messages in memory for longer.
	batchInterval = 20 * time.Millisecond
	// batchSize is the estimated size in bytes at which turns are encoded earlier. With larger batches, messages would
	// no longer be in the CPU caches.
	batchSize = 256 << 10
	// flushInterval is the time after which an incomplete block is written. A crash loses at most this much of a
	// recording.
	flushInterval = time.Second
	// imageShare limits the cost of images: after turns were dropped, an actor gets a new image only when at least this
	// multiple of the CPU time for its last image has passed. This refers to CPU time, since a short pause of the
	// machine would otherwise exclude the actor for minutes.
	imageShare = 100
)

// Recorder records the actors of a live node to a directory or a stream.
type Recorder struct {
	options Options
	mask    *mask
	// present is the number of the current file; over if the recording has ended.
	present atomic.Uint64
	dropped atomic.Int64 // turns
	weight  atomic.Int64 // estimated bytes per entry, based on recent data

	mu      sync.Mutex
	queue   []item
	entries int64 // number of entries in the queue
	lives   uint64
	turns   uint64
	counted uint64 // number of turns, already added to the node's counters
	closed  bool

	wake    chan struct{} // signals that the queue is no longer empty
	full    chan struct{} // signals that it is time to encode
	closing chan struct{}
	done    chan struct{}

	// Used only by the goroutine.
	folder  *folder
	flushed time.Time // time since which incomplete blocks may be waiting
	failed  error     // error that ended the recording
}

var _ actors.Recorder = (*Recorder)(nil)

// item is an element of the queue.
type item struct {
	event   event
	tape    *tape
	place   uint64
	number  uint64 // of a turn
	entries []entry
	image   []byte
}

type event uint8

const (
	turnTaken event = iota
	lifeBegun
	lifeEnded
	gapBegun
)

// NewRecorder opens the directory and starts the first file.
func NewRecorder(options Options) (*Recorder, error) {
	options.complete()
	if options.MaxSize < MinMaxSize {
		return nil, fmt.Errorf("the size limit of a recording can't be %d bytes: the minimum is %d", options.MaxSize, MinMaxSize)
	}
	if err := os.MkdirAll(options.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("open the recording's directory: %w", err)
	}
	r := newRecorder(options)
	if err := r.folder.begin(0); err != nil {
		return nil, err
	}
	go r.run()
	return r, nil
}

func newRecorder(options Options) *Recorder {
	r := &Recorder{
		options: options, mask: newMask(nil),
		wake: make(chan struct{}, 1), full: make(chan struct{}, 1), closing: make(chan struct{}), done: make(chan struct{}),
	}
	r.weight.Store(256)
	r.folder = &folder{options: &r.options, mask: r.mask}
	return r
}

// Record returns the tape for one life of an actor.
func (r *Recorder) Record(life actors.Life) actors.Tape {
	t := &tape{sink: r, life: life, file: nowhere}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lives++
	t.number = r.lives
	if !r.overloaded(1) {
		r.admit(t, nil)
	}
	return t
}

// admit adds the actor to the current file. The caller must hold the lock.
func (r *Recorder) admit(t *tape, image []byte) {
	present := r.present.Load()
	if present == over {
		return
	}
	t.file = present
	// An image that filled the queue would be useless, because the turn after it would be dropped.
	size := min(int64(len(image)), r.options.QueueSize/8)
	r.put(item{event: lifeBegun, tape: t, place: present, image: image}, 1+size/r.weight.Load())
}

// put appends to the queue. The caller must hold the lock.
func (r *Recorder) put(i item, entries int64) {
	if len(r.queue) == 0 {
		signal(r.wake)
	}
	r.queue = append(r.queue, i)
	r.entries += entries
	if r.entries*r.weight.Load() > min(batchSize, r.options.QueueSize/4) {
		signal(r.full)
	}
}

// overloaded reports whether the queue exceeds 1/n of its limit. The caller must hold the lock.
func (r *Recorder) overloaded(n int64) bool {
	return r.entries*r.weight.Load() > r.options.QueueSize/n
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (r *Recorder) ready(t *tape) bool {
	if t.file == r.present.Load() {
		return true
	}
	if r.present.Load() == over {
		return false
	}
	if r.enter(t) {
		return true
	}
	r.dropped.Add(1)
	if t.file != nowhere { // The actor was in an earlier file.
		r.mu.Lock()
		defer r.mu.Unlock()
		r.interrupt(t)
	}
	return false
}

// interrupt records that turns of the actor are missing, so its state in this or an earlier file is outdated. The caller
// must hold the lock.
func (r *Recorder) interrupt(t *tape) {
	r.put(item{event: gapBegun, tape: t, place: r.present.Load()}, 0)
	t.file = nowhere
}

// enter adds an actor to the current file, because the file is new or because turns were dropped.
func (r *Recorder) enter(t *tape) bool {
	if time.Now().Before(t.notBefore) { // not the time of the turn, since the clock may have been set back
		return false
	}
	r.mu.Lock()
	busy := r.overloaded(2)
	r.mu.Unlock()
	if busy {
		return false
	}
	var image []byte
	if t.begun {
		if r.options.Image == nil {
			return false
		}
		var err error
		var took time.Duration
		image, took, err = r.image(t.life.Actor)
		t.notBefore = time.Now().Add(imageShare * took)
		if err != nil {
			r.options.Log.Debug().Err(err).Stringer("actor", t.life.Self).Msg("can't create an image of the actor; its recording is paused")
			return false
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.admit(t, image)
	return t.file != nowhere
}

// image creates an image of an actor between two turns, and returns the CPU time that this took. Errors affect only the
// recording, not the actor.
func (r *Recorder) image(actor actors.Actor) (image []byte, took time.Duration, err error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	begin := processorTime()
	defer func() {
		took = processorTime() - begin
		if cause := recover(); cause != nil {
			err = fmt.Errorf("create an image: panic: %v", cause)
		}
	}()
	image, err = r.options.Image(actor, r.mask.apply)
	if image == nil {
		image = []byte{} // to distinguish it from a missing image
	}
	return image, 0, err
}

func (r *Recorder) turn(t *tape, entries []entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || r.present.Load() == over {
		t.file = nowhere
		return
	}
	if r.overloaded(1) {
		r.dropped.Add(1)
		r.interrupt(t)
		return
	}
	r.turns++
	r.put(item{event: turnTaken, tape: t, place: t.file, number: r.turns, entries: entries}, int64(len(entries)))
}

func (r *Recorder) ended(t *tape) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t.file != nowhere && !r.closed {
		r.put(item{event: lifeEnded, tape: t, place: t.file}, 0)
	}
	t.file = nowhere
}

// Close writes the remaining data and ends the recording. Later turns are not recorded.
func (r *Recorder) Close() error {
	r.mu.Lock()
	first := !r.closed
	r.closed = true
	r.mu.Unlock()
	if first {
		close(r.closing)
	}
	<-r.done
	return r.failed
}
