package web

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// idleEnd is the end of a body that arrives after the deadline of the last write.
type idleEnd struct{ response http.ResponseWriter }

func (e idleEnd) Read([]byte) (int, error) {
	http.NewResponseController(e.response).SetWriteDeadline(time.Unix(1, 0))
	return 0, io.EOF
}

func TestCopyLiveEndsAfterIdleTime(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		CopyLive(w, io.MultiReader(strings.NewReader("line"), idleEnd{w}))
	}))
	defer server.Close()
	response, err := server.Client().Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if got, err := io.ReadAll(response.Body); string(got) != "line" || err != nil {
		t.Errorf("read %q: %v", got, err)
	}
}
