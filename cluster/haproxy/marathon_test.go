package haproxy

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/sleep"
)

// roundTripper simulates Marathon without a network.
type roundTripper func(*http.Request) (*http.Response, error)

func (r roundTripper) RoundTrip(request *http.Request) (*http.Response, error) { return r(request) }

// If Marathon accepts connections but sends nothing, the next instance is used. A working instance sends an empty line
// every ten seconds.
func TestUnresponsiveMarathon(t *testing.T) {
	for name, test := range map[string]struct {
		answers bool
		every   time.Duration
		want    time.Duration
	}{
		"no answer":        {want: answerTimeout},
		"no events":        {answers: true, want: silenceTimeout},
		"nothing happens":  {answers: true, every: 10 * time.Second, want: time.Hour},
		"too slow to live": {answers: true, every: time.Minute, want: silenceTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				marathon := Marathon{Address: "http://marathon", Client: &http.Client{Transport: roundTripper(func(request *http.Request) (*http.Response, error) {
					if !test.answers {
						<-request.Context().Done()
						return nil, request.Context().Err()
					}
					if request.URL.Path == "/v2/apps" {
						return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"apps": []}`))}, nil
					}
					events, write := io.Pipe()
					context.AfterFunc(request.Context(), func() { write.CloseWithError(request.Context().Err()) })
					go func() {
						for test.every > 0 && sleep.For(request.Context(), test.every) {
							io.WriteString(write, "\r\n")
						}
					}()
					return &http.Response{StatusCode: http.StatusOK, Body: events}, nil
				})}}
				begun := time.Now()
				err := marathon.Follow(ctx, func([]App) (time.Duration, error) { return 0, nil })
				if took := time.Since(begun); took != test.want || errors.Is(err, context.DeadlineExceeded) != (test.want == time.Hour) {
					t.Errorf("followed for %s, until %v; want %s", took, err, test.want)
				}
			})
		})
	}
}

// After HAProxy has exited, another process may get its ID, and must not be stopped with the balancer.
func TestExitedProxyIsForgotten(t *testing.T) {
	marathon := Marathon{Address: "http://marathon", Client: &http.Client{Transport: roundTripper(func(request *http.Request) (*http.Response, error) {
		<-request.Context().Done()
		return nil, request.Context().Err()
	})}}
	proxy := NewProxy("haproxy", "haproxy.cfg", "", zerolog.Nop())
	proxy.watched = 7
	proxy.ended <- 7
	if err := (&Balancer{Proxy: proxy}).follow(t.Context(), marathon); err == nil || proxy.watched != 0 {
		t.Errorf("%v; process %d is still considered HAProxy", err, proxy.watched)
	}
}
