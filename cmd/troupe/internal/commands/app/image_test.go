package app

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// If Marathon supports neither the health check of an image nor private ports, the app is created without them.
func TestImageWithLimitedMarathon(t *testing.T) {
	var accepted string
	limited := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch body, _ := io.ReadAll(r.Body); {
		case r.URL.Path == "/v2/info":
			io.WriteString(w, `{}`)
		case r.Method == http.MethodGet:
			http.Error(w, `{"message": "App '/web' does not exist"}`, http.StatusNotFound)
		case bytes.Contains(body, []byte(`"private"`)):
			http.Error(w, `{"message": "Object is not valid", "details": [{"path": "/container/portMappings(0)/private", "errors": ["unsupported"]}]}`, http.StatusUnprocessableEntity)
		case bytes.Contains(body, []byte(`"IMAGE"`)):
			http.Error(w, `{"message": "Object is not valid", "details": [{"path": "/healthChecks(0)/protocol", "errors": ["expected one of HTTP"]}]}`, http.StatusUnprocessableEntity)
		default:
			accepted = string(body)
			io.WriteString(w, `{"id": "1"}`)
		}
	}))
	defer limited.Close()
	var warnings strings.Builder
	command := newAppRunCommand()
	command.SetArgs([]string{"web", "--image=web", "--detach", "--quiet", "--marathon=" + limited.URL})
	command.SetErr(&warnings)
	if err := command.Execute(); err != nil || !strings.Contains(accepted, "container/bridge") || !strings.Contains(warnings.String(), "HEALTHCHECK of the image is ignored") ||
		strings.Contains(accepted, "private") || !strings.Contains(warnings.String(), "doesn't support private ports") {
		t.Errorf("error %v, definition %s, warnings %q", err, accepted, &warnings)
	}
}

// The original Marathon has no operations, and the command says so.
func TestChangeWithOriginalMarathon(t *testing.T) {
	original := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v2/info" {
			io.WriteString(w, `{}`)
		} else {
			http.Error(w, `{"message": "URI not found: `+r.URL.Path+`"}`, http.StatusNotFound)
		}
	}))
	defer original.Close()
	command := newAppRunCommand()
	command.SetArgs([]string{"web", "--command=sleep 1", "--marathon=" + original.URL})
	command.SilenceErrors, command.SilenceUsage = true, true
	if err := command.Execute(); err == nil || !strings.Contains(err.Error(), "it isn't Troupe's Marathon") {
		t.Errorf("got %v", err)
	}
}
