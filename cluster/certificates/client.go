package certificates

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/mholt/acmez/v3/acme"
)

// The ACME client repeats requests after a server error, whatever their Retry-After says, and its errors lack the headers
// of the response. Its transport therefore ends a call at such a response, and leaves the pause to the scheduler.

const (
	maxResponse = 1 << 20
	// maxRetryAfter is the period of the longest rate limits of Let's Encrypt.
	maxRetryAfter = 7 * 24 * time.Hour
)

// temporaryError is a failure whose cause is the authority or the account, not the domain.
type temporaryError struct {
	reason     string
	status     int       // of the response; 0 if it isn't a server error or a rate limit
	retryAfter time.Time // zero if the authority has sent none
}

func (e *temporaryError) Error() string { return e.reason }

// client returns a client for one step. Its methods must be used within call.
func (a *Adapter) client() *acme.Client {
	client := *a.Client
	client.Transport = transport{cmp.Or(client.Transport, http.DefaultTransport)}
	return &acme.Client{Directory: a.Directory, HTTPClient: &client, UserAgent: "troupe"}
}

// cancelKey is the key of the context.CancelCauseFunc of a call.
type cancelKey struct{}

// call runs requests to the ACME server. After a response that asks for a pause, it returns a *temporaryError.
func call[T any](ctx context.Context, requests func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	result, err := requests(context.WithValue(ctx, cancelKey{}, cancel))
	if temporary, is := errors.AsType[*temporaryError](context.Cause(ctx)); is && err != nil {
		err = temporary
	}
	return result, err
}

type transport struct{ base http.RoundTripper }

func (t transport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.base.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponse))
	if err != nil {
		return nil, err
	}
	if temporary := temporaryFailure(response, body); temporary != nil {
		request.Context().Value(cancelKey{}).(context.CancelCauseFunc)(temporary)
		return nil, temporary
	}
	complete := *response
	complete.Body = io.NopCloser(bytes.NewReader(body))
	return &complete, nil
}

// temporaryFailure returns nil for a success, and for a refusal that only another request can avoid.
func temporaryFailure(response *http.Response, body []byte) *temporaryError {
	if response.StatusCode < http.StatusBadRequest {
		return nil
	}
	var problem acme.Problem
	_ = json.Unmarshal(body, &problem) // Proxies in front of the server send other formats.
	retryAfter := parseRetryAfter(response.Header.Get("Retry-After"))
	isLimited := response.StatusCode == http.StatusTooManyRequests || problem.Type == acme.ProblemTypeRateLimited
	switch {
	case problem.Type == acme.ProblemTypeUserActionRequired:
		reason := "the ACME server requires an action of the cluster's operator"
		if terms := termsOf(response); terms != "" {
			reason = "the ACME server requires the acceptance of its changed terms of service, " + terms
		}
		if problem.Instance != "" {
			reason += "; visit " + problem.Instance
		}
		return &temporaryError{reason: fmt.Sprintf("%s (%s)", reason, problem.Detail), retryAfter: retryAfter}
	case response.StatusCode >= http.StatusInternalServerError, isLimited && !retryAfter.IsZero():
		reason := fmt.Sprintf("the ACME server responds with status %d: %s", response.StatusCode, cmp.Or(problem.Detail, http.StatusText(response.StatusCode)))
		return &temporaryError{reason: reason, status: response.StatusCode, retryAfter: retryAfter}
	}
	return nil
}

// parseRetryAfter returns the zero time for a missing or invalid header, and for one that asks for no pause.
func parseRetryAfter(header string) time.Time {
	var pause time.Duration
	if seconds, err := strconv.ParseUint(header, 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		pause = time.Duration(seconds) * time.Second
	} else if date, err := http.ParseTime(header); err == nil {
		pause = time.Until(date)
	}
	if pause <= 0 {
		return time.Time{}
	}
	return time.Now().Add(min(pause, maxRetryAfter))
}

// termsOf returns the URL of the terms of service in a response (RFC 8555, 7.3.3); empty if it has none.
func termsOf(response *http.Response) string {
	for link := range strings.SplitSeq(strings.Join(response.Header.Values("Link"), ","), "<") {
		if url, parameters, _ := strings.Cut(link, ">"); strings.Contains(parameters, "terms-of-service") {
			return url
		}
	}
	return ""
}

// problemOf returns the type of the problem that the ACME server has sent; empty for other errors.
func problemOf(err error) string {
	problem, _ := errors.AsType[acme.Problem](err)
	return problem.Type
}
