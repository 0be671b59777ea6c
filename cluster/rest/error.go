package rest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/text"
)

// Error is a response that refuses a request.
type Error struct {
	StatusCode int
	Status     string // such as "404 Not Found"
	Header     http.Header
	Body       []byte
	resource   string // host and path, without a password or a query
}

func (e *Error) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("%s returned %s: %.300s", e.resource, e.Status, text.FirstLine(string(e.Body))), ": ")
}

// Text returns the beginning of a plain text body, or the status if there is none.
func (e *Error) Text() string {
	return cmp.Or(string(bytes.TrimSpace(e.Body[:min(len(e.Body), 4096)])), e.Status)
}

// Refusal returns the *Error in the tree of an error; nil if the server has not refused the request.
func Refusal(err error) *Error {
	refused, _ := errors.AsType[*Error](err)
	return refused
}

// StatusOf returns the HTTP status of a refusal; 0 for other errors.
func StatusOf(err error) int {
	if refused := Refusal(err); refused != nil {
		return refused.StatusCode
	}
	return 0
}

// CodeOf returns the code of a refusal, such as calls.CodeNoLeader; empty for other errors, and if it is unknown.
func CodeOf(err error) string {
	refused := Refusal(err)
	if refused == nil {
		return ""
	}
	if code := refused.Header.Get(calls.CodeHeader); code != "" {
		return code
	}
	return codeOfText(refused.StatusCode, string(refused.Body))
}

// codeOfText recognizes the refusals of servers that send no codes: Mesos, Marathon and Chronos. Their texts
// don't change anymore, so a new code needs no case here.
func codeOfText(status int, body string) string {
	has := func(part string) bool { return strings.Contains(body, part) }
	switch missing := status == http.StatusNotFound; {
	case status == http.StatusServiceUnavailable && has("No leader elected"):
		return calls.CodeNoLeader
	case status == http.StatusServiceUnavailable && has("has not finished recovery"):
		return calls.CodeRecovering
	case status == http.StatusConflict && has("in use by a task"):
		return calls.CodeVolumeInUse
	case missing && has("; it was not created, because "):
		return calls.CodeNotCreated
	case missing && (body == "" || strings.HasPrefix(body, "404 ") || has("URI not found") || has(`"Unknown path `)):
		return calls.CodeUnknownPath
	case missing, status == http.StatusBadRequest && has(`' not found"`):
		return calls.CodeNotFound
	}
	return ""
}
