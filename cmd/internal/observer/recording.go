package observer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/units"
)

// Event is a line in the response with a recording. An empty one confirms that the recording runs.
type Event struct {
	// Data is the next part of the file: first its header, and then one block. The file is valid after each part.
	Data []byte `json:"data,omitempty"`
	// End is set in the last event.
	End *Summary `json:"end,omitempty"`
}

// Summary describes a recording that has ended.
type Summary struct {
	// Full means that the next block would have exceeded the size limit.
	Full bool `json:"full,omitempty"`
	// Error is the reason why the recording ended before its limits.
	Error string `json:"error,omitempty"`
	// Dropped counts the turns that are missing, because the recorder was overloaded or because of ImageError.
	Dropped    int64  `json:"dropped,omitempty"`
	ImageError string `json:"image_error,omitempty"`
	// PauseSeconds is the longest time that an actor spent on its image.
	PauseSeconds float64 `json:"pause_seconds"`
}

const (
	maxDuration                  = time.Hour
	minSize, maxSize units.Bytes = 64 << 10, 1 << 30
	// heartbeatInterval is shorter than the time after which clients and proxies give up a silent response.
	heartbeatInterval = 10 * time.Second
)

var (
	errFull        = errors.New("the recording has reached its size limit")
	errInterrupted = errors.New("the process has stopped or resigned, or the client has disconnected or lost its permission")
)

func parseLimits(query url.Values) (time.Duration, units.Bytes, error) {
	duration, err := units.ParseDuration(query.Get("duration"))
	if err != nil || duration <= 0 || duration > maxDuration {
		return 0, 0, fmt.Errorf("invalid duration %.40q: expected more than 0 and at most %s", query.Get("duration"), units.FormatDuration(maxDuration))
	}
	size, err := units.ParseBytes(query.Get("size"))
	if err != nil || size < minSize || size > maxSize {
		return 0, 0, fmt.Errorf("invalid size %.40q: expected %s to %s", query.Get("size"), minSize, maxSize)
	}
	return duration, size, nil
}

func (o *Observer) serveRecording(w http.ResponseWriter, r *http.Request) {
	duration, size, err := parseLimits(r.URL.Query())
	if err != nil {
		web.BadRequest("%v", err).Send(w)
		return
	}
	if !o.recording.CompareAndSwap(false, true) {
		web.Refuse(http.StatusConflict, "another recording of this process is running; wait for its end, or stop its command").Send(w)
		return
	}
	web.Long(w, r)
	w.Header().Set("Content-Type", "application/x-ndjson")
	log := o.options.Log.With().Str("client", r.RemoteAddr).Logger()
	log.Info().Stringer("duration", duration).Msg("recording started")
	out, progress := &response{w: w, remaining: int64(size)}, &progress{failed: make(chan struct{})}
	summary := progress.finish(o.record(r.Context(), duration, out, progress))
	o.recording.Store(false) // before the client can ask for the next recording
	log.Info().Any("summary", summary).Msg("recording ended")
	_ = out.send(Event{End: &summary}) // The client may have disconnected.
}

// record returns nil after the duration, or the reason for an earlier end.
func (o *Observer) record(ctx context.Context, duration time.Duration, out *response, progress *progress) (err error) {
	options := o.options
	options.Image, options.Count = progress.image, progress.count
	options.Log = zerolog.Nop() // The recorder would log the size limit as an error.
	recorder, err := trace.NewStream(out, options)
	if err != nil {
		return err
	}
	o.node.SetTap(recorder.Tap)
	// The limit also holds while a slow client blocks this goroutine.
	limited, cancel := context.WithTimeout(ctx, duration)
	untapped := make(chan struct{})
	context.AfterFunc(limited, func() {
		o.node.SetTap(nil)
		close(untapped)
	})
	defer func() {
		cancel()
		<-untapped
		if failed := recorder.Close(); failed != nil {
			err = failed
		}
	}()
	for {
		if err := out.send(Event{}); err != nil {
			return err
		}
		select {
		case <-time.After(heartbeatInterval):
		case <-progress.failed:
			return nil // Close has the reason.
		case <-limited.Done():
			if ctx.Err() != nil && !errors.Is(context.Cause(ctx), errExits) {
				return errInterrupted
			}
			return nil
		}
	}
}

// response sends the events of the recorder and of the handler.
type response struct {
	mu        sync.Mutex
	w         http.ResponseWriter
	remaining int64 // bytes; used only by the recorder
}

// Write sends a part of the file, unless it exceeds the size limit.
func (r *response) Write(part []byte) (int, error) {
	if r.remaining -= int64(len(part)); r.remaining < 0 {
		return 0, errFull
	}
	return len(part), r.send(Event{Data: part})
}

// send fails if the client stops reading.
func (r *response) send(event Event) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return web.CopyLive(r.w, bytes.NewReader(append(web.PlainJSON(event), '\n')))
}

// progress collects the summary. Actors take its lock, so it must not share that of the response.
type progress struct {
	failed chan struct{} // closed when the recorder has ended with an error

	mu      sync.Mutex
	summary Summary
}

func (p *progress) image(actor actors.Actor, mask func(actors.Message) actors.Message) ([]byte, error) {
	began := time.Now()
	data, err := image.EncodeMasked(actor, mask)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.summary.PauseSeconds = max(p.summary.PauseSeconds, time.Since(began).Seconds())
	if err != nil {
		p.summary.ImageError = err.Error()
	}
	return data, err
}

func (p *progress) count(name string, n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch name {
	case "recorder/turns_dropped":
		p.summary.Dropped += n
	case "recorder/errors": // A recorder has at most one.
		close(p.failed)
	}
}

func (p *progress) finish(err error) Summary {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.summary.Full = errors.Is(err, errFull); err != nil && !p.summary.Full {
		p.summary.Error = err.Error()
	}
	return p.summary
}
