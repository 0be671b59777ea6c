package jobs

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// On a host with an installed package, the commands find its Chronos automatically.
func TestLocalChronosAddress(t *testing.T) {
	file := filepath.Join(t.TempDir(), "http_port")
	for _, tc := range []struct{ content, want string }{{"4400\n", "127.0.0.1:4400"}, {"\n", chronosDefault}} {
		if err := os.WriteFile(file, []byte(tc.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := localAddress(file); got != tc.want {
			t.Errorf("with %q it is %s, want %s", tc.content, got, tc.want)
		}
	}
	if got := localAddress(file + " that is not there"); got != chronosDefault {
		t.Errorf("without settings it is %s, want %s", got, chronosDefault)
	}
}

// A script may use an unset variable as the name.
func TestEmptyJobName(t *testing.T) {
	for _, answer := range []string{"{}", `{"jobs": [{"job": {"name": "backup"}}]}`} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, answer) }))
		defer server.Close()
		if job, err := (Client{cli.Service{Flag: "chronos", Address: server.URL}}).Status(t.Context(), ""); !cli.IsNotFound(err) {
			t.Errorf("with %s, it found %v, %v", answer, job, err)
		}
	}
}
