package marathon

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/rest"
)

// embed=traffic has the ends of the finished intervals, and omits gaps.
func TestEmbeddedTraffic(t *testing.T) {
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("app") != "/shop/web" {
			io.WriteString(w, `{"interval": 60, "times": [0]}`)
			return
		}
		io.WriteString(w, `{"interval": 60, "times": [0, 60, 120, 9999999960], "traffic":
			{"requests": [5, null, 0, 1], "errors": [1, null, 0, 0], "median_ms": [8, null, null, 1], "p95_ms": [16, null, null, 1]}}`)
	}))
	defer master.Close()
	g := &Gateway{API: &gateway.API{}}
	g.Master = func() rest.Client { return rest.Client{HTTP: master.Client(), URL: master.URL} }
	for app, want := range map[string]string{
		"/shop/web": `{"interval":60,"times":[60,180],"requests":[5,0],"errors":[1,0],"medianMillis":[8,0],"p95Millis":[16,0]}`, "/shop/db": "null",
	} {
		if got := web.PlainJSON(g.trafficOf(t.Context(), app)); string(got) != want {
			t.Errorf("%s: got %s, want %s", app, got, want)
		}
	}
}
