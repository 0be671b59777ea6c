package marathon

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/calls"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

type object = gateway.Object

// objectOf converts a message to an object. Like Marathon, it omits empty lists and maps, except for the given ones,
// which clients rely on.
func objectOf(m proto.Message, always ...string) object {
	shown := gateway.ObjectOf(m)
	maps.DeleteFunc(shown, func(name string, value any) bool {
		text, _ := value.(json.RawMessage)
		return (string(text) == "[]" || string(text) == "{}") && !slices.Contains(always, name)
	})
	return shown
}

// definitionJSON returns an app's definition, from which clients can create the same app again. An empty list of ports
// is included, because a missing list means one port.
func definitionJSON(app *pb.App) object {
	always := []string{"labels"}
	if onHost(app) {
		always = append(always, "portDefinitions")
	}
	shown := objectOf(app, always...)
	shown["networks"] = objectsOf(app.Networks)
	if app.Release != nil { // An empty one differs from none.
		shown["release"] = objectOf(app.Release)
	}
	delete(shown, "rules")
	return shown
}

// objectsOf returns an empty list instead of null, which clients may not support.
func objectsOf[M proto.Message](list []M, always ...string) []object {
	return web.Convert(list, func(m M) object { return objectOf(m, always...) })
}

// typeErrors is returned for JSON values with wrong types.
type typeErrors []typeError

func (m typeErrors) Error() string { return m[0].Path + ": " + m[0].Errors[0] }

// placed adds the position in the request to an error.
func placed(at string, err error) error {
	wrong, is := errors.AsType[typeErrors](err)
	if !is {
		return fmt.Errorf("%s: %w", at, err)
	}
	for i := range wrong {
		wrong[i].Path = at + strings.TrimSuffix(wrong[i].Path, "/")
	}
	return wrong
}

func sendError(w http.ResponseWriter, status int, message string) {
	sendFailure(w, web.Refuse(status, message))
}

var errUnknownPath = web.Refuse(http.StatusNotFound, "URI not found").WithCode(calls.CodeUnknownPath)

// sendFailure sends an error with its details.
func sendFailure(w http.ResponseWriter, err error) {
	status, message := gateway.Describe(err)
	body := object{"message": message}
	refused, refusal, wrong := (*pb.Refused)(nil), (*web.Refusal)(nil), typeErrors(nil)
	switch {
	case errors.As(err, &refused):
		if len(refused.Details) > 0 {
			body["details"] = objectsOf(refused.Details)
		}
		if len(refused.Consequences) > 0 {
			body["consequences"] = web.ConsequencesJSON(refused.Consequences)
		}
		if len(refused.Deployments) > 0 {
			body["deployments"] = web.Convert(refused.Deployments, func(id string) object { return object{"id": id} })
		}
	case errors.As(err, &refusal):
	case errors.As(typed(err), &wrong):
		body = object{"message": "Invalid JSON", "details": wrong}
	default:
		body = object{"message": "Invalid JSON", "details": message}
	}
	web.SetCode(w, status, err)
	web.Value(w, status, body)
}

// read decodes the JSON of a request, or sends an error and returns false.
func (g *Gateway) read(w http.ResponseWriter, r *http.Request, decode func(body []byte) error) bool {
	return g.ReadJSON(w, r, func(body []byte) error {
		err := decode(body)
		if err != nil {
			err = cmp.Or(syntaxError(body), err)
		}
		return err
	})
}

func (g *Gateway) readInto(w http.ResponseWriter, r *http.Request, value any) bool {
	return g.read(w, r, func(body []byte) error { return json.Unmarshal(body, value) })
}
