// Package reverseproxy keeps an httputil.ReverseProxy from aborting the responses to requests with a body.
package reverseproxy

import (
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
)

// LimitBody ends the body of an outgoing request at its declared length. Call it in the proxy's Rewrite function.
//
// After sending a body, the transport reads it once more to check its end. If the response has begun by then, the proxy's server has
// closed the incoming body, so this read would fail and abort the response.
func LimitBody(out *http.Request) {
	if out.ContentLength > 0 {
		out.Body = io.NopCloser(io.LimitReader(out.Body, out.ContentLength))
	}
}

// To is httputil.NewSingleHostReverseProxy with LimitBody.
func To(target *url.URL) *httputil.ReverseProxy {
	proxy := httputil.NewSingleHostReverseProxy(target)
	direct := proxy.Director
	proxy.Director = func(out *http.Request) {
		direct(out)
		LimitBody(out)
	}
	return proxy
}
