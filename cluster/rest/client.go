// Package rest is the HTTP client with which commands and daemons call masters, agents, Marathon and Chronos.
//
//	masters := rest.Client{HTTP: client, Leader: findLeader}
//	_, err := masters.Call(ctx, http.MethodGet, "/masters", nil, &found)
//	if rest.CodeOf(err) == calls.CodeNoLeader { … }
//
// The client sends each request once. Timeouts and retries belong to the caller.
package rest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"

	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/consequence"
)

// Client sends requests to one server, or to the current leader.
type Client struct {
	// HTTP has the TLS settings, and often the credentials; nil: http.DefaultClient.
	HTTP *http.Client
	// URL precedes the paths of requests.
	URL string
	// Leader returns the URL before each request; nil: URL is used.
	Leader func(context.Context) (string, error)
	// Header is added to each request.
	Header http.Header
	// Limit is the maximum size of a response of Call in bytes; 0: 16 MB.
	Limit int64
}

const (
	defaultLimit = 16 << 20
	// refusalLimit is enough for the mistakes in a large list of definitions.
	refusalLimit = 4 << 20
)

// Open sends a request and returns a response whose body the caller must close, or an *Error for a status from 300.
// The path can contain a query. The body is nil, a []byte, an io.Reader, or a value to be sent as JSON.
func (c Client) Open(ctx context.Context, method, path string, body any) (*http.Response, error) {
	request, err := c.request(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	response, err := cmp.Or(c.HTTP, http.DefaultClient).Do(request)
	if err != nil || response.StatusCode < http.StatusMultipleChoices {
		return response, err
	}
	defer response.Body.Close()
	content, _ := io.ReadAll(io.LimitReader(response.Body, refusalLimit)) // An incomplete message is still useful.
	return nil, &Error{
		StatusCode: response.StatusCode, Status: response.Status, Header: response.Header, Body: content,
		resource: request.URL.Host + request.URL.Path,
	}
}

// Call is like Open, but reads the response, and returns its header, also that of a refusal. The body is stored in result,
// which is a *[]byte, a value for JSON, or nil to ignore it. A response with the status 204 leaves the result unchanged.
func (c Client) Call(ctx context.Context, method, path string, body, result any) (http.Header, error) {
	response, err := c.Open(ctx, method, path, body)
	if refused := Refusal(err); refused != nil {
		return refused.Header, err
	} else if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if result == nil || response.StatusCode == http.StatusNoContent {
		return response.Header, nil
	}
	content, err := io.ReadAll(http.MaxBytesReader(nil, response.Body, cmp.Or(c.Limit, defaultLimit)))
	if _, tooLong := err.(*http.MaxBytesError); tooLong {
		err = fmt.Errorf("it exceeds %d bytes", len(content))
	}
	if raw, isRaw := result.(*[]byte); isRaw && err == nil {
		*raw = content
	} else if err == nil {
		err = json.Unmarshal(content, result)
	}
	if err != nil {
		return response.Header, fmt.Errorf("read the response: %w", err)
	}
	return response.Header, nil
}

func (c Client) request(ctx context.Context, method, path string, body any) (request *http.Request, err error) {
	if c.Leader != nil {
		if c.URL, err = c.Leader(ctx); err != nil {
			return nil, fmt.Errorf("find the leading master: %w", err)
		}
	}
	header := http.Header{calls.CodeHeader: {"?"}}
	if acceptance, isSet := ctx.Value(acceptanceKey{}).(*consequence.Acceptance); isSet && method != http.MethodGet {
		header.Set(calls.AcceptHeader, acceptance.Header())
	}
	var content io.Reader
	switch body := body.(type) {
	case nil:
	case io.Reader:
		content = body
	case []byte:
		content = bytes.NewReader(body)
	default:
		encoded, err := json.Marshal(body)
		if err != nil {
			return nil, err
		}
		content = bytes.NewReader(encoded)
		header.Set("Content-Type", "application/json")
	}
	if request, err = http.NewRequestWithContext(ctx, method, strings.TrimSuffix(c.URL, "/")+path, content); err != nil {
		return nil, err
	}
	if section, hasSize := body.(*io.SectionReader); hasSize {
		request.ContentLength = section.Size()
	}
	header.Set(calls.ProgramHeader, "1")
	maps.Copy(header, c.Header)
	request.Header = header
	return request, nil
}
