package imageapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/images"
)

// Repository is a client of the OCI distribution API. That of go-containerregistry can neither continue an upload nor follow a
// failover.
type Repository struct {
	Leader cli.Endpoint
	Name   string
}

func (r Repository) path(kind, reference string) string {
	return path.Join(images.DistributionPath, r.Name, kind) + "/" + reference
}

// send sends a request whose response has no useful body.
func (r Repository) send(ctx context.Context, method, path string, body io.Reader, headers map[string]string) (http.Header, error) {
	response, header, err := r.Leader.AskWith(ctx, method, path, body, "application/octet-stream", headers)
	if err != nil && rest.Refusal(err) == nil {
		return nil, connectionError{err}
	} else if err != nil {
		return nil, explain(err, path)
	}
	return header, response.Close()
}

// connectionError means that a request got no response.
type connectionError struct{ error }

func (e connectionError) Unwrap() error { return e.error }

// read decodes a manifest or a configuration, and also returns its content.
func (r Repository) read(ctx context.Context, kind, digest string, into any) ([]byte, error) {
	response, err := r.Leader.Ask(ctx, http.MethodGet, r.path(kind, digest), nil,
		string(types.OCIManifestSchema1+","+types.DockerManifestSchema2))
	if err != nil {
		return nil, err
	}
	defer response.Close()
	content, err := io.ReadAll(io.LimitReader(response, maxDocument))
	if err != nil {
		return nil, err
	}
	return content, json.Unmarshal(content, into)
}

// has reports whether it is certain that the repository has a blob. An upload reports the reason of a failure.
func (r Repository) has(ctx context.Context, blob v1.Hash) bool {
	_, err := r.send(ctx, http.MethodHead, r.path("blobs", blob.String()), nil, nil)
	return err == nil
}

func waitingForMasters() string { return "waiting for the masters; a push needs a majority of them" }

// CheckPush returns an error if the masters would refuse any push, so that the user doesn't wait for a build first.
func (r Repository) CheckPush(ctx context.Context) error {
	defer cli.ShowActivity(waitingForMasters)()
	return retry(ctx, func() (bool, error) {
		location, err := r.beginUpload(ctx)
		if err == nil {
			_, _ = r.send(ctx, http.MethodDelete, location, nil, nil) // It also expires.
		}
		return false, err
	})
}

func (r Repository) beginUpload(ctx context.Context) (location string, err error) {
	header, err := r.send(ctx, http.MethodPost, r.path("blobs/uploads", ""), nil, nil)
	return header.Get("Location"), err
}

func (r Repository) putManifest(ctx context.Context, reference string, mediaType types.MediaType, content []byte) error {
	return retry(ctx, func() (bool, error) {
		_, err := r.send(ctx, http.MethodPut, r.path("manifests", reference), bytes.NewReader(content), map[string]string{"Content-Type": string(mediaType)})
		return false, err
	})
}

// retry repeats an attempt after errors of the network and during failovers, as long as it makes progress.
func retry(ctx context.Context, attempt func() (advanced bool, err error)) error {
	var deadline time.Time
	for failures := 0; ; failures++ {
		advanced, err := attempt()
		if advanced || deadline.IsZero() {
			deadline = time.Now().Add(cli.FailoverTime)
		}
		if err == nil || !isTemporary(err) || time.Now().After(deadline) {
			return err
		}
		if !sleep.For(ctx, backoff.Nth(failures, 50*time.Millisecond, time.Second)) {
			return context.Cause(ctx)
		}
	}
}

func isTemporary(err error) bool {
	status := rest.StatusOf(err)
	return errors.Is(err, errUploadChanged) || errors.As(err, new(connectionError)) || status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout
}

// Call sends a request to one of Troupe's own endpoints for images. body can be nil.
func Call(ctx context.Context, leader cli.Endpoint, method, path string, body, result any) error {
	var content io.Reader
	if body != nil {
		encoded, err := json.Marshal(body)
		if err != nil {
			return err
		}
		content = bytes.NewReader(encoded)
	}
	err := leader.Exchange(ctx, method, path, content, result)
	if rest.CodeOf(err) == calls.CodeUnknownPath {
		return cli.NotFound(errors.New("this cluster can't store images; upgrade its masters, or use a registry"))
	}
	return explain(err, path)
}

// List returns the images in the groups of the user.
func List(ctx context.Context, leader cli.Endpoint) (all images.List, err error) {
	err = Call(ctx, leader, http.MethodGet, images.Path, nil, &all)
	return all, err
}

// explain reduces a refusal to its message.
func explain(err error, path string) error {
	var body struct{ Errors []struct{ Message string } }
	if refused := rest.Refusal(err); refused != nil && json.Unmarshal(refused.Body, &body) == nil && len(body.Errors) > 0 {
		return builtin.WithReason(err, body.Errors[0].Message)
	}
	return builtin.WithReasonOnly(err, path)
}
