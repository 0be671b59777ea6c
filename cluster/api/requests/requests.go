// Package requests forwards HTTP requests to a scheduler, which implements its own API; see framework.Requesting.
package requests

import (
	"net/http"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
)

// largestBody is in bytes.
const largestBody = 16 << 20

// Handler returns a handler that forwards requests to a scheduler. It doesn't authenticate clients, so wrap it in a
// handler that does. It only rejects requests from web pages of other servers, which could otherwise access the user's
// network through a browser.
func Handler(messenger actors.Messenger, scheduler actors.PID) http.Handler {
	return http.NewCrossOriginProtection().Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request := &local.HandleRequest{Method: r.Method, Path: r.URL.Path, Query: r.URL.RawQuery}
		refusal := web.ReadBody(w, r, largestBody, func(body []byte) *web.Refusal {
			request.Body = append(request.Body, body...)
			return nil
		})
		if refusal != nil {
			web.Value(w, refusal.Status, problem{refusal.Text})
			return
		}
		received, err := gateway.AskStarted(r.Context(), messenger, scheduler, request, func(answer actors.Message) (starting bool) {
			handled, _ := answer.(*local.RequestHandled)
			return handled.GetStarting()
		})
		answer, _ := received.(*local.RequestHandled) // A nil response has the status 0, which is invalid.
		switch {
		case err != nil:
			web.Value(w, http.StatusServiceUnavailable, problem{"the framework doesn't respond: " + err.Error()})
		case len(answer.GetBody()) == 0:
			web.Empty(w, status(answer))
		default:
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status(answer))
			w.Write(answer.GetBody())
		}
	}))
}

// problem is the response for errors, in the format of framework.Refusal.
type problem struct {
	Message string `json:"message"`
}

// status returns the status of the response, or 500 if it is invalid, because net/http would panic.
func status(answer *local.RequestHandled) int {
	if status := int(answer.GetStatus()); status >= http.StatusOK && status <= 999 {
		return status
	}
	return http.StatusInternalServerError
}
