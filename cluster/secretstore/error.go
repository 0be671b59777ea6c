package secretstore

import (
	"errors"
	"fmt"
	"net/http"
)

// Error is a refusal of the store, with the HTTP status that carries it from the master to a Client.
type Error struct {
	Status int
	Text   string
}

// Errors for errors.Is, which compares the status.
var (
	// ErrNotFound means that the secret doesn't exist.
	ErrNotFound = &Error{http.StatusNotFound, "no such secret"}
	// ErrUnavailable means that a later request may succeed, such as after a failover.
	ErrUnavailable = &Error{http.StatusServiceUnavailable, "secrets are unavailable"}
	// ErrConflict means that an operator must act first, such as by importing the data key.
	ErrConflict = &Error{http.StatusConflict, "currently not possible"}
)

func (e *Error) Error() string { return e.Text }

// Is reports whether the target has the same status.
func (e *Error) Is(target error) bool {
	other, is := errors.AsType[*Error](target)
	return is && other.Status == e.Status
}

func refuse(status int, format string, args ...any) *Error {
	return &Error{status, fmt.Sprintf(format, args...)}
}
