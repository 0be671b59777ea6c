// Package volumetransfer carries out the passes of moves on an agent: it fetches the files of a volume from another agent, or serves them.
//
// The target creates a token, and reports its digest. The master passes the digest to the source, which serves only the present pass, and
// only to the holder of the token.
package volumetransfer

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/wire"
)

const (
	tokenHeader = "Troupe-Transfer-Token"
	// The source can receive a pass later than the target. It therefore waits up to passDelay before it refuses a request. The target
	// repeats a refused request after retryPause.
	passDelay      = 3 * time.Second
	retryPause     = 5 * time.Millisecond
	reportInterval = time.Second
)

// Worker runs the transfers of an agent. All exported fields are required.
type Worker struct {
	Volumes *volume.Mounts
	HTTP    *http.Client
	// Scheme is http or https.
	Scheme string

	mu       sync.Mutex
	byVolume map[string]*transfer // by persistence ID
}

// transfer is one side of a move.
type transfer struct {
	// pass is the present pass, and nil after the last one. Worker.mu protects pass, ctx and cancel.
	pass   *wire.VolumeTransfer
	ctx    context.Context
	cancel context.CancelFunc

	token string
	// turn is held during a pass.
	turn     sync.Mutex
	sender   volume.Sender
	receiver volume.Receiver
}

// Change replaces the pass of a volume, and returns immediately. If the volume is the target, report receives the progress.
func (w *Worker) Change(msg *wire.TransferVolume, report func(*wire.TransferStatus)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := w.byVolume[msg.Volume]
	if t == nil {
		t = &transfer{token: rand.Text(), sender: volume.Sender{Volumes: w.Volumes}, receiver: volume.Receiver{Volumes: w.Volumes}, cancel: func() {}}
		if w.byVolume == nil {
			w.byVolume = map[string]*transfer{}
		}
		w.byVolume[msg.Volume] = t
	}
	t.cancel()
	t.pass = msg.Transfer
	if t.ctx, t.cancel = context.WithCancel(context.Background()); t.pass == nil {
		go w.end(t.ctx, msg.Volume, t)
	} else if msg.Volume == t.pass.Target {
		go w.run(t.ctx, t, t.pass, report)
	}
}

// end frees the disk space and the memory of a transfer, unless it gets another pass first.
func (w *Worker) end(ctx context.Context, id string, t *transfer) {
	t.turn.Lock()
	defer t.turn.Unlock()
	if ctx.Err() == nil {
		t.receiver.Discard()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if ctx.Err() == nil {
		delete(w.byVolume, id)
	}
}

// Stop interrupts all passes.
func (w *Worker) Stop() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.byVolume {
		t.cancel()
	}
	return nil
}

// run fetches a pass, and reports until it has ended.
func (w *Worker) run(ctx context.Context, t *transfer, pass *wire.VolumeTransfer, report func(*wire.TransferStatus)) {
	began, digest, result := time.Now(), sha256.Sum256([]byte(t.token)), make(chan error, 1)
	go func() {
		t.turn.Lock()
		defer t.turn.Unlock()
		result <- w.fetch(ctx, t, pass)
	}()
	status := func() *wire.TransferStatus {
		return &wire.TransferStatus{
			Volume: pass.Target, Id: pass.Id, TokenDigest: digest[:], Seconds: int64(time.Since(began).Seconds()),
			Bytes: t.receiver.Bytes.Load(), TotalBytes: t.receiver.TotalBytes.Load(),
		}
	}
	for ticks := time.Tick(reportInterval); ctx.Err() == nil; {
		report(status())
		select {
		case <-ticks:
		case err := <-result:
			final := status()
			if final.Done = err == nil; err != nil {
				final.Error = strings.ToValidUTF8(err.Error(), "?")
			}
			if ctx.Err() == nil {
				report(final)
			}
			return
		}
	}
}

func (w *Worker) fetch(ctx context.Context, t *transfer, pass *wire.VolumeTransfer) error {
	t.receiver.Bytes.Store(0)
	// TransferSilence limits only the waits for the source. The sync at the end can take much longer.
	connection, disconnect := context.WithCancelCause(ctx)
	defer disconnect(nil)
	silence := time.AfterFunc(volume.TransferSilence, func() { disconnect(fmt.Errorf("it has sent nothing for %v", volume.TransferSilence)) })
	defer silence.Stop()
	body, err := w.open(connection, t, pass)
	if err != nil {
		return fmt.Errorf("fetch the files from the agent at %s: %w", pass.SourceAddress, err)
	}
	defer body.Close()
	silence.Stop()
	return t.receiver.Receive(ctx, pass, watchedReader{body, silence, pass.SourceAddress})
}

// open repeats the request until the source has received the pass from the master.
func (w *Worker) open(ctx context.Context, t *transfer, pass *wire.VolumeTransfer) (io.ReadCloser, error) {
	query := url.Values{"id": {pass.Source}, "pass": {pass.Id}, "after": {t.receiver.Completed}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, w.Scheme+"://"+pass.SourceAddress+"/volume-transfer?"+query.Encode(), nil)
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{tokenHeader: {t.token}, "Accept-Encoding": {"identity"}}
	for {
		response, err := w.HTTP.Do(request)
		if err != nil {
			return nil, cmp.Or(context.Cause(ctx), errors.Unwrap(err), err)
		}
		if response.StatusCode == http.StatusOK {
			return response.Body, nil
		}
		text, _ := io.ReadAll(io.LimitReader(response.Body, 1024)) // An incomplete message is still useful.
		response.Body.Close()
		if response.StatusCode != http.StatusForbidden || !sleep.For(ctx, retryPause) {
			return nil, errors.New(cmp.Or(strings.TrimSpace(string(text)), response.Status))
		}
	}
}

// watchedReader runs the timer silence during each read, so that the time between reads doesn't count.
type watchedReader struct {
	io.Reader
	silence *time.Timer
	address string
}

func (r watchedReader) Read(p []byte) (int, error) {
	r.silence.Reset(volume.TransferSilence)
	defer r.silence.Stop()
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = fmt.Errorf("read from the agent at %s: %w", r.address, err)
	}
	return n, err
}

// ServeHTTP sends a pass to its target.
func (w *Worker) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	if !web.Allow(out, r, http.MethodGet) {
		return
	}
	t, pass, ctx := w.find(r)
	for began := time.Now(); t == nil && web.Query(r).Get("pass") != "" && time.Since(began) < passDelay && sleep.For(r.Context(), retryPause); {
		t, pass, ctx = w.find(r)
	}
	if t == nil {
		web.Refuse(http.StatusForbidden, "expected the request of an agent to which the volume is being moved").Send(out)
		return
	}
	web.Long(out, r)
	defer transport.AllowPauses(r.Context())() // The target's disk can delay its reads.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.Context(), cancel)()
	// A target that stops reading must not keep the volume locked after the move has failed.
	interrupted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(interrupted)
		http.NewResponseController(out).SetWriteDeadline(time.Now())
	})
	out.Header().Set("Content-Type", "application/octet-stream")
	t.turn.Lock()
	defer t.turn.Unlock()
	t.sender.Send(ctx, pass, web.Query(r).Get("after"), flusher{out}) // The target reports the error.
	if !stop() {
		<-interrupted
	}
}

// find returns the pass that a request names and may read, with its context; nil if there is none.
func (w *Worker) find(r *http.Request) (*transfer, *wire.VolumeTransfer, context.Context) {
	query, digest := web.Query(r), sha256.Sum256([]byte(r.Header.Get(tokenHeader)))
	w.mu.Lock()
	defer w.mu.Unlock()
	t := w.byVolume[query.Get("id")]
	if t == nil || subtle.ConstantTimeCompare(digest[:], t.pass.GetTokenDigest()) != 1 || t.pass.Id != query.Get("pass") {
		return nil, nil, nil
	}
	return t, t.pass, t.ctx
}

// flusher sends small writes immediately.
type flusher struct{ http.ResponseWriter }

func (f flusher) Write(p []byte) (int, error) {
	n, err := f.ResponseWriter.Write(p)
	return n, cmp.Or(err, http.NewResponseController(f.ResponseWriter).Flush())
}
