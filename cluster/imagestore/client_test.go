package imagestore

import (
	"errors"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/messages/images"
)

// outage records the times of the requests to a master that is down.
type outage struct {
	began    time.Time
	requests []time.Duration
}

func (o *outage) RoundTrip(*http.Request) (*http.Response, error) {
	o.requests = append(o.requests, time.Since(o.began))
	return nil, errors.New("connection refused")
}

func TestAgentsBackOffDuringAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pull := func() []time.Duration {
			master := &outage{began: time.Now()}
			agent := &Client{Transport: master, Scheme: "https", Leader: func() string { return "127.0.0.1:5050" }}
			_, err := agent.RoundTrip(must(http.NewRequest("GET", "https://"+images.Host+"/v2/shop/web/manifests/1", nil)))
			expectError(t, err, "connection refused")
			return master.requests
		}
		times := pull()
		if len(times) < 15 || len(times) > 35 || times[1] > retryDelay || times[len(times)-1] < outageTimeout {
			t.Errorf("requests at %v, want a quick retry, and 15 to 35 in a minute", times)
		}
		if slices.Equal(times, pull()) {
			t.Error("two agents retry at the same times")
		}
	})
}
