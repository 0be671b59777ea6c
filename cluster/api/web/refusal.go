package web

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/troupe-project/troupe/messages/calls"
)

// Refusal is an error response with its status and text.
type Refusal struct {
	Status int
	Text   string
	code   string // empty: the name of the status
}

func (r *Refusal) Error() string { return fmt.Sprintf("%d: %s", r.Status, r.Text) }

// GetCode returns the code for calls.CodeHeader; empty if the status says it all.
func (r *Refusal) GetCode() string { return r.code }

// Refuse returns a Refusal. Without a text, it has the default text of libprocess, such as "404 Not Found.".
func Refuse(status int, text string) *Refusal {
	if text == "" {
		text = fmt.Sprintf("%d %s.", status, http.StatusText(status))
	}
	return &Refusal{Status: status, Text: text}
}

// WithCode returns a copy with a code of package calls.
func (r Refusal) WithCode(code string) *Refusal {
	r.code = code
	return &r
}

// BadRequest returns a Refusal with status 400.
func BadRequest(format string, args ...any) *Refusal {
	return &Refusal{Status: http.StatusBadRequest, Text: fmt.Sprintf(format, args...)}
}

// Unavailable returns a Refusal with status 503.
func Unavailable(text string) *Refusal { return Refuse(http.StatusServiceUnavailable, text) }

// NoLeader returns the response of a master that knows no leader. The details follow the text of Mesos.
func NoLeader(details string) *Refusal {
	return Unavailable("No leader elected" + details).WithCode(calls.CodeNoLeader)
}

// Recovering returns the response of a daemon, "Master" or "Agent", that has just started.
func Recovering(daemon string) *Refusal {
	return Unavailable(daemon + " has not finished recovery").WithCode(calls.CodeRecovering)
}

// NotFound returns the response for an unknown path.
func NotFound() *Refusal { return Refuse(http.StatusNotFound, "").WithCode(calls.CodeUnknownPath) }

// Send sends the response.
func (r *Refusal) Send(w http.ResponseWriter) {
	SetCode(w, r.Status, r)
	Text(w, r.Status, r.Text)
}

// EnableCodes lets the response have calls.CodeHeader if the request has it. Call it before any handler.
func EnableCodes(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get(calls.CodeHeader) != "" {
		w.Header()[calls.CodeHeader] = nil // A header without values isn't sent.
	}
}

// coded is an error with the code of its refusal, such as a scheduler's message Refused.
type coded interface {
	error
	GetCode() string
}

// SetCode adds the code of an error to its response, if EnableCodes allows that. The default is the name of the status.
func SetCode(w http.ResponseWriter, status int, err error) {
	if _, enabled := w.Header()[calls.CodeHeader]; !enabled {
		return
	}
	code := strings.ReplaceAll(strings.ToLower(http.StatusText(status)), " ", "_")
	if specific, is := errors.AsType[coded](err); is && specific.GetCode() != "" {
		code = specific.GetCode()
	}
	w.Header().Set(calls.CodeHeader, code)
}
