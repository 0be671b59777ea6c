package volumetransfer

import (
	"crypto/sha256"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/wire"
)

// The pass of a missing volume consists of its error. The usual deadline of responses doesn't apply to it.
func TestPassIsOnlyForItsTargetAndHasNoDeadline(t *testing.T) {
	w, digest := &Worker{}, sha256.Sum256([]byte("token"))
	w.Change(&wire.TransferVolume{Volume: "a", Transfer: &wire.VolumeTransfer{Id: "1", Source: "a", Target: "b", TokenDigest: digest[:]}}, nil)
	for query, token := range map[string]string{"id=a&pass=1": "other", "id=a&pass=2": "token", "id=b&pass=1": "token"} {
		request := httptest.NewRequest(http.MethodGet, "/?"+query, nil)
		request.Header.Set(tokenHeader, token)
		if found, _, _ := w.find(request); found != nil {
			t.Errorf("%s is served for %q", query, token)
		}
	}
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		http.NewResponseController(out).SetWriteDeadline(time.Now())
		w.ServeHTTP(out, r)
	}))
	defer server.Close()
	target := &Worker{HTTP: server.Client(), Scheme: "http"}
	body, err := target.open(t.Context(), &transfer{token: "token"}, &wire.VolumeTransfer{Id: "1", Source: "a", SourceAddress: server.Listener.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	if pass, err := io.ReadAll(body); err != nil || !strings.Contains(string(pass), "doesn't exist") {
		t.Errorf("got %q, %v", pass, err)
	}
}
