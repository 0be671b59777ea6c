package reverseproxy

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/iotest"
)

// The body fails after its last byte, as if the start of the response had closed it.
func TestBodyIsNotReadBeyondItsLength(t *testing.T) {
	const sent = "a request"
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Write(body)
	}))
	defer origin.Close()
	request := httptest.NewRequest(http.MethodPost, "/", io.MultiReader(strings.NewReader(sent), iotest.ErrReader(http.ErrBodyReadAfterClose)))
	request.ContentLength = int64(len(sent))
	response := httptest.NewRecorder()
	To(&url.URL{Scheme: "http", Host: origin.Listener.Addr().String()}).ServeHTTP(response, request)
	if response.Code != http.StatusOK || response.Body.String() != sent {
		t.Errorf("the response is %d %q", response.Code, response.Body)
	}
}
