package balancer

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

func TestCompression(t *testing.T) {
	page := strings.Repeat("<p>text", 1000)
	address := instance(t, func(w http.ResponseWriter, r *http.Request) {
		for name, values := range r.URL.Query() {
			w.Header()[name] = values
		}
		w.Header().Set("Etag", `"1"`)
		io.WriteString(w, page)
	})
	d := newDirected(t)
	for _, c := range []struct {
		label, want bool
		header      url.Values
	}{
		{true, true, url.Values{"Content-Type": {"text/html; charset=utf-8"}}},
		{true, true, url.Values{"Content-Type": {"image/svg+xml"}, "Content-Length": {"7000"}}},
		{false, false, url.Values{"Content-Type": {"text/html"}}},
		{true, false, url.Values{"Content-Type": {"text/event-stream"}}},
		{true, false, url.Values{"Content-Type": {"application/x-ndjson"}}},
		{true, false, url.Values{"Content-Type": {"image/png"}}},
		{true, false, url.Values{"Content-Type": {"text/html"}, "Content-Encoding": {"br"}}},
		{true, false, url.Values{"Content-Type": {"text/html"}, "Content-Range": {"bytes 0-6999/9000"}}},
		{true, false, url.Values{"Content-Type": {"text/html"}, "Cache-Control": {"no-transform"}}},
	} {
		d.use(&pb.Route{Compress: c.label}, address)
		response := must(http.Get(d.url + "?" + c.header.Encode())) // It accepts gzip, and decodes it.
		if got := answer(response, nil); got != "200 "+page || response.Uncompressed != c.want {
			t.Errorf("label %v and %v: compressed is %v, with %.40s", c.label, c.header, response.Uncompressed, got)
		}
		if got, want := response.Header.Get("Etag"), map[bool]string{false: `"1"`, true: `W/"1"`}[c.want]; got != want {
			t.Errorf("label %v and %v: got the ETag %s, want %s", c.label, c.header, got, want)
		}
	}
}

// A page that is written in parts arrives in parts, and its client notices if the rest is missing.
func TestCompressedPartsAreNotDelayed(t *testing.T) {
	d, received := newDirected(t), make(chan struct{})
	d.use(&pb.Route{Compress: true}, instance(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		io.WriteString(w, "first")
		w.(http.Flusher).Flush()
		<-received
		panic(http.ErrAbortHandler)
	}))
	response, first := must(http.Get(d.url)), make([]byte, 5)
	defer response.Body.Close()
	_, err := io.ReadFull(response.Body, first)
	close(received)
	if err != nil || string(first) != "first" || !response.Uncompressed {
		t.Fatalf("got %q, %v; compressed is %v", first, err, response.Uncompressed)
	}
	if _, err := io.ReadAll(response.Body); err == nil {
		t.Error("the incomplete response has ended without an error")
	}
}
