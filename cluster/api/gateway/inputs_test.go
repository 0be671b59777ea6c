package gateway

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/version"
)

// The check is skipped only for a master of Apache Mesos, and for a sender that isn't a service.
func TestCheckInputsIsRarelySkipped(t *testing.T) {
	const allowed, unknown = 0, http.StatusServiceUnavailable
	const mesos = "Mesos"
	for _, test := range []struct {
		master string // empty: it doesn't respond to /health
		status int
		code   string
		want   int
	}{
		{version.Reported(), 200, "", allowed}, {version.Reported(), 409, "", http.StatusForbidden}, {version.Reported(), 403, calls.CodeNotService, allowed},
		{version.Reported(), 400, "", unknown}, {version.Reported(), 403, "", unknown}, {version.Reported(), 404, "", unknown},
		{mesos, 404, "", allowed}, {mesos, 403, "", unknown}, {mesos, 503, "", unknown}, {"0.1.0+2", 404, "", unknown},
		{"", 403, "", unknown}, {"", 404, "", unknown},
	} {
		master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == InputsPath:
				w.Header().Set(calls.CodeHeader, test.code)
				w.WriteHeader(test.status)
			case test.master == "":
				w.WriteHeader(http.StatusBadGateway)
			case test.master != mesos:
				w.Header().Set(version.Header, test.master)
			}
		}))
		got := allowed
		if refusal, is := errors.AsType[*web.Refusal](CheckInputs(t.Context(), rest.Client{URL: master.URL}, nil)); is {
			got = refusal.Status
		}
		if master.Close(); got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}
