package balancer

import (
	"mime"
	"net/http"
	"slices"
	"strings"

	"github.com/klauspost/compress/gzhttp"
)

// maxCompressions limits the memory that slow clients can occupy, which is about 1 MB for each. Further responses aren't compressed.
const maxCompressions = 128

var compressor, _ = gzhttp.NewWrapper(gzhttp.EnableZstd(false)) // It fails only for invalid options.

// compressedTypes lacks the types of streams, such as text/event-stream, and those that are already compressed.
var compressedTypes = strings.Fields(`text/html text/css text/plain text/javascript text/xml text/csv text/markdown text/calendar
	application/javascript application/json application/xml application/wasm font/ttf font/otf`)

func (x *exchange) mayCompress(response *http.Response) bool {
	// In HTTP/1.0, a client wouldn't notice that a response without its length is incomplete.
	if !x.compresses || !x.request.ProtoAtLeast(1, 1) || strings.Contains(response.Header.Get("Cache-Control"), "no-transform") {
		return false
	}
	kind, _, _ := mime.ParseMediaType(response.Header.Get("Content-Type"))
	return slices.Contains(compressedTypes, kind) || strings.HasSuffix(kind, "+json") || strings.HasSuffix(kind, "+xml")
}

// relayCompressed is like relay. The library omits short, partial and encoded responses, and clients that don't accept gzip.
func (x *exchange) relayCompressed(response *http.Response) {
	defer x.proxy.compressions.Add(-1)
	if x.proxy.compressions.Add(1) > maxCompressions {
		x.relay(response)
		return
	}
	client, control := x.ResponseWriter, x.control
	defer func() { x.ResponseWriter, x.control = client, control }()
	below := client
	if response.Header["Content-Encoding"] == nil {
		below = weakener{client}
	}
	compressor(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		x.ResponseWriter, x.control = w, http.NewResponseController(w)
		x.relay(response)
	})).ServeHTTP(below, x.request)
}

// weakener marks the ETag of a compressed response as weak, because a strong one promises the same bytes (RFC 9110, 8.8.1). Unlike a
// suffix, this keeps If-None-Match working at the app.
type weakener struct{ http.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (w weakener) WriteHeader(status int) {
	if tag := w.Header().Get("Etag"); strings.HasPrefix(tag, `"`) && w.Header()["Content-Encoding"] != nil {
		w.Header().Set("Etag", "W/"+tag)
	}
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (w weakener) Unwrap() http.ResponseWriter { return w.ResponseWriter }
