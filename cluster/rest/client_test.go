package rest_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/calls"
)

// The code of a refusal counts, whatever its text says. The text counts only if the server sends no codes.
func TestCodes(t *testing.T) {
	for _, test := range []struct {
		refusal           *web.Refusal
		current, outdated string
	}{
		{web.NoLeader(""), calls.CodeNoLeader, calls.CodeNoLeader},
		{web.Recovering("Agent"), calls.CodeRecovering, calls.CodeRecovering},
		{web.NotFound(), calls.CodeUnknownPath, calls.CodeUnknownPath},
		{web.Refuse(http.StatusNotFound, "no secret a"), calls.CodeNotFound, calls.CodeNotFound},
		{web.Refuse(http.StatusNotFound, `{"message":"URI not found"}`), calls.CodeNotFound, calls.CodeUnknownPath},
		{web.Refuse(http.StatusNotFound, "App '/a' does not exist; it was not created, because b"), calls.CodeNotFound, calls.CodeNotCreated},
		{web.BadRequest(`{"message":"Job 'a' not found"}`), "bad_request", calls.CodeNotFound},
		{web.Refuse(http.StatusConflict, "the volume is in use by a task"), "conflict", calls.CodeVolumeInUse},
		{web.Unavailable("the app 'No leader elected' is starting"), "service_unavailable", calls.CodeNoLeader},
		{web.Refuse(http.StatusForbidden, ""), "forbidden", ""},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/current" {
				web.EnableCodes(w, r)
			}
			test.refusal.Send(w)
		}))
		for path, want := range map[string]string{"/current": test.current, "/outdated": test.outdated} {
			_, err := rest.Client{URL: server.URL}.Call(t.Context(), http.MethodGet, path, nil, nil)
			if rest.CodeOf(err) != want || rest.StatusOf(err) != test.refusal.Status {
				t.Errorf("%v: code %q, want %q", err, rest.CodeOf(err), want)
			}
		}
		response, err := http.Get(server.URL + "/current")
		if err != nil || response.Body.Close() != nil || response.Header[calls.CodeHeader] != nil {
			t.Errorf("%v: another client got %v, %v", test.refusal, response, err)
		}
		server.Close()
	}
}

func TestCall(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if web.EnableCodes(w, r); r.URL.Path != "/echo" {
			web.NotFound().Send(w)
			return
		}
		io.Copy(w, r.Body)
	}))
	defer server.Close()
	client := rest.Client{Limit: 10, Leader: func(context.Context) (string, error) {
		return strings.Replace(server.URL, "//", "//user:password@", 1) + "/", nil
	}}
	var numbers []int
	header, err := client.Call(t.Context(), http.MethodPost, "/echo", []int{1, 2}, &numbers)
	if err != nil || len(numbers) != 2 || header[calls.CodeHeader] != nil {
		t.Errorf("got %v, %v with the header %v", numbers, err, header)
	}
	var raw []byte
	if _, err := client.Call(t.Context(), http.MethodPost, "/echo", []byte("eleven byte"), &raw); err == nil || !strings.Contains(err.Error(), "exceeds 10 bytes") {
		t.Errorf("a long response: got %q, %v", raw, err)
	}
	if _, err := client.Call(t.Context(), http.MethodGet, "/other?token=a", nil, nil); err == nil || strings.Contains(err.Error(), "password") || strings.Contains(err.Error(), "token") {
		t.Errorf("the error must not contain credentials: %v", err)
	}
	client.Leader = func(context.Context) (string, error) { return "", io.EOF }
	if _, err := client.Call(t.Context(), http.MethodGet, "/echo", nil, nil); !errors.Is(err, io.EOF) || rest.Refusal(err) != nil {
		t.Errorf("without a leader: %v", err)
	}
}
