package balancer

import (
	"bytes"
	"errors"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// This file passes the response of an instance to the client.

const (
	bufferSize      = 32 << 10
	failuresLogged  = 10 // per minute
	grpcUnavailable = "14"
)

var bufferPool = sync.Pool{New: func() any { return new([bufferSize]byte) }}

// copyHeader copies the fields of a response that are for the client.
func (x *exchange) copyHeader(response *http.Response) http.Header {
	header, connection := x.Header(), response.Header["Connection"]
	for name, values := range response.Header {
		if !isHopByHop(name, connection) {
			header[name] = values
		}
	}
	return header
}

func (x *exchange) relayInterim(response *http.Response) {
	if x.request.ProtoAtLeast(1, 1) {
		defer clear(x.copyHeader(response))
		x.limitWrites()
		x.WriteHeader(response.StatusCode)
		x.control.SetWriteDeadline(time.Time{})
	}
}

// limitWrites limits the time that the client can stall. The limit must be lifted while the instance has its turn.
func (x *exchange) limitWrites() { x.control.SetWriteDeadline(time.Now().Add(x.proxy.stall)) }

// relay passes on a final response. It leaves nothing in the server's buffer while it waits for the instance.
func (x *exchange) relay(response *http.Response) {
	header := x.copyHeader(response)
	if header["Content-Type"] == nil {
		header["Content-Type"] = nil // Otherwise, the server guesses one.
	}
	if x.rules.Hsts && x.client.secure {
		header.Set("Strict-Transport-Security", "max-age=15768000") // as HAProxy sends it for HAPROXY_{n}_USE_HSTS
	}
	if len(response.Trailer) > 0 {
		header["Trailer"] = []string{strings.Join(slices.Sorted(maps.Keys(response.Trailer)), ", ")}
	}
	x.closeIfNeeded()
	x.WriteHeader(response.StatusCode)

	buffer := bufferPool.Get().(*[bufferSize]byte)
	defer bufferPool.Put(buffer)
	// Usually the body has arrived with the header, and both leave in one packet.
	ready := response.ContentLength == 0 || response.ContentLength > 0 && x.conn != nil && x.conn.reader.Buffered() > 0
	x.limitWrites()
	var interrupted error   // of the body
	waitingSince := x.began // for its next part
	if promisesBody(response) {
		defer func() { x.observeBody(interrupted, waitingSince) }()
	}
	for ended := false; !ended; ready = false {
		if !ready {
			waitingSince = time.Now()
			abortOn(x.control.Flush())
			x.control.SetWriteDeadline(time.Time{})
		}
		n, err := response.Body.Read(buffer[:])
		if !ready {
			x.limitWrites()
		}
		if n > 0 {
			_, unsent := x.Write(buffer[:n])
			abortOn(unsent)
		}
		if ended = err == io.EOF; !ended && err != nil {
			if interrupted = err; !x.hasClientFailed() {
				x.logFailure(err)
			}
			if isGRPC(x.request) { // Clients take a reset stream for INTERNAL, which they don't retry.
				header.Set(http.TrailerPrefix+"Grpc-Status", grpcUnavailable)
				header.Set(http.TrailerPrefix+"Grpc-Message", "the connection to the instance has ended")
				return
			}
			abortOn(err)
		}
	}
	x.reusable = !response.Close
	for name, values := range response.Trailer {
		header[http.TrailerPrefix+name] = values
		delete(header, name) // The server would repeat a header with an announced name.
	}
}

// relayUntilClose passes on a response without a length in HTTP/1.0, which nginx uses by default. The end of the connection
// is the end of such a body, so only a reset or an error of TLS tells the client that a part is missing.
func (x *exchange) relayUntilClose(response *http.Response) {
	client, complete := x.request.Context().Value(connectionKey{}).(*clientConnection), false
	client.SetLinger(0) // The kernel then also resets the connection if this process is killed.
	client.needsAlert.Store(x.request.TLS != nil)
	defer func() {
		if complete {
			client.needsAlert.Store(false)
			client.SetLinger(-1)
		} else {
			client.abort(time.Now().Add(x.proxy.stall))
		}
	}()
	x.relay(response)
	abortOn(x.control.Flush())
	complete = true
}

// abortOn ends the handler so that the client notices the incomplete response.
func abortOn(err error) {
	if err != nil {
		panic(http.ErrAbortHandler)
	}
}

var errUpgrade = errors.New("the instance has switched to a protocol that the client hasn't requested")

// isUnexpected reports whether a response switches to another protocol than the requested one.
func (x *exchange) isUnexpected(response *http.Response) bool {
	if response.StatusCode != http.StatusSwitchingProtocols {
		return false
	}
	wanted := upgradeOf(x.request.Header)
	return wanted == "" || x.body != nil || !strings.EqualFold(wanted, upgradeOf(response.Header))
}

// tunnel connects the client and the instance after the status 101, until both have finished or one fails.
func (x *exchange) tunnel(response *http.Response) {
	client, buffered, err := x.control.Hijack()
	abortOn(err)
	defer client.Close()
	x.status = response.StatusCode
	x.release() // A WebSocket has no end for which an update could wait.
	buffered.WriteString("HTTP/1.1 101 Switching Protocols\r\n")
	response.Header.Write(buffered)
	if buffered.WriteString("\r\n"); buffered.Flush() != nil {
		return
	}
	early, _ := buffered.Peek(buffered.Reader.Buffered())
	x.bytes, _ = join(client, io.MultiReader(bytes.NewReader(early), client), x.conn, x.conn.reader)
}

// sendFailure responds to a request that no instance has answered. The text reveals no address.
func (x *exchange) sendFailure(err error) {
	status, text := http.StatusBadGateway, "the app didn't respond"
	switch {
	case x.hasClientFailed():
		panic(http.ErrAbortHandler)
	case errors.Is(err, errNoInstance):
		status, text = http.StatusServiceUnavailable, "the app has no ready instance"
	case errors.Is(err, errStillWaking):
		status, text = http.StatusServiceUnavailable, err.Error()
		x.Header().Set("Retry-After", wakeRetry)
	default:
		x.logFailure(err)
	}
	x.app.count(status, time.Since(x.began))
	x.app.errors.Inc()
	x.closeIfNeeded()
	x.proxy.sendUnavailable(x.outcome, x.request, status, text, "This site can't be reached right now. Please try again in a moment.")
}

// sendStopMessage responds for an app that was stopped on purpose, so it counts no error.
func (p *Proxy) sendStopMessage(w *outcome, r *http.Request, message string) {
	w.Header().Set("Cache-Control", "no-store")
	p.sendUnavailable(w, r, http.StatusServiceUnavailable, message, html.EscapeString(message))
}

// sendUnavailable sends a page with a paragraph of HTML to browsers, and a text to other clients.
func (p *Proxy) sendUnavailable(w *outcome, r *http.Request, status int, text, paragraph string) {
	if strings.Contains(r.Header.Get("Accept"), "text/html") {
		p.respondWith(w, status, "text/html; charset=utf-8", unavailablePage+paragraph+"\n")
		return
	}
	p.respond(w, status, text)
}

func (x *exchange) hasClientFailed() bool {
	return x.request.Context().Err() != nil || x.body.hasFailed()
}

// logFailure reports why the response of an instance is missing or incomplete.
func (x *exchange) logFailure(err error) {
	x.failure = describeFailure(err)
	x.proxy.failures.Warn().Str("app", x.app.id).Str("domain", x.site.name).Str("instance", x.instance).Str("error", x.failure).Msg("request failed")
}

// describeFailure omits the quoted part of an invalid response, which can contain a cookie. It keeps the name of a header.
func describeFailure(err error) string {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return "the instance closed the connection"
	}
	text, quoted, isInvalid := strings.Cut(err.Error(), `"`)
	if !isInvalid {
		return text
	}
	if name, _, found := strings.Cut(quoted, ":"); found && strings.HasSuffix(text, "header line: ") {
		text += fmt.Sprintf("%.64s", name)
	}
	return "invalid response: " + strings.TrimRight(text, ": [")
}

// unavailablePage is for the visitors of a site, so it names neither the app nor Troupe.
const unavailablePage = `<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>Temporarily unavailable</title>
<h1>Temporarily unavailable</h1>
<p>`

// closeIfNeeded ends the connection after the response if the next request on it can't be read safely, or if the
// balancer is stopping.
//
// The server hides a Content-Length next to Transfer-Encoding, and the latter in HTTP/1.0. A proxy in front may have
// seen another end of such a request, so no further one may follow (RFC 9112, section 6.1).
func (x *exchange) closeIfNeeded() {
	if len(x.request.TransferEncoding) > 0 || !x.request.ProtoAtLeast(1, 1) || x.body.isUnread() || x.proxy.stopping.Load() {
		x.Header().Set("Connection", "close")
	}
}
