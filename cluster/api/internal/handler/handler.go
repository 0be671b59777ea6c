// Package handler contains what the parts of the API of masters and agents share: they read requests, send responses and ask
// actors in the same way.
package handler

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/codec"
)

// Precondition reports whether a request may proceed. Otherwise it responds.
type Precondition func(http.ResponseWriter, *http.Request) bool

// SameOrigin is a Precondition that refuses the requests of other web sites.
func SameOrigin(w http.ResponseWriter, r *http.Request) bool {
	if !access.SameOrigin(r) {
		web.Refuse(http.StatusForbidden, "Requests of other web sites are not allowed").Send(w)
		return false
	}
	return true
}

// NameBelow returns the part of a request's path after its endpoint.
func NameBelow(r *http.Request, endpoint string) string {
	_, name, _ := strings.Cut(r.URL.Path, endpoint)
	return strings.TrimPrefix(name, "/")
}

const maxSmallBody = 32 << 10

// ReadMessage decodes a small body in JSON.
func ReadMessage(w http.ResponseWriter, r *http.Request, into proto.Message) error {
	refusal := web.ReadBody(w, r, maxSmallBody, func(body []byte) *web.Refusal {
		if err := codec.UnmarshalJSON(body, into); err != nil {
			return web.BadRequest("invalid JSON: %v", err)
		}
		return nil
	})
	if refusal != nil {
		return refusal
	}
	return nil
}

// SendMessage responds with a message in JSON.
func SendMessage(w http.ResponseWriter, r *http.Request, message proto.Message) {
	web.JSON(w, r, web.NewBody(codec.AppendJSON(nil, message)))
}

// Forbid returns a *web.Refusal with the status 403.
func Forbid(err error) error { return web.Refuse(http.StatusForbidden, err.Error()) }

// IsConfidential reports whether a response stays on this host, or is encrypted.
func IsConfidential(r *http.Request) bool {
	if r.TLS != nil {
		return true
	}
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}
	own, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return client.Addr().Unmap().IsLoopback() || own != nil && own.AddrPort().Addr().Unmap() == client.Addr().Unmap()
}

// Reason returns the cause of a failed request. It omits the address, which the caller's message already contains.
func Reason(ctx context.Context, err error) string {
	if ctx.Err() != nil {
		return "timeout"
	}
	if inner := errors.Unwrap(err); inner != nil {
		return inner.Error()
	}
	return err.Error()
}

// Permitted reports whether refusal is nil. Otherwise it sends the refusal, by default with the status 403.
func Permitted(w http.ResponseWriter, refusal error) bool {
	if complete, is := refusal.(*web.Refusal); is {
		complete.Send(w)
	} else if refusal != nil {
		web.Refuse(http.StatusForbidden, refusal.Error()).Send(w)
	}
	return refusal == nil
}

// Ask returns an actor's response, which must arrive within a timeout.
func Ask[Response actors.Message](ctx context.Context, messenger actors.Messenger, actor actors.PID, request actors.Message, timeout time.Duration) (Response, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	reply, err := messenger.Ask(ctx, actor, request)
	response, ok := reply.(Response)
	if err == nil && !ok {
		err = errors.New("unexpected response")
	}
	return response, err
}

// loadTimeout limits the wait of AskWhenLoaded.
const loadTimeout = 5 * time.Second

// AskWhenLoaded repeats a request while the actor responds with calls.NotLoaded. The alerter and the snapshotter do so until they have
// read their entries, a moment after the master has recovered.
func AskWhenLoaded(ctx context.Context, messenger actors.Messenger, actor actors.PID, request actors.Message) (actors.Message, error) {
	for began := time.Now(); ; {
		answer, err := messenger.Ask(ctx, actor, request)
		response, _ := answer.(interface{ GetError() string })
		if response == nil || response.GetError() != calls.NotLoaded || time.Since(began) > loadTimeout || !sleep.For(ctx, loadTimeout/100) {
			return answer, err
		}
	}
}
