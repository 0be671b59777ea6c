package proxy

import (
	"bytes"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
)

// Package url decodes a whole path if it contains a character such as |, and encodes it differently. This file keeps the
// spelling of the client.

// sentPath returns the path of a URL as the client has written it.
func sentPath(u *url.URL) string {
	if u.RawPath != "" {
		return u.RawPath
	}
	return u.EscapedPath()
}

// escapeSpaces encodes the only character that a path can contain in HTTP/2, but not in a request line.
func escapeSpaces(path string) string { return strings.ReplaceAll(path, " ", "%20") }

// withSentPath returns a request whose path a transport sends unchanged.
func withSentPath(r *http.Request) *http.Request {
	if r.URL.RawPath == "" || r.URL.RawPath == r.URL.EscapedPath() {
		return r
	}
	ctx, target := r.Context(), *r.URL
	target.Opaque = escapeSpaces(target.RawPath)
	switch {
	case !strings.HasPrefix(target.Opaque, "//"):
	case isGRPC(r): // The name of a method can't begin like this, so it is enough to keep the escapes.
		target.Opaque = "/%2F" + target.Opaque[2:]
	default: // Package url would put the scheme in front, so the path gets a marker, which the connection omits.
		target.Opaque = pathMarker + target.Opaque
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
			info.Conn.(*backendConnection).marked.Store(true)
		}})
	}
	r = r.WithContext(ctx)
	r.URL = &target
	return r
}

// pathMarker can't be part of a method, so its first occurrence in a request is the one in front of the path.
const pathMarker = "@"

// Write implements net.Conn.
func (c *backendConnection) Write(data []byte) (int, error) {
	if !c.marked.Load() {
		return c.TCPConn.Write(data)
	}
	before, after, found := bytes.Cut(data, []byte(pathMarker))
	c.marked.Store(!found)
	if n, err := c.TCPConn.Write(slices.Concat(before, after)); err != nil {
		return n, err
	}
	return len(data), nil
}
