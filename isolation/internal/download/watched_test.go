package download

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// slow is a server that responds immediately, but needs some time for each byte of the body.
type slow time.Duration

func (s slow) RoundTrip(request *http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: trickle{s, request.Context()}}, nil
}

type trickle struct {
	slow
	ctx context.Context
}

func (t trickle) Read(p []byte) (int, error) {
	select {
	case <-time.After(time.Duration(t.slow)):
		return copy(p, "x"), nil
	case <-t.ctx.Done():
		return 0, t.ctx.Err()
	}
}

func (trickle) Close() error { return nil }

// The timeout applies only to the server, not to the time that the client needs between reads.
func TestStalledServer(t *testing.T) {
	stalled := errors.New("no data")
	for each, want := range map[time.Duration]error{time.Second: nil, time.Hour: stalled} {
		synctest.Test(t, func(t *testing.T) {
			client := http.Client{Transport: Watched{
				RoundTripper: slow(each), Patience: time.Minute, Stalled: func(*http.Request) error { return stalled },
			}}
			response, err := client.Get("http://registry.invalid")
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			for range 3 {
				<-time.After(time.Hour)
				if _, err = response.Body.Read(make([]byte, 1)); err != nil {
					break
				}
			}
			if !errors.Is(err, want) {
				t.Errorf("%v per byte: %v, want %v", each, err, want)
			}
		})
	}
}
