package gateway

import (
	"net/http"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// addCaller sets the field `caller` of a call, with which the scheduler checks the levels in the affected groups. A call
// without this field requires a level in /.
func addCaller(call proto.Message, r *http.Request) error {
	who, name := access.Rights(r), access.Name(r)
	message := call.ProtoReflect()
	switch field := message.Descriptor().Fields().ByName("caller"); {
	case field == nil && access.OnlyReads(r):
		return who.Require(rights.Viewer, "/")
	case field == nil:
		return who.Require(rights.Admin, "/")
	case name != "" || len(who) > 0:
		message.Set(field, protoreflect.ValueOfMessage((&local.Caller{Principal: name, Rights: who}).ProtoReflect()))
	}
	return nil
}

// addAcceptance sets the field `acceptance` of a call that has one, if the request lists the consequences that it accepts.
func addAcceptance(call proto.Message, r *http.Request) {
	message := call.ProtoReflect()
	if field, acceptance := message.Descriptor().Fields().ByName("acceptance"), web.Acceptance(r); field != nil && acceptance != nil {
		message.Set(field, protoreflect.ValueOfMessage(acceptance.ProtoReflect()))
	}
}

// WithLevels adds the levels of a limited user to a response, so that the web UI shows only the buttons that work.
func WithLevels(r *http.Request, response Object) Object {
	if who := access.Of(r); who.IsLimited() {
		response["levels"] = who.Grants()
	}
	return response
}
