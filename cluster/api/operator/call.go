package operator

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/cluster/api/internal/verbosity"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// This file contains the common code of master and agent for receiving calls and sending responses.

// question is a received call with its response.
type question[Call, Response any] struct {
	w     http.ResponseWriter
	r     *http.Request
	media web.MediaType
	call  *Call
	who   rights.Set // permissions of the client for this call
	// response is sent unless there is a refusal; nil: the response was already sent.
	response *Response
	refusal  *web.Refusal
}

// invalid returns the error for an invalid call, or nil.
func invalid(api string, err error) *web.Refusal {
	if err == nil {
		return nil
	}
	return web.BadRequest("Failed to validate %s::Call: %v", api, err)
}

// isAnswered sends the refusal, if there is one, and reports whether the client has received a response.
func (q *question[Call, Response]) isAnswered() bool {
	if q.refusal != nil {
		q.refusal.Send(q.w)
	}
	return q.refusal != nil || q.response == nil
}

// respond sends the response to a read call of this type. As in Mesos, its JSON includes empty lists, which the JSON of
// messages otherwise omits.
func respond(w http.ResponseWriter, r *http.Request, media web.MediaType, kind string, response proto.Message) {
	if media != web.ApplicationJSON {
		if err := web.Message(w, r, media, response); err != nil {
			web.Refuse(http.StatusInternalServerError, "Failed to encode the response: "+err.Error()).Send(w)
		}
		return
	}
	out := web.NewOutput(w, r, string(media))
	if slices.Contains(listings, kind) {
		name, all := strings.ToLower(kind), response.ProtoReflect()
		out.Text(`{"type":"` + kind + `","` + name + `":`)
		writeLists(all.Get(all.Descriptor().Fields().ByName(protoreflect.Name(name))).Message(), out.Append)
		out.Text("}")
	} else {
		out.Append(func(dst []byte) []byte { return codec.AppendJSON(dst, response) })
	}
	out.Close()
}

// setLoggingLevel handles SET_LOGGING_LEVEL.
func (q *question[Call, Response]) setLoggingLevel(level uint32, duration *mesos.DurationInfo) {
	verbosity.Raise(level, time.Duration(duration.GetNanoseconds()))
	q.done("", nil)
}

// done responds to a call without a result, with an error if its action failed.
func (q *question[Call, Response]) done(what string, err error) {
	if err != nil {
		q.refusal = web.Refuse(http.StatusInternalServerError, "Failed to "+what+": "+err.Error())
		return
	}
	q.response = nil
	web.Empty(q.w, http.StatusOK)
}
