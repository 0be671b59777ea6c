package marathon

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/secrets"
)

// operations handles /v2/operations, /v2/operations/ID and /v2/operations/ID/parts/N/resume, which Marathon doesn't have.
func (g *Gateway) operations(w http.ResponseWriter, r *http.Request, path []string) {
	switch {
	case len(path) == 0 && r.Method == http.MethodPost:
		g.startOperation(w, r)
	case len(path) == 0:
		if !g.Allowed(w, r, http.MethodGet, http.MethodPost) {
			return
		}
		if found, ok := gateway.Ask[*pb.OperationsFound](g.API, w, r, &pb.FindOperations{}); ok {
			web.Value(w, http.StatusOK, object{"operations": web.Convert(found.Operations, operationJSON)})
		}
	case len(path) == 1 && r.Method == http.MethodDelete:
		g.sendOperation(w, r, http.StatusOK, &pb.CancelOperation{Id: strings.ToValidUTF8(path[0], "?")})
	case len(path) == 1:
		if g.Allowed(w, r, http.MethodGet, http.MethodDelete) {
			g.sendOperation(w, r, http.StatusOK, &pb.FindOperations{Id: strings.ToValidUTF8(path[0], "?")})
		}
	case len(path) == 4 && path[1] == "parts" && path[3] == "resume":
		if part, err := strconv.ParseUint(path[2], 10, 31); err != nil {
			sendFailure(w, errUnknownPath)
		} else if g.Allowed(w, r, http.MethodPost) {
			g.sendOperation(w, r, http.StatusOK, &pb.ResumeOperation{Id: strings.ToValidUTF8(path[0], "?"), Part: int32(part)})
		}
	default:
		sendFailure(w, errUnknownPath)
	}
}

// operationKinds contains the values of the member kind.
var operationKinds = map[string]pb.StartOperation_Kind{
	"apply": pb.StartOperation_APPLY, "put": pb.StartOperation_CHANGE, "update": pb.StartOperation_CHANGE, "stop": pb.StartOperation_STOP,
	"start": pb.StartOperation_START, "restart": pb.StartOperation_RESTART, "rollback": pb.StartOperation_ROLLBACK, "promote": pb.StartOperation_PROMOTE,
	"create": pb.StartOperation_CHANGE, "delete": pb.StartOperation_DELETE,
}

// maxTimeoutSeconds keeps the timeout of an operation within the range of durations.
const maxTimeoutSeconds = 1e9

// maxStopMessage limits what each load balancer keeps for a stopped app, in bytes.
const maxStopMessage = 1000

// defaultMinRunningTime applies to operations without the parameter minRunningTime. Without it, a version that crashes at once would
// replace all instances of an app without checks, and count as a success.
const defaultMinRunningTime = 10 * time.Second

func (g *Gateway) startOperation(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Kind, Group, Version, Base, Deployment     string
		Message                                    string
		Definitions, Steps                         []json.RawMessage
		Apps, Remove, Profiles, Secrets, Revocable []string
		Rollback                                   *bool
		Together, DryRun                           bool
		TimeoutSeconds                             float64
		Revision                                   *struct {
			Group, Key                                        string
			Apps, Jobs, ChangedJobs, Secrets, AwaitedRemovals []string
			Restores                                          uint32
		}
	}
	if !g.readStrictly(w, r, &body) { // A misspelled rollback must not be ignored.
		return
	}
	kind, isKnown := operationKinds[body.Kind]
	switch hasChanges := kind == pb.StartOperation_APPLY || kind == pb.StartOperation_CHANGE || kind == pb.StartOperation_RESTART; {
	case !isKnown:
		sendError(w, http.StatusUnprocessableEntity, "kind: expected one of "+strings.Join(slices.Sorted(maps.Keys(operationKinds)), ", "))
		return
	case body.Deployment != "" && kind != pb.StartOperation_ROLLBACK:
		sendError(w, http.StatusUnprocessableEntity, "deployment: only for an operation of the kind rollback")
		return
	case body.Together && kind != pb.StartOperation_RESTART:
		sendError(w, http.StatusUnprocessableEntity, "together: only for an operation of the kind restart")
		return
	case body.Message != "" && kind != pb.StartOperation_STOP, len(body.Message) > maxStopMessage:
		sendError(w, http.StatusUnprocessableEntity, fmt.Sprintf("message: expected at most %d bytes, in an operation of the kind stop", maxStopMessage))
		return
	case body.Definitions != nil && !hasChanges, body.Remove != nil && kind != pb.StartOperation_APPLY:
		sendError(w, http.StatusUnprocessableEntity, "An operation of the kind "+body.Kind+" can't have definitions or remove")
		return
	}
	request := &pb.StartOperation{
		Kind: kind, Apps: web.Convert(body.Apps, appid.Absolute), Remove: web.Convert(body.Remove, appid.Absolute), Group: body.Group, Version: body.Version,
		Profiles: body.Profiles, Secrets: body.Secrets, Revocable: body.Revocable, Together: body.Together,
		DryRun: body.DryRun, Message: body.Message,
		Rollback: body.Rollback != nil && *body.Rollback, RollbackIfHarmless: body.Rollback == nil, Deployment: body.Deployment,
		Timeout: durationpb.New(time.Duration(min(max(body.TimeoutSeconds, 0), maxTimeoutSeconds) * float64(time.Second))),
	}
	if v := body.Revision; v != nil {
		request.Revision = &pb.RevisionRequest{
			Group: appid.Absolute(v.Group), Key: v.Key, Apps: web.Convert(v.Apps, appid.Absolute), Jobs: v.Jobs, ChangedJobs: v.ChangedJobs,
			Secrets: v.Secrets, AwaitedRemovals: web.Convert(v.AwaitedRemovals, appid.Absolute), Restores: v.Restores,
			ExactFiles: web.Query(r).Get("exactFiles") == "true", // Marathon 0.4.0 would refuse it in the body.
		}
	}
	for n, text := range body.Steps {
		step := &pb.OperationStep{}
		if err := protojson.Unmarshal(text, step); err != nil {
			sendError(w, http.StatusUnprocessableEntity, fmt.Sprintf("steps(%d): %.200v", n, err))
			return
		}
		request.Steps = append(request.Steps, step)
	}
	var ok bool
	switch body.Kind {
	case "apply":
		request.Changes, ok = decodeAllDeclared(w, r, body.Definitions)
	case "create":
		request.Changes, ok = decodeChanges(w, r, body.Definitions, pb.AppChange_CREATE)
	case "put":
		request.Changes, ok = decodeChanges(w, r, body.Definitions, pb.AppChange_PUT)
	default:
		request.Changes, ok = decodeChanges(w, r, body.Definitions, pb.AppChange_UPDATE)
	}
	if ok = ok && setBase(w, request.Changes, body.Base); ok {
		request.Settings, ok = deploymentSettings(w, r, false)
	}
	if ok && request.Settings.MinRunningTime == nil {
		request.Settings.MinRunningTime = durationpb.New(defaultMinRunningTime)
	}
	if ok && kind == pb.StartOperation_CHANGE {
		request.MissingSecrets = g.missingSecrets(r.Context(), request.Changes)
	}
	if ok && request.DryRun {
		access.NoteChange(r, false)
		if kind == pb.StartOperation_ROLLBACK {
			g.sendOperation(w, r, http.StatusOK, request)
		} else if _, ok := gateway.Ask[*pb.OperationsFound](g.API, w, r, request); ok {
			w.WriteHeader(http.StatusNoContent)
		}
	} else if ok && (body.Deployment == "" || g.noteAffected(w, r, body.Deployment)) {
		named := slices.Concat(web.Convert(request.Changes, func(change *pb.AppChange) string { return change.App.GetId() }), request.Apps, request.Remove)
		access.Note(r, slices.DeleteFunc(append(named, body.Group, request.Revision.GetGroup()), func(id string) bool { return id == "" })...)
		g.sendOperation(w, r, http.StatusCreated, request)
	}
}

func (g *Gateway) missingSecrets(ctx context.Context, changes []*pb.AppChange) []string {
	var names []string
	for _, change := range changes {
		for _, secret := range change.App.GetSecrets() {
			names = append(names, secrets.Name(secret.GetSource()))
		}
	}
	if len(names) == 0 || g.config.MissingSecrets == nil {
		return nil
	}
	return g.config.MissingSecrets(ctx, slices.Compact(slices.Sorted(slices.Values(names))))
}

func (g *Gateway) sendOperation(w http.ResponseWriter, r *http.Request, status int, call proto.Message) {
	if found, ok := gateway.Ask[*pb.OperationsFound](g.API, w, r, call); ok {
		web.Value(w, status, operationJSON(found.Operations[0]))
	}
}

func operationJSON(op *pb.Operation) object {
	shown := objectOf(op)
	if op.EndedAt == "" {
		delete(shown, "endedAt")
	}
	return shown
}

// revisions handles /v2/revisions/GROUP, which Marathon doesn't have.
func (g *Gateway) revisions(w http.ResponseWriter, r *http.Request, path []string) {
	call := &pb.FindRevisions{Group: appid.Absolute(strings.ToValidUTF8(strings.Join(path, "/"), "?")), NewKey: flag(r, "newKey", false)}
	if query := r.URL.Query(); query.Has("rollback") {
		number, err := strconv.ParseUint(query.Get("rollback"), 10, 32)
		if err != nil {
			sendError(w, http.StatusUnprocessableEntity, "rollback: expected the number of a revision, or 0 for the former one")
			return
		}
		call.Rollback = new(uint32(number))
	}
	if found, ok := gateway.Ask[*pb.RevisionsFound](g.API, w, r, call); ok {
		shown := gateway.ObjectOf(found)
		if !flag(r, "steps", false) {
			delete(shown, "takesSteps")
		}
		web.Value(w, http.StatusOK, shown)
	}
}
