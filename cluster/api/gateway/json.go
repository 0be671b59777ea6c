package gateway

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"net/http"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/cluster/api/web"
)

// Object is a JSON object under construction.
type Object map[string]any

// ObjectOf converts a message with all its fields.
func ObjectOf(m proto.Message) Object {
	text, err := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(m)
	if err != nil {
		return Object{"message": err.Error()} // Can't happen, because all messages from the scheduler can be converted.
	}
	// The text is valid. The decoder is twice as fast as json.Unmarshal into a map.
	shown := make(Object, m.ProtoReflect().Descriptor().Fields().Len())
	fields := jsontext.NewDecoder(bytes.NewBuffer(withNumbers(text, m.ProtoReflect())), jsontext.AllowDuplicateNames(true))
	for fields.ReadToken(); fields.PeekKind() == '"'; {
		token, _ := fields.ReadToken()
		name := token.String()
		value, _ := fields.ReadValue()
		shown[name] = json.RawMessage(value.Clone())
	}
	return shown
}

// largestBody is the maximum size of a request. A definition has a few kilobytes.
const largestBody = 16 << 20

// ReadJSON calls decode with the body of a request, regardless of its Content-Type. If this fails, it sends an error
// and returns false.
func (a *API) ReadJSON(w http.ResponseWriter, r *http.Request, decode func(body []byte) error) bool {
	var err error
	limit := int64(largestBody)
	if isLimited(r) {
		limit = largestLimitedBody
	}
	refusal := web.ReadBody(w, r, limit, func(body []byte) *web.Refusal {
		if len(bytes.TrimSpace(body)) == 0 {
			return web.BadRequest("Please specify data in JSON format")
		}
		if isLimited(r) {
			err = decodeLimited(body, decode)
		} else {
			err = decode(body)
		}
		return nil
	})
	if refusal != nil {
		err = refusal
	}
	if err != nil {
		a.SendError(w, err)
	}
	return err == nil
}

// Describe returns the response for an error: that of a rejection, or an error about the JSON of the request.
func Describe(err error) (status int, message string) {
	if refused, is := errors.AsType[refused](err); is {
		return int(refused.GetStatus()), err.Error()
	}
	if refusal, is := errors.AsType[*web.Refusal](err); is {
		return refusal.Status, refusal.Text
	}
	return http.StatusBadRequest, InWords(err)
}

// InWords returns protobuf's error for invalid JSON without its prefix, which differs randomly between builds.
func InWords(err error) string {
	return strings.TrimSpace(strings.ReplaceAll(strings.TrimPrefix(err.Error(), "proto:"), "\u00a0", " "))
}

// protobuf encodes 64-bit numbers as strings for JavaScript. These APIs encode all numbers as numbers, because typed
// clients would otherwise fail to parse them.

// withNumbers converts these strings in the JSON of a message back to numbers.
func withNumbers(text json.RawMessage, of protoreflect.Message) json.RawMessage {
	if !hasLongNumbers(of) {
		return text
	}
	fields := map[string]json.RawMessage{}
	json.Unmarshal(text, &fields) // valid, because it was generated from a message
	of.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		name := field.JSONName()
		switch {
		case isLongNumber(field):
			fields[name] = bytes.Trim(fields[name], `"`)
		case !holdsMessages(field):
		case field.IsList():
			var members []json.RawMessage
			json.Unmarshal(fields[name], &members)
			for i := range members {
				members[i] = withNumbers(members[i], value.List().Get(i).Message())
			}
			fields[name] = web.PlainJSON(members)
		default:
			fields[name] = withNumbers(fields[name], value.Message())
		}
		return true
	})
	return web.PlainJSON(fields)
}

func hasLongNumbers(m protoreflect.Message) (found bool) {
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case isLongNumber(field):
			found = true
		case !holdsMessages(field):
		case field.IsList():
			for i := range value.List().Len() {
				found = found || hasLongNumbers(value.List().Get(i).Message())
			}
		default:
			found = hasLongNumbers(value.Message())
		}
		return !found
	})
	return found
}

func isLongNumber(field protoreflect.FieldDescriptor) bool {
	return !field.IsList() && !field.IsMap() && (field.Kind() == protoreflect.Int64Kind || field.Kind() == protoreflect.Uint64Kind)
}

// holdsMessages returns false for maps, because none here contains 64-bit numbers.
func holdsMessages(field protoreflect.FieldDescriptor) bool {
	return !field.IsMap() && field.Message() != nil && field.Message().FullName().Parent() != "google.protobuf"
}
