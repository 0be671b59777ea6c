package marathon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/internal/variables"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
)

// plan handles /v2/plan, and apply handles /v2/apply, which Marathon doesn't have. Both accept a list of apps and pods,
// each described completely. plan returns the definitions before and after the change, and apply makes it in one
// deployment.
func (g *Gateway) plan(w http.ResponseWriter, r *http.Request, _ []string) {
	changes, ok := g.readDeclared(w, r)
	if !ok || !setBase(w, changes, r.URL.Query().Get("base")) {
		return
	}
	mayOnlyView := func(change *pb.AppChange) bool {
		return access.Rights(r).Level(appid.Parent(appid.Absolute(change.App.GetId()))) < rights.Deployer
	}
	if slices.ContainsFunc(changes, mayOnlyView) {
		for i, stored := range g.withStoredValues(r.Context(), changes) {
			if mayOnlyView(stored) {
				changes[i] = stored
			}
		}
	}
	query := r.URL.Query()
	planned, ok := gateway.Ask[*pb.AppsPlanned](g.API, w, r, &pb.ChangeApps{
		Changes: changes, DryRun: true, Images: query["image"],
		Remove: web.Convert(query["remove"], appid.Absolute), Unlisted: web.Convert(query["unlisted"], appid.Absolute),
	})
	if !ok {
		return
	}
	list, blocked := make([]object, len(planned.Changes)), g.blockedUpdates(r, planned.Changes)
	for i, change := range planned.Changes {
		after := declaredJSON(change.After)
		list[i] = object{"after": after, "same": change.Same, "restart": change.Restart, "replaced": change.Replaced, "unfinished": change.Unfinished}
		if len(change.Releases) > 0 || change.Canaries > 0 {
			list[i]["releases"], list[i]["canaries"] = append([]string{}, change.Releases...), change.Canaries
		}
		if len(change.NewImages) > 0 {
			list[i]["newImages"] = change.NewImages
		}
		if change.PredecessorImage != "" {
			list[i]["predecessorImage"] = change.PredecessorImage
		}
		if len(change.Volumes) > 0 {
			list[i]["volumes"] = effectsJSON(change.Volumes)
		}
		if len(change.Warnings) > 0 {
			list[i]["warnings"] = effectsJSON(change.Warnings)
		}
		if len(change.BalancerPorts) > 0 {
			list[i]["balancerPorts"] = change.BalancerPorts
		}
		if update := blocked[change.After.GetId()]; update != nil {
			list[i]["blocked"] = objectOf(update)
		}
		if change.Before != nil {
			before := declaredJSON(change.Before)
			list[i]["before"], list[i]["versionInfo"] = before, objectOf(change.Before.GetVersionInfo())
			list[i]["differences"] = gateway.Differences(before, after)
		}
	}
	web.Value(w, http.StatusOK, object{"changes": list, "unlisted": web.Convert(planned.Unlisted, unlistedJSON)})
}

func unlistedJSON(app *pb.UnlistedApp) object {
	successors := web.Convert(app.Successors, func(s *pb.Successor) object { return object{"id": s.Id, "resource": s.Resource.String()} })
	return object{"id": app.Id, "successors": successors, "leftVolumes": append([]string{}, app.LeftVolumes...)}
}

func effectsJSON(effects []*pb.VolumeEffect) (list []object) {
	for _, effect := range effects {
		list = append(list, object{
			"name": effect.Name, "text": effect.Text, "warning": effect.Warning, "empty": effect.Empty, "kind": effect.Kind, "subject": effect.Name,
		})
	}
	return list
}

// withStoredValues replaces the values of variables by those of the existing apps and pods. Otherwise, a client that
// may not see them could test its guesses with plans.
func (g *Gateway) withStoredValues(ctx context.Context, changes []*pb.AppChange) []*pb.AppChange {
	call := variables.Hide(&pb.ChangeApps{Changes: changes, DryRun: true})
	ctx, cancel := context.WithTimeout(ctx, gateway.Timeout)
	defer cancel()
	answer, _ := g.Messenger.Ask(ctx, g.Scheduler, call)
	planned, _ := answer.(*pb.AppsPlanned) // nil after an error, which the plan itself reports
	changes = proto.CloneOf(call).Changes
	for i, stored := range planned.GetChanges() {
		if asked := changes[i].App; asked.Pod != nil {
			variables.CopyValues(asked.Pod, stored.Before.GetPod())
		} else {
			variables.CopyValues(asked, stored.Before)
		}
	}
	return changes
}

func (g *Gateway) apply(w http.ResponseWriter, r *http.Request, _ []string) {
	changes, ok := g.readDeclared(w, r)
	if !ok {
		return
	}
	if changed, ok := g.deploy(w, r, false, changes...); ok {
		sendDeployment(w, http.StatusOK, changed)
	}
}

func declaredJSON(app *pb.App) object {
	if app.Pod == nil {
		return definitionJSON(app)
	}
	return podJSON(app)
}

// readDeclared reads the list of definitions. It reports the errors of all of them.
func (g *Gateway) readDeclared(w http.ResponseWriter, r *http.Request) (changes []*pb.AppChange, ok bool) {
	var list []json.RawMessage
	if !g.Allowed(w, r, http.MethodPost) || !g.readInto(w, r, &list) {
		return nil, false
	}
	if len(list) == 0 {
		sendError(w, http.StatusBadRequest, "Expected a list of apps and pods; got an empty one")
		return nil, false
	}
	return decodeAllDeclared(w, r, list)
}

// decodeAllDeclared decodes definitions, with the parameters of their request.
func decodeAllDeclared(w http.ResponseWriter, r *http.Request, list []json.RawMessage) (changes []*pb.AppChange, ok bool) {
	var all typeErrors
	query := r.URL.Query()
	files := strings.Split(query.Get("files"), ".")
	for i, text := range list {
		change, err := decodeDeclared(text)
		if wrong := typeErrors(nil); errors.As(placed(fmt.Sprintf("(%d)", i), err), &wrong) {
			all = append(all, wrong...)
			continue
		} else if err != nil {
			sendFailure(w, placed(fmt.Sprintf("(%d)", i), err))
			return nil, false
		}
		change.ForceInstances, change.AcceptedWriters = query.Get("instances") == "force", query["writer"]
		if i < len(files) {
			change.File = files[i]
		}
		changes = append(changes, change)
	}
	if len(all) > 0 {
		sendFailure(w, all)
		return nil, false
	}
	return changes, true
}

// decodeDeclared decodes an app or a pod, which has containers.
func decodeDeclared(text []byte) (*pb.AppChange, error) {
	var shape struct{ Containers, VersionInfo json.RawMessage }
	if err := json.Unmarshal(text, &shape); err != nil {
		return nil, typed(err)
	}
	change := &pb.AppChange{App: &pb.App{}, Whole: true, Declared: true}
	var err error
	if shape.Containers == nil {
		change.Fields, err = decode(text, change.App)
		return change, err
	}
	pod := &pb.Pod{}
	change.Fields, err = decode(text, pod)
	change.App = &pb.App{Id: pod.Id, Pod: pod}
	if shape.VersionInfo != nil && err == nil {
		change.App.VersionInfo = &pb.VersionInfo{}
		err = protojson.Unmarshal(shape.VersionInfo, change.App.VersionInfo)
	}
	return change, err
}
