package samples

import (
	"context"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/history"
)

const (
	// Interval is the time between two measurements. All daemons measure at its multiples.
	Interval = 10 * time.Second
	// lastWrite is how long a stopping daemon waits for its disk.
	lastWrite = time.Second
	// maxPending is the number of measurements that wait for a slow disk.
	maxPending = 6
)

// Recorder measures and stores regularly. A disk that hangs delays neither the measurements nor the end.
type Recorder struct {
	// WorkDir gets the samples; empty: they are discarded.
	WorkDir string
	// Measure returns what has happened in the seconds since its last call, or nil. The Recorder sets the time and the seconds.
	Measure func(seconds float32) *history.Sample
	// DiskSpace returns the bytes of the host's disk; optional.
	DiskSpace func() (used, total uint64, err error)
	Log       zerolog.Logger
}

// Run measures after each Interval, and once more when ctx ends.
func (r Recorder) Run(ctx context.Context) {
	pending, done := make(chan *history.Sample, maxPending), make(chan struct{})
	go func() {
		defer close(done)
		r.store(pending)
	}()
	for previous, running := time.Now(), true; running; {
		running = sleep.UntilNext(ctx, Interval)
		now := time.Now()
		elapsed := now.Sub(previous)
		previous = now
		sample := r.Measure(float32(elapsed.Seconds()))
		if sample == nil || r.WorkDir == "" {
			continue
		}
		sample.Time, sample.Seconds = now.Add(-min(elapsed, Interval)/2).Unix(), float32(elapsed.Seconds())
		select {
		case pending <- sample:
		default:
		}
	}
	close(pending)
	select {
	case <-done:
	case <-time.After(lastWrite):
	}
}

func (r Recorder) store(pending <-chan *history.Sample) {
	store, fails := NewStore(r.WorkDir), false
	defer store.Close()
	for sample := range pending {
		if r.DiskSpace != nil && sample.Host != nil {
			used, total, _ := r.DiskSpace() // A total of 0 is a gap.
			sample.Host.Disk, sample.Host.DiskTotal = float32(used)*sample.Seconds, float32(total)*sample.Seconds
		}
		err := store.Add(sample)
		if err != nil && !fails {
			r.Log.Warn().Err(err).Str("directory", r.WorkDir).Msg("failed to store samples; the history will have a gap")
		}
		fails = err != nil
	}
}
