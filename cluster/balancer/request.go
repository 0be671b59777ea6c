package balancer

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// This file builds the request that an instance receives.

// sentPath returns the path of a URL as the client has written it. Package url decodes a whole path if it contains a
// character such as |, and encodes it differently.
func sentPath(u *url.URL) string {
	if u.RawPath != "" {
		return u.RawPath
	}
	return u.EscapedPath()
}

// escapeSpaces encodes the only character that a target can contain in HTTP/2, but not in a request line.
func escapeSpaces(target string) string { return strings.ReplaceAll(target, " ", "%20") }

// isWellFormed reports whether HTTP/1 can carry a request. The server of HTTP/2 doesn't check these fields.
func isWellFormed(r *http.Request) bool {
	return r.ProtoMajor == 1 || httpguts.ValidHeaderFieldName(r.Method) && httpguts.ValidHostHeader(r.Host)
}

// isHopByHop reports whether a field is only for one connection (RFC 9110, 7.6.1). connection is the header Connection.
func isHopByHop(name string, connection []string) bool {
	switch name {
	case "Connection", "Proxy-Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Te", "Trailer", "Transfer-Encoding", "Upgrade":
		return true
	}
	return httpguts.HeaderValuesContainsToken(connection, name)
}

// isForwarding reports whether apps trust a header to come from a proxy. Many of them treat _ as -.
func isForwarding(name string) bool {
	if !strings.HasPrefix(name, "X") {
		return name == "Forwarded"
	}
	name = strings.ReplaceAll(strings.ToLower(name), "_", "-")
	return strings.HasPrefix(name, "x-forwarded-") || name == "x-real-ip"
}

// upgradeOf returns the protocol to which a message switches; empty if it doesn't. It ignores h2c, because the requests in such a
// tunnel would bypass routes, passwords and the access log.
func upgradeOf(header http.Header) string {
	if !httpguts.HeaderValuesContainsToken(header["Connection"], "Upgrade") || strings.Contains(strings.ToLower(header.Get("Upgrade")), "h2") {
		return ""
	}
	return header.Get("Upgrade")
}

// fields calls add for the header that the chosen instance receives, except for Host and the fields that delimit the body.
// It replaces what the client claims about its connection.
func (x *exchange) fields(add func(name, value string)) {
	header := x.request.Header
	connection := header["Connection"]
	for name, values := range header {
		if name != "Host" && name != "Content-Length" && !isHopByHop(name, connection) && !isForwarding(name) {
			for _, value := range values {
				add(name, value)
			}
		}
	}
	if httpguts.HeaderValuesContainsToken(header["Te"], "trailers") {
		add("Te", "trailers")
	}
	if protocol := upgradeOf(header); protocol != "" {
		add("Connection", "Upgrade")
		add("Upgrade", protocol)
	}
	client := x.client.String()
	add("X-Forwarded-For", client)
	add("X-Forwarded-Host", x.request.Host)
	add("X-Forwarded-Proto", x.client.scheme())
	add("X-Real-Ip", client)
	if x.rules.StripPath {
		add("X-Forwarded-Prefix", x.rules.Path)
	}
}

func (x *exchange) path() string { return escapeSpaces(x.rules.ForwardedPath(sentPath(x.request.URL))) }

// writeHead writes the request in HTTP/1.1, up to its body. The server has rejected line breaks in all of its parts.
func (x *exchange) writeHead(to *bufio.Writer) {
	write := func(parts ...string) {
		for _, part := range parts {
			to.WriteString(part)
		}
	}
	field := func(name, value string) { write(name, ": ", value, "\r\n") }
	r := x.request
	if write(r.Method, " ", x.path()); r.URL.ForceQuery || r.URL.RawQuery != "" {
		write("?", escapeSpaces(r.URL.RawQuery))
	}
	write(" HTTP/1.1\r\n")
	field("Host", r.Host)
	x.fields(field)
	switch {
	case r.ContentLength < 0:
		field("Transfer-Encoding", "chunked")
		for _, name := range x.body.announced {
			field("Trailer", name)
		}
	case r.ContentLength > 0, r.Method == http.MethodPost, r.Method == http.MethodPut, r.Method == http.MethodPatch:
		field("Content-Length", strconv.FormatInt(r.ContentLength, 10))
	}
	write("\r\n")
}

func isGRPC(r *http.Request) bool {
	if r.ProtoMajor == 1 {
		return false
	}
	rest, found := strings.CutPrefix(r.Header.Get("Content-Type"), "application/grpc")
	return found && !strings.HasPrefix(rest, "-web")
}

// grpcRequest returns the request for the transport of HTTP/2.
func (x *exchange) grpcRequest() *http.Request {
	r, path := x.request, x.path()
	if strings.HasPrefix(path, "//") { // Package url would put the scheme in front. The name of a method can't begin like this.
		path = "/%2F" + path[2:]
	}
	out := &http.Request{
		Method: r.Method, URL: &url.URL{Scheme: "http", Host: "instance", Opaque: path, RawQuery: r.URL.RawQuery}, Host: r.Host,
		Header: http.Header{}, ContentLength: r.ContentLength,
	}
	if x.fields(out.Header.Add); out.Header["User-Agent"] == nil {
		out.Header["User-Agent"] = nil // Otherwise, the transport sends its own.
	}
	if x.body != nil {
		out.Body, out.Trailer = x.body, x.body.trailer
	} else if len(x.content) > 0 {
		out.Body = io.NopCloser(bytes.NewReader(x.content))
	}
	return out.WithContext(r.Context())
}
