// Package download adds stall timeouts to the downloads of files and images.
//
//	client := http.Client{Transport: download.Watched{RoundTripper: transport, Patience: time.Minute, Stalled: stalled}}
package download

import (
	"context"
	"io"
	"net/http"
	"time"
)

// Watched cancels requests if the server sends nothing for too long, either before or during the response. The total
// time of a download isn't limited.
type Watched struct {
	http.RoundTripper
	// Patience is the maximum time between two pieces of data.
	Patience time.Duration
	// Stalled returns the error for a canceled request.
	Stalled func(request *http.Request) error
}

// RoundTrip implements http.RoundTripper.
func (t Watched) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(request.Context())
	silence := time.AfterFunc(t.Patience, func() { cancel(t.Stalled(request)) })
	response, err := t.RoundTripper.RoundTrip(request.WithContext(ctx))
	silence.Stop() // The timer runs only while the client waits for the server.
	if err != nil {
		err = causeOr(ctx, err)
		cancel(nil)
		return nil, err
	}
	response.Body = &body{response.Body, ctx, cancel, silence, t.Patience}
	return response, nil
}

// causeOr returns the reason for a canceled request, otherwise err.
func causeOr(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

type body struct {
	io.ReadCloser
	ctx      context.Context
	cancel   context.CancelCauseFunc
	silence  *time.Timer
	patience time.Duration
}

func (b *body) Read(p []byte) (int, error) {
	b.silence.Reset(b.patience)
	n, err := b.ReadCloser.Read(p)
	b.silence.Stop() // The time that the reader needs to process the data doesn't count.
	if err != nil && err != io.EOF {
		err = causeOr(b.ctx, err)
	}
	return n, err
}

func (b *body) Close() error {
	b.silence.Stop()
	b.cancel(nil)
	return b.ReadCloser.Close()
}

// Reader returns an error after its context is done. It makes reading from files cancelable.
type Reader struct {
	Context context.Context
	io.Reader
}

func (r Reader) Read(p []byte) (int, error) {
	if err := r.Context.Err(); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}
