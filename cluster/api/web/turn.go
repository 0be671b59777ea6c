package web

import (
	"errors"
	"io"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/semaphore"
)

// processors limits the number of CPUs that send large responses to all but one, so that actors and small responses are
// not delayed. Otherwise, twenty readers of a cluster's state would fill all run queues for milliseconds.
var processors = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)-1))

// timeout is how long a write may occupy a CPU. A longer write is blocked by its client and doesn't need the CPU, so
// others may continue.
const timeout = 2 * time.Millisecond

// turnMinimum is the size from which responses must wait for a CPU.
const turnMinimum = 1 << 20

// inTurn returns a writer that shares the CPUs with other large responses. Small responses are written directly.
func inTurn(w io.Writer, size int64) io.Writer {
	if size < turnMinimum {
		return w
	}
	return &turnWriter{Writer: w, processors: processors}
}

// turnWriter waits for a CPU before each write. Writers get CPUs in the order of their requests.
type turnWriter struct {
	io.Writer
	processors chan struct{}
	busy       atomic.Bool // occupies a CPU
	expiry     *time.Timer
}

func (w *turnWriter) Write(piece []byte) (int, error) {
	w.begin()
	defer w.end()
	written, err := w.Writer.Write(piece)
	// Other goroutines run first. Otherwise the next writer, which this release wakes up, would run immediately on the
	// same CPU. While the garbage collector uses the other CPUs, actors would then wait for tens of milliseconds.
	runtime.Gosched()
	return written, err
}

func (w *turnWriter) begin() {
	w.processors <- struct{}{}
	w.busy.Store(true)
	if w.expiry == nil {
		w.expiry = time.AfterFunc(timeout, w.release)
	} else {
		w.expiry.Reset(timeout)
	}
}

func (w *turnWriter) end() {
	w.expiry.Stop()
	w.release()
}

// release can be called twice, after the write and by the timeout.
func (w *turnWriter) release() {
	if w.busy.CompareAndSwap(true, false) {
		<-w.processors
	}
}

// memory is the maximum total size of bodies that are being received or decoded. It is reserved as a body arrives,
// regardless of its announced length. In addition, every body has freeShare.
const memory = 256 << 20

// freeShare is the size up to which bodies are always accepted, which is enough for most calls.
const freeShare = 64 << 10

var bodies = semaphore.NewWeighted(memory)

// errBusy means that the memory for bodies is used up.
var errBusy = errors.New("too many large requests at the same time")

// share is the part of the memory that a body uses.
type share struct{ read, taken int64 }

// readAll is like io.ReadAll, but reserves memory.
func (s *share) readAll(source io.Reader) ([]byte, error) {
	return io.ReadAll(&sharingReader{source, s})
}

// release releases the memory.
func (s *share) release() { bodies.Release(s.taken) }

type sharingReader struct {
	source io.Reader
	share  *share
}

func (r *sharingReader) Read(p []byte) (int, error) {
	n, err := r.source.Read(p)
	s := r.share
	s.read += int64(n)
	if more := s.read - freeShare - s.taken; more > 0 {
		if !bodies.TryAcquire(more) {
			return 0, errBusy
		}
		s.taken += more
	}
	return n, err
}

// Counter adds n to the counter with this name.
type Counter func(name string, n int64)

// Watch counts and logs errors of requests. It counts "http/requests", and "http/refused/<status>" for every status
// from 400, and logs each error with its reason.
type Watch struct {
	count Counter
	log   zerolog.Logger
}

// refusalsLogged is the maximum number of logged errors per second. All errors are counted.
const refusalsLogged = 10

// NewWatch returns a Watch with this counter and log.
func NewWatch(count Counter, log zerolog.Logger) *Watch {
	return &Watch{count: count, log: log.Sample(&zerolog.BurstSampler{Burst: refusalsLogged, Period: time.Second})}
}

// Serve handles a request with the handler.
func (w *Watch) Serve(response http.ResponseWriter, r *http.Request, handler http.Handler) {
	// The deadline of the connection's previous request may have passed.
	http.NewResponseController(response).SetWriteDeadline(time.Now().Add(WriteTimeout))
	watched := &watchedResponse{ResponseWriter: response}
	// Deferred, because handlers abort streams with a panic.
	defer func() {
		w.count("http/requests", 1)
		if watched.status >= http.StatusBadRequest {
			w.count("http/refused/"+strconv.Itoa(watched.status), 1)
			w.log.Warn().Str("client", r.RemoteAddr).Str("method", r.Method).Str("path", r.URL.Path).
				Int("status", watched.status).Str("reason", strings.TrimSpace(string(watched.reason))).Msg("refused a request")
		}
	}()
	handler.ServeHTTP(watched, r)
}

// watchedResponse records the status and beginning of a response.
type watchedResponse struct {
	http.ResponseWriter
	status int
	reason []byte // beginning of the body of an error
}

func (w *watchedResponse) WriteHeader(status int) {
	if w.status = status; status >= http.StatusBadRequest { // The handler may have waited for longer than the deadline.
		http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(WriteTimeout))
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *watchedResponse) Write(p []byte) (int, error) {
	const longest = 300
	if w.status >= http.StatusBadRequest && len(w.reason) < longest {
		w.reason = append(w.reason, p[:min(len(p), longest-len(w.reason))]...)
	}
	return w.ResponseWriter.Write(p)
}

// Unwrap supports http.ResponseController.
func (w *watchedResponse) Unwrap() http.ResponseWriter { return w.ResponseWriter }
