package gateway

import (
	"context"
	"net/http"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/version"
)

// InputsPath is the endpoint at which the leading master decides about a list of exposure.Change. It refuses with the status 409.
const InputsPath = "/access/inputs"

// InputsRequest is the body for InputsPath.
type InputsRequest struct {
	Changes []exposure.Change `json:"changes"`
}

// CheckInputs returns a *web.Refusal unless the leading master allows changes to a user who isn't an admin of /.
func CheckInputs(ctx context.Context, leader rest.Client, changes []exposure.Change) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	_, err := leader.Call(ctx, http.MethodPost, InputsPath, InputsRequest{changes}, nil)
	switch status := rest.StatusOf(err); {
	case err == nil:
		return nil
	case rest.CodeOf(err) == calls.CodeNotService: // The sender's tasks get no volumes of groups.
		return nil
	case status == http.StatusConflict:
		return web.Refuse(http.StatusForbidden, rest.Refusal(err).Text())
	case status == http.StatusNotFound && isMesos(ctx, leader):
		return nil
	}
	return web.Unavailable("the leading master must check this change: " + err.Error())
}

// isMesos reports whether the leading master is known to be one of Apache Mesos.
func isMesos(ctx context.Context, leader rest.Client) bool {
	leader.Header = http.Header{version.Header: {version.Reported()}}
	header, err := leader.Call(ctx, http.MethodGet, "/health", nil, nil)
	return err == nil && header.Get(version.Header) == ""
}

// checkVolumes asks the master, because only it knows the users of a volume in all frameworks.
func (a *API) checkVolumes(r *http.Request, call proto.Message) error {
	who := access.Rights(r)
	if a.Master == nil || who.Level("/") == rights.Admin || access.OnlyReads(r) {
		return nil
	}
	// The scheduler refuses the volumes of other groups, without revealing their users.
	changes := slices.DeleteFunc(exposure.ChangesOf(call), func(change exposure.Change) bool { return who.Level(change.Group()) < rights.Deployer })
	if len(changes) == 0 {
		return nil
	}
	return CheckInputs(r.Context(), a.Master(), changes)
}
