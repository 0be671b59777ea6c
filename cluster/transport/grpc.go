package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"sync"
)

// Nodes of the first releases exchange frames as the messages of a gRPC call, which is an HTTP/2 request: the
// caller's frames are the request body, and those of the other node the response body. gRPC precedes each message
// with a byte and its length, and ends the response with a status.

const (
	// grpcMethod is the path of the method in frames.proto.
	grpcMethod  = "/troupe.wire.Wire/Connect"
	grpcContent = "application/grpc"
	// notCompressed precedes the length of an uncompressed message.
	notCompressed = "\x00"
	// window is the HTTP/2 flow control window in bytes.
	window = 1 << 20
)

// onlyHTTP2 returns the protocols for connections that are unencrypted, or decrypted before HTTP handles them.
func onlyHTTP2() *http.Protocols {
	only := &http.Protocols{}
	only.SetUnencryptedHTTP2(true)
	return only
}

func grpcStream(in io.Reader, out io.Writer) *stream {
	return &stream{in: bufio.NewReaderSize(in, inAdvance), out: out, mark: notCompressed}
}

type grpcConnKey struct{}

// newGRPCServer returns the server for the connections of port.grpc.
func (t *Transport) newGRPCServer() *http.Server {
	return &http.Server{
		Handler:        http.HandlerFunc(t.serveGRPC),
		Protocols:      onlyHTTP2(),
		HTTP2:          &http.HTTP2Config{MaxConcurrentStreams: 1, MaxReceiveBufferPerConnection: window, MaxReceiveBufferPerStream: window},
		MaxHeaderBytes: 8 << 10,
		ErrorLog:       log.New(t.log, "", 0),
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			return context.WithValue(ctx, grpcConnKey{}, conn.(*prefixedConn).Conn)
		},
	}
}

// serveGRPC serves one stream opened by a peer until it breaks.
func (t *Transport) serveGRPC(w http.ResponseWriter, request *http.Request) {
	if request.URL.Path != grpcMethod {
		http.NotFound(w, request)
		return
	}
	if !t.enterHandler() {
		return
	}
	defer t.running.Done()
	conn := request.Context().Value(grpcConnKey{}).(net.Conn)
	defer acceptedConnOf(conn).rests() // a peer whose hello was rejected may keep its connection
	w.Header().Set("Content-Type", grpcContent)
	response := &grpcResponse{w: w}
	s, err := t.acceptSession(request.Context(), grpcStream(request.Body, response), conn)
	if err == nil {
		err = s.run()
	}
	response.end(err)
}

// enterHandler makes Stop wait for the calling handler. It returns false after Stop.
func (t *Transport) enterHandler() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		return false
	}
	t.running.Add(1)
	return true
}

// grpcResponse sends each frame immediately.
type grpcResponse struct {
	mu sync.Mutex
	w  http.ResponseWriter // nil after the handler has returned, when a session may still write
}

func (r *grpcResponse) Write(frame []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.w == nil {
		return 0, net.ErrClosed
	}
	n, err := r.w.Write(frame)
	if err == nil {
		err = http.NewResponseController(r.w).Flush()
	}
	return n, err
}

// end sends the status of the call, including the cause, which the peer logs.
func (r *grpcResponse) end(cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	const unknown = "2"
	_ = http.NewResponseController(r.w).Flush() // so that the status follows the header; a disconnected peer needs neither
	r.w.Header().Set(http.TrailerPrefix+"Grpc-Status", unknown)
	r.w.Header().Set(http.TrailerPrefix+"Grpc-Message", url.PathEscape(cause.Error()))
	r.w = nil
}

// callGRPC opens a stream on a connection. The call ends with ctx.
func callGRPC(ctx context.Context, address string, conn net.Conn) *stream {
	body, out := io.Pipe()
	call := &grpcCall{out: out, answered: make(chan struct{})}
	client := &http.Transport{
		DialContext:        func(context.Context, string, string) (net.Conn, error) { return conn, nil },
		Protocols:          onlyHTTP2(),
		HTTP2:              &http.HTTP2Config{MaxReceiveBufferPerConnection: window, MaxReceiveBufferPerStream: window},
		DisableCompression: true,
	}
	go func() {
		defer close(call.answered)
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+grpcMethod, body)
		if err == nil {
			request.Header = http.Header{"Content-Type": {grpcContent}, "Te": {"trailers"}}
			call.response, err = client.RoundTrip(request)
		}
		if err != nil {
			call.err = fmt.Errorf("%w: %w", errNotOurs, err)
		}
	}()
	return grpcStream(call, call)
}

// errNotOurs means that a node supports neither frames nor gRPC, or closed the connection before it responded.
var errNotOurs = errors.New("no answer from a Troupe node")

// grpcCall is a call made by this node.
type grpcCall struct {
	out      *io.PipeWriter
	answered chan struct{} // closed when there is a response or an error
	response *http.Response
	err      error
}

// Write never fails. If the call has ended, Read returns the reason.
func (c *grpcCall) Write(frame []byte) (int, error) {
	_, _ = c.out.Write(frame)
	return len(frame), nil
}

func (c *grpcCall) Read(p []byte) (int, error) {
	<-c.answered
	if c.err != nil {
		return 0, c.err
	}
	n, err := c.response.Body.Read(p)
	if err == io.EOF {
		err = c.refusal()
	}
	return n, err
}

// refusal returns the status with which the peer ended the call, or io.EOF if the status has no message.
func (c *grpcCall) refusal() error {
	for _, header := range []http.Header{c.response.Trailer, c.response.Header} {
		if text := header.Get("Grpc-Message"); text != "" {
			if plain, err := url.PathUnescape(text); err == nil {
				text = plain
			}
			return errors.New(text)
		}
	}
	return io.EOF
}
