package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/version"
)

// An earlier version of a service doesn't receive fields that it would ignore. Other definitions need no extra request.
func TestNewFieldsForEarlierService(t *testing.T) {
	for _, test := range []struct{ service, body, field string }{
		{"marathon", `{"id": "a", "release": {"cmd": "migrate"}}`, "release"},
		{"marathon", `[{"id": "a"}, {"container": {"volumes": [{"hostPath": "a"}, {"content": ""}]}}]`, "container.volumes.content"},
		{"marathon", `{"id": "pod", "volumes": [{"content": "false"}]}`, "volumes.content"},
		{"marathon", `{"id": "a", "priority": -1}`, "priority"},
		{"marathon", `{"id": "a", "priority": 0, "confined": false, "release": null, "env": {"release": "1"}}`, ""},
		{"marathon", `{"secrets": {"a": {}}, "container": {"volumes": [{"secret": "a"}]}}`, ""},
		{"chronos", `{"container": {"volumes": [{"secret": "a"}]}}`, "container.volumes.secret"},
		{"chronos", `{"environmentVariables": [{"name": "A", "secret": "a"}]}`, "environmentVariables.secret"},
		{"chronos", `{"environmentVariables": [{"name": "A", "value": "a"}]}`, ""},
	} {
		for _, reported := range []string{"", version.Reported()} {
			methods := make(chan string, 2)
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				methods <- r.Method
				w.Header().Set(version.Header, reported)
			}))
			var body any
			decoder := json.NewDecoder(strings.NewReader(test.body))
			decoder.UseNumber()
			if err := decoder.Decode(&body); err != nil {
				t.Fatal(err)
			}
			_, err := Service{Flag: test.service, Address: server.URL, Sign: "/sign"}.Send(t.Context(), http.MethodPut, "/a", body)
			server.Close()
			close(methods)
			got, want := "", "GET PUT "
			for method := range methods {
				got += method + " "
			}
			if test.field == "" {
				want = "PUT "
			} else if reported == "" {
				want = "GET "
			}
			if refused := err != nil && strings.Contains(err.Error(), "ignore the field "+test.field+":"); got != want || refused != (want == "GET ") {
				t.Errorf("%s of version %q, %s: requests %s, error %v; want the requests %s", test.service, reported, test.body, got, err, want)
			}
		}
	}
}

// A refusal proves an upgrade only if it has the version, because the ACLs of earlier versions also refuse requests.
func TestNewFieldsOfLimitedUser(t *testing.T) {
	for reported, wantSent := range map[string]bool{"": false, version.Reported(): true} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(version.Header, reported)
			if r.Method == http.MethodGet {
				w.WriteHeader(http.StatusForbidden)
			}
		}))
		_, err := Service{Flag: "marathon", Address: server.URL, Sign: "/sign"}.Send(t.Context(), http.MethodPut, "/a", map[string]any{"priority": 1})
		server.Close()
		if (err == nil) != wantSent {
			t.Errorf("version %q: got the error %v; want the definition to be sent: %t", reported, err, wantSent)
		}
	}
}

// A command stops at its first read from a version before the previous release, also if that finds nothing.
func TestUnsupportedVersionOfService(t *testing.T) {
	for reported, wantRefusal := range map[string]bool{"": false, "0.3.0+5": true, "0.4.0+6": false} {
		for _, status := range []int{http.StatusOK, http.StatusNotFound} {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get(version.Header) != "" {
					w.Header().Set(version.Header, reported)
				}
				w.WriteHeader(status)
			}))
			_, err := Service{Flag: "marathon", Address: server.URL}.Send(t.Context(), http.MethodGet, "/a", nil)
			server.Close()
			if refused := err != nil && strings.Contains(err.Error(), "to 0.4.0 first"); refused != wantRefusal {
				t.Errorf("version %q, status %d: got the error %v; want a refusal: %t", reported, status, err, wantRefusal)
			}
		}
	}
}
