package api

import (
	"context"
	"errors"
	"io/fs"
	"net/http"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/images"
)

// imageDigest handles /image-digest, which Mesos doesn't have. It returns the digest to which a tag refers in its registry.
func (a *Agent) imageDigest(w http.ResponseWriter, r *http.Request) {
	inspector, order := a.imageRequest(w, r)
	if order == nil {
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), imageLookupTimeout)
	defer cancel()
	digest, err := inspector.LookUpDigest(ctx, order)
	if err != nil {
		if err = a.addLogin(ctx, r, order, err); err == nil {
			digest, err = inspector.LookUpDigest(ctx, order)
		}
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		web.Refuse(http.StatusNotFound, "the registry doesn't have the image").Send(w)
	case errors.Is(err, images.ErrDenied):
		web.Refuse(http.StatusBadGateway, err.Error()).WithCode(calls.CodeRegistryDenied).Send(w)
	case err != nil:
		web.Refuse(http.StatusBadGateway, err.Error()).Send(w)
	default:
		web.JSON(w, r, web.NewBody(web.PlainJSON(map[string]string{"digest": digest})))
	}
}
