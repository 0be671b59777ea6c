package web

import (
	"compress/gzip"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/text"
)

// WriteTimeout is the timeout for sending the next part of a response. http.Server's own WriteTimeout can't be used,
// because it would also end event streams.
const WriteTimeout = 30 * time.Second

// gzipMinimum is the size from which responses are compressed, if the client supports it, as in libprocess.
const gzipMinimum = 1024

// Text sends plain text.
func Text(w http.ResponseWriter, status int, text string) {
	header := w.Header()
	header.Set("Content-Type", "text/plain; charset=utf-8")
	header.Set("Content-Length", strconv.Itoa(len(text)))
	w.WriteHeader(status)
	if text != "" {
		w.Write([]byte(text))
	}
}

// Empty sends a response without a body.
func Empty(w http.ResponseWriter, status int) {
	w.Header().Set("Content-Length", "0")
	w.WriteHeader(status)
}

// JSON sends JSON, or a call of the JavaScript function in the query parameter jsonp.
func JSON(w http.ResponseWriter, r *http.Request, text *Body) {
	callback, ok := jsonp(w, r)
	if !ok {
		return
	}
	if callback == "" {
		Send(w, r, string(ApplicationJSON), text)
		return
	}
	wrapped := NewBody([]byte(callback + "("))
	wrapped.pieces = append(wrapped.pieces, text.pieces...)
	wrapped.size += text.size
	wrapped.AppendText(");")
	Send(w, r, "text/javascript", wrapped)
}

// PlainJSON returns the JSON of a value, or an empty text if it can't be encoded.
func PlainJSON(value any) []byte {
	written, _ := text.JSON(value)
	return written
}

// Convert converts the elements of a list for a response. The result is never nil, which would become null in JSON.
func Convert[From, To any](list []From, convert func(From) To) []To {
	converted := make([]To, len(list))
	for i, one := range list {
		converted[i] = convert(one)
	}
	return converted
}

// Value sends the JSON of a value.
func Value(w http.ResponseWriter, status int, value any) {
	text := PlainJSON(value)
	if len(text) == 0 {
		Text(w, http.StatusInternalServerError, "Failed to encode the response as JSON")
		return
	}
	w.Header().Set("Content-Type", string(ApplicationJSON))
	w.WriteHeader(status)
	patient(w).Write(append(text, '\n'))
}

// StreamJSON is like JSON, for a response that is sent while it is generated.
func StreamJSON(w http.ResponseWriter, r *http.Request, write func(*Output)) {
	callback, ok := jsonp(w, r)
	if !ok {
		return
	}
	if callback == "" {
		out := NewOutput(w, r, string(ApplicationJSON))
		write(out)
		out.Close()
		return
	}
	out := NewOutput(w, r, "text/javascript")
	out.Text(callback + "(")
	write(out)
	out.Text(");")
	out.Close()
}

// jsonp returns the function in the query, if there is one. If its name is invalid, it sends an error.
func jsonp(w http.ResponseWriter, r *http.Request) (callback string, ok bool) {
	callback = Query(r).Get("jsonp")
	if callback != "" && !isCallback(callback) {
		BadRequest("Expecting 'jsonp' to name a JavaScript function").Send(w)
		return "", false
	}
	return callback, true
}

// isCallback reports whether the text is a function name ("angular.callbacks._0"). Other scripts would run in the
// origin of this server.
func isCallback(name string) bool {
	return !strings.ContainsFunc(name, func(c rune) bool {
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
		return !letter && !(c >= '0' && c <= '9') && !strings.ContainsRune("_$.[]", c)
	})
}

// Message sends a message in the negotiated format.
func Message(w http.ResponseWriter, r *http.Request, media MediaType, m proto.Message) error {
	encoded, err := encode(media, m)
	if err == nil {
		Send(w, r, string(media), NewBody(encoded))
	}
	return err
}

func encode(media MediaType, m proto.Message) ([]byte, error) {
	if media == ApplicationJSON {
		return codec.AppendJSON(nil, m), nil
	}
	return proto.Marshal(m)
}

// Send sends status 200 with a body, compressed if it is large and the client supports it.
func Send(w http.ResponseWriter, r *http.Request, contentType string, body *Body) {
	header := w.Header()
	header.Set("Content-Type", contentType)
	out := patient(w)
	if body.Size() < gzipMinimum || !acceptsGzip(r) {
		header.Set("Content-Length", strconv.FormatInt(body.Size(), 10))
		body.WriteTo(inTurn(out, body.Size()))
		return
	}
	// The compressed length is unknown until the end, so the response is chunked. Buffering the compressed state of a
	// cluster for each reader to get the length would cost more.
	header.Set("Content-Encoding", "gzip")
	header.Add("Vary", "Accept-Encoding")
	compressor := compressors.Get().(*gzip.Writer)
	compressor.Reset(out)
	body.WriteTo(inTurn(compressor, body.Size()))
	closeCompressor(compressor)
}

// compressors are reused, because each needs more than a megabyte, which takes longer to initialize than compressing
// most responses.
var compressors = sync.Pool{New: func() any {
	compressor, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed)
	return compressor
}}

func closeCompressor(compressor *gzip.Writer) error {
	err := compressor.Close()
	compressor.Reset(nil)
	compressors.Put(compressor)
	return err
}

// patientWriter applies WriteTimeout to each write instead of the whole response.
type patientWriter struct {
	http.ResponseWriter
	control *http.ResponseController
}

func patient(w http.ResponseWriter) *patientWriter {
	return &patientWriter{ResponseWriter: w, control: http.NewResponseController(w)}
}

func (w *patientWriter) Write(piece []byte) (int, error) {
	w.control.SetWriteDeadline(time.Now().Add(WriteTimeout))
	return w.ResponseWriter.Write(piece)
}

// SendFile sends status 200 with `size` bytes of a file, or all of it if size is -1. The Content-Type must already be
// set. If the file grows, the original size is sent. If it shrinks, the connection is aborted.
func SendFile(w http.ResponseWriter, file io.Reader, size int64) {
	limit := int64(math.MaxInt64)
	if size >= 0 {
		w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
		limit = size
	}
	out := patient(w)
	buffer := make([]byte, chunk)
	io.CopyBuffer(struct{ io.Writer }{out}, io.LimitReader(file, limit), buffer)
}

// CopyLive sends each part of a body as soon as it arrives.
func CopyLive(w http.ResponseWriter, body io.Reader) error {
	out, buffer := patient(w), make([]byte, 1<<10) // It grows on demand, because most streams are nearly idle.
	// The server still writes the end of the response. The body may have been idle for longer than the last deadline.
	defer func() { out.control.SetWriteDeadline(time.Now().Add(WriteTimeout)) }()
	for {
		n, err := body.Read(buffer)
		if n > 0 {
			if _, failed := out.Write(buffer[:n]); failed != nil {
				return failed
			}
			if failed := out.control.Flush(); failed != nil {
				return failed
			}
		}
		if n == len(buffer) && n < chunk {
			buffer = make([]byte, min(8*n, chunk))
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// HasMethod reports whether the request has one of the methods. Otherwise it adds the allowed ones to the response's
// headers. HEAD is treated like GET.
func HasMethod(w http.ResponseWriter, r *http.Request, methods ...string) bool {
	if slices.Contains(methods, r.Method) || r.Method == http.MethodHead && slices.Contains(methods, http.MethodGet) {
		return true
	}
	w.Header().Set("Allow", strings.Join(methods, ", "))
	return false
}

// Allow is like HasMethod, and also sends status 405 if the method is not allowed.
func Allow(w http.ResponseWriter, r *http.Request, methods ...string) bool {
	if HasMethod(w, r, methods...) {
		return true
	}
	Text(w, http.StatusMethodNotAllowed, fmt.Sprintf("405 Method Not Allowed. Expecting one of { '%s' }, but received '%s'.",
		strings.Join(methods, "', '"), r.Method))
	return false
}
