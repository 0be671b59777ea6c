package builtin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/calls"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/text"
)

// MarathonClient calls Marathon's API. A refusal is a *Refusal; cli.IsNotFound recognizes those with the status 404.
type MarathonClient struct{ cli.Service }

// Call sends JSON, and passes the response to Decode unless result is nil. Responses to changes can be empty.
func (c MarathonClient) Call(ctx context.Context, method, path string, body, result any) error {
	answer, err := c.Send(ctx, method, path, body)
	if refused, is := errors.AsType[*cli.ServiceError](err); is {
		return withExitStatus(decodeRefusal(refused.Status, rest.Refusal(err)))
	}
	if err != nil || result == nil || len(answer) == 0 && method != http.MethodGet {
		return err
	}
	if err := Decode(answer, result); err != nil {
		return fmt.Errorf("%s is not a Marathon API: %w", c.Name()+path, err)
	}
	return nil
}

func withExitStatus(refusal *Refusal) error {
	switch refusal.response.StatusCode {
	case http.StatusNotFound:
		return cli.NotFound(refusal)
	case http.StatusUnauthorized, http.StatusForbidden:
		return cli.Refused(refusal)
	}
	return refusal
}

// RefusalOf returns the error that Call returns for a refusal of the scheduler.
func RefusalOf(refused *pb.Refused) error {
	body := map[string]any{"message": refused.Message}
	var details, deployments []any
	for _, problem := range refused.Details {
		details = append(details, map[string]any{"path": problem.Path, "errors": problem.Errors})
	}
	for _, id := range refused.Deployments {
		deployments = append(deployments, map[string]any{"id": id})
	}
	body["details"], body["deployments"] = details, deployments
	response := &rest.Error{StatusCode: int(refused.Status), Status: http.StatusText(int(refused.Status))}
	response.Body, _ = json.Marshal(body) // It consists of texts.
	return withExitStatus(decodeRefusal(response.Status, response))
}

// Get reads a resource.
func (c MarathonClient) Get(ctx context.Context, path string, result any) error {
	return c.Call(ctx, http.MethodGet, path, nil, result)
}

// Unsupported explains the error of an instance that doesn't have an endpoint; nil for other errors. The limitation
// completes a sentence about the instance: "can't move instances".
func (c MarathonClient) Unsupported(err error, limitation string) error {
	if rest.CodeOf(err) != calls.CodeUnknownPath {
		return nil
	}
	return fmt.Errorf("%s %s: it isn't Troupe's Marathon", c.Name(), limitation)
}

// AppPath returns the path of an app, followed by a subresource or a query. Slashes in IDs are not escaped.
func AppPath(id, below string) string {
	return "/v2/apps" + (&url.URL{Path: appid.Absolute(id)}).EscapedPath() + below
}

// Apps returns the apps that a query selects, with the fields that App has.
func Apps[App any](ctx context.Context, c MarathonClient, query string) ([]App, error) {
	var found struct{ Apps []App }
	err := c.Get(ctx, "/v2/apps"+query, &found)
	return found.Apps, err
}

// Refusal is an error response of Marathon. Its text has one line for each mistake.
type Refusal struct {
	// Mistakes are the invalid fields of a definition.
	Mistakes []struct {
		Path   string // such as /container/volumes(0)/content; in a list, it begins with the index: (3)/cmd
		Errors []string
	}
	// Deployments are those that conflict with the change.
	Deployments []struct{ ID string }
	message     string
	response    *rest.Error
}

func (r *Refusal) Error() string { return r.message }
func (r *Refusal) Unwrap() error { return r.response }

func decodeRefusal(status string, response *rest.Error) *Refusal {
	var body struct {
		Message     string
		Details     json.RawMessage
		Deployments []struct{ ID string }
	}
	if json.Unmarshal(response.Body, &body) != nil || body.Message == "" {
		body.Message, body.Details = "marathon returned "+status, nil
		if detail := text.FirstLine(string(response.Body)); detail != "" && !strings.HasPrefix(detail, "<") { // of a master that forwards requests
			body.Message += ": " + cli.Printable(detail)
		}
	}
	r := &Refusal{Deployments: body.Deployments, message: body.Message, response: response}
	if len(body.Details) > 0 && json.Unmarshal(body.Details, &r.Mistakes) != nil {
		r.Mistakes, r.message = nil, r.message+": "+string(body.Details)
	}
	for _, mistake := range r.Mistakes {
		r.message += "\n  " + mistake.Path + ": " + strings.Join(mistake.Errors, "; ")
	}
	return r
}

// RefusesField reports whether a definition was refused because of a field or a part of it, by Marathon or because Marathon
// would ignore it. The path has no indexes: container.volumes.content.
func RefusesField(err error, path string) bool {
	type ignoredField interface {
		error
		Field() string
	}
	if ignored, is := errors.AsType[ignoredField](err); is {
		return ignored.Field() == path
	}
	if refused, is := errors.AsType[*Refusal](err); is {
		for _, mistake := range refused.Mistakes {
			if strings.HasPrefix(listIndex().ReplaceAllString(mistake.Path, "")+"/", "/"+strings.ReplaceAll(path, ".", "/")+"/") {
				return true
			}
		}
	}
	return false
}

var listIndex = pattern.Of(`\(\d+\)`)
