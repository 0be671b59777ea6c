package marathon

import (
	"net/http"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/images"
)

// images handles /v2/images, which Marathon doesn't have. GET returns the stored definitions with pushed images, and POST
// first removes some of them.
func (g *Gateway) images(w http.ResponseWriter, r *http.Request, _ []string) {
	if !g.Allowed(w, r, http.MethodGet, http.MethodPost) {
		return
	}
	var call proto.Message = &images.FindDefinitions{}
	if r.Method == http.MethodPost {
		call = &images.ForgetVersions{}
		if !g.ReadJSON(w, r, func(body []byte) error { _, err := decode(body, call); return err }) {
			return
		}
	}
	if found, ok := gateway.Ask[*images.DefinitionsFound](g.API, w, r, call); ok {
		web.JSON(w, r, web.NewBody(codec.AppendJSON(nil, found)))
	}
}
