package apps

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// If Marathon is too old for the health check of an image and for private ports, the app is created without them.
func TestImageWithEarlierMarathon(t *testing.T) {
	var accepted string
	earlier := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v2/operations" {
			http.NotFound(w, r)
			return
		}
		switch body, _ := io.ReadAll(r.Body); {
		case r.URL.Path == "/v2/info":
			io.WriteString(w, `{}`)
		case r.Method == http.MethodGet:
			http.Error(w, `{"message": "App '/web' does not exist"}`, http.StatusNotFound)
		case bytes.Contains(body, []byte(`"IMAGE"`)):
			http.Error(w, `{"message": "Object is not valid", "details": [{"path": "/healthChecks(0)/protocol", "errors": ["expected one of HTTP"]}]}`, http.StatusUnprocessableEntity)
		default:
			accepted = string(body)
			io.WriteString(w, `{"deploymentId": "1"}`)
		}
	}))
	defer earlier.Close()
	var warnings strings.Builder
	command := newAppRunCommand()
	command.SetArgs([]string{"web", "--image=web", "--detach", "--quiet", "--marathon=" + earlier.URL})
	command.SetErr(&warnings)
	if err := command.Execute(); err != nil || !strings.Contains(accepted, "container/bridge") || !strings.Contains(warnings.String(), "HEALTHCHECK of the image is ignored") ||
		strings.Contains(accepted, "private") || !strings.Contains(warnings.String(), "doesn't support private ports") {
		t.Errorf("error %v, definition %s, warnings %q", err, accepted, &warnings)
	}
}
