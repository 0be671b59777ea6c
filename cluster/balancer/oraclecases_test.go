package balancer

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"
)

// script is a generated request with the response of the app.
type script struct {
	seed           uint64
	method, target string
	version        string // 1.0, 1.1 or 2
	request        message
	interim        string // complete responses
	response       message
	// early means that the app sends its header before it reads the body, and cut that it exits before the end of its own.
	early, cut bool
}

// message is a request or a response as HTTP/1 transmits it.
type message struct{ head, body string }

type dice struct{ *rand.Rand }

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func pick[T any](d dice, options ...T) T { return options[d.IntN(len(options))] }

func (d dice) some(limit int, options ...string) (chosen []string) {
	for range d.IntN(limit + 1) {
		chosen = append(chosen, pick(d, options...))
	}
	return chosen
}

var (
	pathParts = strings.Fields(`/ / / // a Admin . .. ; ;a=b %2F %2f %2e%2e %25 %00 %20 %C3%A9 %ff é | ^ { } [ ] " < > \ ` + "` ~ * @ : + = & , $ ! ' ( )")
	queries   = strings.Fields(`a b= =c & && ; ? / | { [] " %zz % %20 + é`)
	// commonHeaders occur in requests and in responses.
	commonHeaders = []string{
		"X-Empty:", "x-lower: a", "X-UPPER: b", "X_Underscore: c", "X-Twice: 1", "X-Twice: 2", "X-Spaces:  a \t b  ", "X-Bytes: é\xff", "X-List: a,b, c",
		"X-Long: " + strings.Repeat("x", 1500), "X-!#$%&'*+.^`|~: token", "Cache-Control: no-cache", "Pragma: no-cache", "Via: 1.1 cdn",
		"Content-Type: text/plain", "Content-Type: text/event-stream", "Content-Encoding: gzip", "Keep-Alive: timeout=5", "Connection: X-Hop\r\nX-Hop: 1",
	}
	requestHeaders = slices.Concat(commonHeaders, []string{
		"Cookie: a=1", "Cookie: b=2; c=\"3\"", "Accept-Encoding: gzip, br", "User-Agent: test", "Range: bytes=0-1", "Authorization: Bearer a", "TE: trailers",
		"X-Forwarded-For: 192.0.2.1", "Forwarded: for=192.0.2.1", "Proxy-Authorization: Basic YTpi", "If-None-Match: \"a\"",
	})
	responseHeaders = slices.Concat(commonHeaders, []string{
		"Set-Cookie: a=1; Path=/", "Set-Cookie: b=2", "Location: //a/../b?|", "Server: app", "ETag: W/\"a\"", "Date: Thu, 01 Jan 2026 00:00:00 GMT",
		"WWW-Authenticate: Basic", "Vary: *",
	})
)

func generate(seed uint64) *script {
	d := dice{rand.New(rand.NewPCG(seed, 0))}
	s := &script{seed: seed, version: pick(d, "1.1", "1.1", "1.1", "1.1", "2", "2", "1.0")}
	s.method = pick(d, "GET", "GET", "HEAD", "POST", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "PROPFIND")
	s.target = "/" + strings.Join(d.some(8, pathParts...), "")
	if s.version == "2" { // The test's client can't send two slashes unchanged.
		s.target = "/" + strings.TrimLeft(s.target, "/")
	}
	if d.oneIn(2) {
		s.target += "?" + strings.Join(d.some(5, queries...), "")
	}

	headers := append(d.some(6, requestHeaders...), "Host: "+pick(d, "shop.localhost", "SHOP.localhost:8000"), fmt.Sprint("X-Seed: ", seed))
	if s.method != "HEAD" && (s.method[0] == 'P' && !d.oneIn(8) || d.oneIn(8)) {
		var framing []string
		framing, s.request.body = d.body(s.version != "1.0" && d.oneIn(2))
		if headers = append(headers, framing...); s.version == "1.1" && d.oneIn(5) {
			headers, s.interim = append(headers, "Expect: 100-continue"), "HTTP/1.1 100 Continue\r\n\r\n"
		}
		s.early = d.oneIn(4)
	}
	s.request.head = d.head(s.method+" "+s.target+" HTTP/"+strings.Replace(s.version, "2", "1.1", 1), headers)

	if s.version != "1.0" && d.oneIn(6) {
		s.interim += "HTTP/1.1 103 Early Hints\r\nLink: </a.css>; rel=preload\r\n\r\n"
	}
	status := pick(d, 200, 200, 200, 200, 201, 204, 206, 299, 302, 304, 404, 418, 500, 503)
	headers = d.some(6, responseHeaders...)
	switch chunked := s.version != "1.0" && d.oneIn(2); {
	case status == http.StatusNoContent, status == http.StatusNotModified && s.version == "2": // Its client would expect the content.
		s.early = false
	case status == http.StatusNotModified, s.method == "HEAD":
		headers, s.early = append(headers, d.some(1, "Content-Length: 1234")...), false
	case d.oneIn(8):
		headers, s.response.body = append(headers, "Connection: close"), d.content()
	default:
		var framing []string
		framing, s.response.body = d.body(chunked)
		headers, s.cut = append(headers, framing...), len(s.response.body) > 100 && d.oneIn(10)
	}
	// An upload ends with the response, and in the client for HTTP/2 also with an error status.
	s.early = s.early && s.response.body != "" && (s.version != "2" || status < http.StatusMultipleChoices)
	s.response.head = d.head(fmt.Sprint("HTTP/1.1 ", status, " ", http.StatusText(status)), headers)
	return s
}

func (d dice) head(first string, headers []string) string {
	d.Shuffle(len(headers), func(a, b int) { headers[a], headers[b] = headers[b], headers[a] })
	return strings.Join(append([]string{first}, headers...), "\r\n") + "\r\n\r\n"
}

// content has a size near one of the buffers, and looks like HTML, so that a guessed type would show.
func (d dice) content() string {
	content := make([]byte, pick(d, 0, 1, 100, 2048, 4097, smallBody, smallBody+1, bufferSize, 300_000))
	rand.NewChaCha8([32]byte{byte(d.Uint32())}).Read(content)
	copy(content, "<html>")
	return string(content)
}

func (d dice) body(chunked bool) (headers []string, body string) {
	content := d.content()
	if !chunked {
		return []string{fmt.Sprint("Content-Length: ", len(content))}, content
	}
	var chunks strings.Builder
	for content != "" {
		size := 1 + d.IntN(len(content))
		fmt.Fprintf(&chunks, pick(d, "%x", "%X", "0%x", "%x;a=b")+"\r\n%s\r\n", size, content[:size])
		content = content[size:]
	}
	headers, trailer := []string{"Transfer-Encoding: chunked"}, ""
	if d.oneIn(3) {
		headers, trailer = append(headers, "Trailer: X-Sum"), "X-Sum: 1\r\n"+pick(d, "", "X-Unannounced: 2\r\n")
	}
	return headers, chunks.String() + "0\r\n" + trailer + "\r\n"
}

// transmit writes data in a few parts, with pauses.
func (d dice) transmit(conn net.Conn, data string) {
	for range d.IntN(3) {
		size := d.IntN(len(data) + 1)
		conn.Write([]byte(data[:size]))
		data = data[size:]
		<-time.After(pick(d, 0, time.Millisecond, 20*time.Millisecond))
	}
	conn.Write([]byte(data))
}
