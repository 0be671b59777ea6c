package services

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/version"
)

// ServeHTTP handles /services on the leading master: the list of services, and below it their APIs.
func (d *Directory) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, rest, err := splitServicePath(r.URL)
	if err != nil {
		web.BadRequest("%v", err).Send(w)
		return
	}
	if name == "" {
		if web.Allow(w, r, http.MethodGet, http.MethodHead) {
			web.Value(w, http.StatusOK, map[string]any{"services": d.Find(access.Rights(r))})
		}
		return
	}
	if !d.Access.Require(w, r) {
		return
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead && !handler.SameOrigin(w, r) {
		return
	}
	name = d.resolve(access.Rights(r), name)
	to := Service{Name: name, Kind: d.KindByName(name)}
	all := d.Find(nil)
	if place := slices.IndexFunc(all, func(one Service) bool { return one.Name == name }); place >= 0 {
		to = all[place]
	} else if mayUse(access.Rights(r), name, to.Kind) { // Other users must not learn whether it exists.
		text := "There is no service '" + name + "'. A service is a connected framework whose principal is in --service_principals of the masters"
		web.Refuse(http.StatusNotFound, text).WithCode(codeNoService).Send(w)
		return
	}
	path, _ := url.PathUnescape(rest) // splitServicePath has validated it
	r, done, err := d.Access.Admit(r, access.Service{Name: name, Principal: to.principal, Groups: to.Kind != ""}, path)
	if err != nil {
		web.Refuse(http.StatusForbidden, err.Error()).Send(w)
		return
	}
	defer done()
	d.forward(w, r, to, rest)
}

// codeNoService distinguishes a disconnected service from an object that the service doesn't have.
const codeNoService = "no_service"

// splitServicePath returns the name of the service and the escaped path of its API.
func splitServicePath(from *url.URL) (name, rest string, err error) {
	_, below, _ := strings.Cut(from.EscapedPath(), "/services")
	name, rest, _ = strings.Cut(strings.TrimPrefix(below, "/"), "/")
	if name, err = url.PathUnescape(name); err != nil {
		return "", "", err
	}
	// The address of a service can contain a path of a proxy, which a client must not leave.
	plain, err := url.PathUnescape(rest)
	if err == nil && slices.ContainsFunc(strings.FieldsFunc(plain, func(c rune) bool { return c == '/' || c == '\\' }), isDots) {
		err = errors.New("the path contains '.' or '..'")
	}
	return name, rest, err
}

func isDots(segment string) bool { return segment == "." || segment == ".." }

// Only these headers pass between clients and services. The others belong to the connection with the master, such as
// cookies, or could be forged.
var (
	headersToService = []string{
		"Accept", "Accept-Language", "Content-Type", "Content-Encoding", "If-Match", "If-None-Match", "If-Modified-Since", "Last-Event-Id", "Traceparent", "Tracestate",
		"Troupe-Expect", version.Header, calls.CodeHeader, calls.AcceptHeader,
	}
	headersFromService = []string{
		"Allow", "Cache-Control", "Content-Type", "Content-Encoding", "Etag", "Last-Modified", "Marathon-Deployment-Id", "Retry-After", "Vary", version.Header,
		calls.CodeHeader,
	}
)

func copyHeaders(to, from http.Header, names []string) {
	for _, name := range names {
		if values := from[name]; len(values) > 0 {
			to[name] = values
		}
	}
}

func (d *Directory) forward(w http.ResponseWriter, r *http.Request, to Service, rest string) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	request, err := serviceRequest(ctx, r, to, rest)
	if err != nil {
		web.Refuse(http.StatusBadGateway, "The service "+to.Name+" has an invalid address: "+err.Error()).Send(w)
		return
	}
	if err := d.Access.Forward(r, request, to.principal); err != nil {
		web.Refuse(http.StatusForbidden, err.Error()).Send(w)
		return
	}
	// Otherwise, the header of the response closes the body while the transport checks its end, which aborts the response.
	http.NewResponseController(w).EnableFullDuplex()
	timeout := time.AfterFunc(responseTimeout, cancel)
	answer, err := d.Transport.RoundTrip(request) // without redirects, which could lead anywhere
	timeout.Stop()
	if err != nil {
		text := "The service " + to.Name + " at " + request.URL.Host + " doesn't respond: " + handler.Reason(ctx, err)
		web.Refuse(http.StatusBadGateway, text+". Check that it is running and that this master can reach it.").Send(w)
		return
	}
	defer answer.Body.Close()
	switch {
	case answer.StatusCode == http.StatusUnauthorized: // The browser must not ask for the password of the service.
		web.Refuse(http.StatusBadGateway, "The service "+to.Name+" rejected the master's token. It needs a credential that the masters know, as docs/operations/security.md describes.").Send(w)
		return
	case answer.StatusCode >= http.StatusMultipleChoices && answer.StatusCode < http.StatusBadRequest && answer.StatusCode != http.StatusNotModified:
		web.Refuse(http.StatusBadGateway, "The service "+to.Name+" redirects to another address. Try again when its leader has registered.").Send(w)
		return
	}
	header := w.Header()
	copyHeaders(header, answer.Header, headersFromService)
	// Browsers must not treat the response as a page of the master.
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Content-Security-Policy", "sandbox; default-src 'none'")
	w.WriteHeader(answer.StatusCode)
	web.Long(w, r)
	if answer.ContentLength < 0 { // The client of a stream must not wait for the first event.
		http.NewResponseController(w).Flush()
	}
	if err := web.CopyLive(w, answer.Body); err != nil {
		panic(http.ErrAbortHandler) // so that the client notices an incomplete response
	}
}

// serviceRequest returns the request to a service, without credentials.
func serviceRequest(ctx context.Context, r *http.Request, to Service, rest string) (*http.Request, error) {
	target, err := url.Parse(to.URL)
	if err != nil {
		return nil, errors.New("it can't be parsed")
	}
	if target.Scheme != "http" && target.Scheme != "https" || target.Host == "" {
		return nil, errors.New("expected http://host:port")
	}
	base := strings.TrimRight(target.EscapedPath(), "/") + "/"
	target = &url.URL{Scheme: target.Scheme, Host: target.Host, RawPath: base + rest, RawQuery: r.URL.RawQuery}
	if target.Path, err = url.PathUnescape(target.RawPath); err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, r.Method, target.String(), r.Body)
	if err != nil {
		return nil, err
	}
	if request.ContentLength = r.ContentLength; r.ContentLength == 0 {
		request.Body = nil
	}
	copyHeaders(request.Header, r.Header, headersToService)
	request.Header.Set("User-Agent", "troupe-master")
	return request, nil
}
