package apps

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file carries out an operation with Marathon 0.2.0 or the original Marathon, which lack /v2/operations. Package operation decides on
// the steps, and this file only sends them to the older routes.

// formerMarathon reads the state of the apps for package operation, and sends its steps to an earlier Marathon.
type formerMarathon struct {
	*clusterState
	out     io.Writer
	request Request
	// refusals contains the errors of the steps that were refused.
	refusals map[*pb.Refused]error
	// interrupted is set if the user has interrupted a removal.
	interrupted error
}

// startFormer takes the first steps. With --detach, it takes all steps without waiting between them.
func (c *Change) startFormer(ctx context.Context) (err error) {
	c.former = &formerMarathon{clusterState: c.readCluster(ctx), out: c.out, request: c.request, refusals: map[*pb.Refused]error{}}
	if c.op, err = c.former.plan(c.request); err != nil {
		return err
	}
	if *c.detach && *c.rollback {
		fmt.Fprintln(c.out, "warning: this Marathon doesn't roll back without the command, so --rollback has no effect with --detach")
	}
	for err = c.former.advance(ctx, c.op); err == nil && *c.detach && c.op.EndedAt == ""; err = c.former.advance(ctx, c.op) {
		for _, part := range c.op.Parts {
			if part.Awaited = nil; part.State == pb.Part_DEPLOYING {
				part.State = pb.Part_SUCCEEDED
			}
		}
	}
	return cmp.Or(c.former.interrupted, err)
}

// plan returns the operation for a request, without changing anything.
func (s *clusterState) plan(request Request) (*pb.Operation, error) {
	kind := map[string]string{"put": "CHANGE", "update": "CHANGE"}[request.Kind]
	msg := &pb.StartOperation{
		Kind: pb.StartOperation_Kind(pb.StartOperation_Kind_value[cmp.Or(kind, strings.ToUpper(request.Kind))]), Remove: request.Remove, Apps: request.Apps,
		Group: request.Group, Version: request.Version, Profiles: request.Profiles, Secrets: request.Secrets, Revocable: request.Revocable,
		Rollback: request.Rollback, Timeout: durationpb.New(time.Duration(request.TimeoutSeconds * float64(time.Second))),
		Settings: &pb.ChangeApps{Force: request.Parameters.Has("force"), Images: request.Parameters["image"], KeepImages: request.Parameters.Has("keepImages")},
	}
	for i, id := range request.changedApps()[:len(request.Definitions)] {
		// The definition stays in the request as a map, so that unknown fields pass through. File carries its index to bodyOf.
		change := &pb.AppChange{App: &pb.App{Id: &id}, Fields: slices.Collect(maps.Keys(request.Definitions[i])), Declared: request.Kind == "apply", File: strconv.Itoa(i)}
		if request.Kind != "apply" && request.Kind != "put" {
			change.Kind = pb.AppChange_UPDATE
		}
		msg.Changes = append(msg.Changes, change)
	}
	planned, err := s.planChanges(request)
	if err != nil {
		return nil, err
	}
	op, refused := operation.New(msg, planned, s)
	if s.err == nil && refused != nil {
		return nil, builtin.RefusalOf(refused)
	}
	return op, s.err
}

// planChanges returns the effects of the definitions of apply.
func (s *clusterState) planChanges(request Request) (planned []*pb.PlannedChange, err error) {
	if request.Kind != "apply" || len(request.Definitions) == 0 {
		return nil, nil
	}
	query := url.Values{"files": {""}, "writer": slices.Concat(request.Parameters["writer"], request.Remove)}
	query["image"], query["instances"] = request.Parameters["image"], request.Parameters["instances"]
	var found struct {
		Changes []struct {
			Before, After             json.RawMessage
			Same, Restart, Unfinished bool
			Releases, NewImages       []string
		}
	}
	if err := s.Call(s.ctx, "POST", "/v2/plan?"+query.Encode(), request.Definitions, &found); err != nil {
		return nil, err
	}
	for _, c := range found.Changes {
		planned = append(planned, &pb.PlannedChange{
			Before: s.definition(c.Before), After: s.definition(c.After), Same: c.Same, Restart: c.Restart, Unfinished: c.Unfinished,
			Releases: c.Releases, NewImages: c.NewImages,
		})
	}
	if len(planned) != len(request.Definitions) {
		return nil, fmt.Errorf("unexpected response of %s to /v2/plan", s.Name())
	}
	return planned, s.err
}

func (m *formerMarathon) advance(ctx context.Context, op *pb.Operation) error {
	m.ctx = ctx
	m.forget()
	operation.Advance(op, m, func(step operation.Step) (*pb.AppsChanged, *pb.Refused) {
		begun, err := begunDeployment{}, m.err // A decision on incomplete state is not carried out.
		if err == nil {
			begun, err = m.send(ctx, step)
		}
		if m.forget(); err == nil {
			return &pb.AppsChanged{DeploymentId: begun.DeploymentID, Version: begun.Version}, nil
		}
		refused := &pb.Refused{Status: int32(rest.StatusOf(err)), Message: err.Error()}
		m.refusals[refused] = err
		return nil, refused
	})
	return m.err
}

// errorOf returns the error for a refused step. m is nil if Marathon carries out the operation itself.
func (m *formerMarathon) errorOf(refused *pb.Refused) error {
	if m != nil && m.refusals[refused] != nil {
		return m.refusals[refused]
	}
	return builtin.RefusalOf(refused)
}

func (m *formerMarathon) interruption() error {
	if m == nil {
		return nil
	}
	return m.interrupted
}

func (m *formerMarathon) send(ctx context.Context, step operation.Step) (begun begunDeployment, err error) {
	for _, cancel := range step.Cancel {
		if err := m.Call(ctx, "DELETE", "/v2/deployments/"+url.PathEscape(cancel.Id)+"?force=true", nil, nil); err != nil && !cli.IsNotFound(err) {
			return begun, err
		}
	}
	if step.Promote != nil {
		err = m.Call(ctx, "POST", fmt.Sprintf("/v2/deployments/%s/promote?force=%t", url.PathEscape(step.Promote.Id), step.Promote.Force), nil, &begun)
	} else if step.Change != nil {
		begun, err = m.deploy(ctx, step)
	}
	for _, id := range step.Retry {
		if err == nil { // This fails if no instance is missing. After other errors, the app starts when its delay ends.
			m.ResetDelay(ctx, id)
		}
	}
	return begun, err
}

// deploy sends the changes of a step. It first deletes apps, with one request for each, and then sends the other changes.
func (m *formerMarathon) deploy(ctx context.Context, step operation.Step) (begun begunDeployment, err error) {
	way := m.marathonAddress
	way.force = &step.Change.Force
	var deleted, others []*pb.AppChange
	for _, change := range step.Change.Changes {
		if change.Kind == pb.AppChange_DELETE {
			deleted = append(deleted, change)
		} else {
			others = append(others, change)
		}
	}
	if deleted != nil && others != nil {
		var release func()
		ctx, release = outlastInterrupt(ctx, m.out)
		defer release()
	}
	for _, change := range deleted {
		id := change.App.GetId()
		if change.Successors != nil {
			fmt.Fprintf(m.out, "app %s: stopping before its successor starts; if this command is killed, repeat it, or neither app may run\n", id)
		}
		if err := way.remove(ctx, id, change.App.Pod != nil); err != nil && !cli.IsNotFound(err) {
			if ctx.Err() != nil && change.Successors != nil { // The advice to cancel the deployment doesn't apply to a deleted app.
				m.interrupted = fmt.Errorf("app %s: interrupted during its removal, so possibly no app runs on its data; the data is kept: repeat this command: %w", id, context.Cause(ctx))
			}
			return begun, err
		}
	}
	for _, change := range others {
		if step.IsAutomatic {
			before, _ := way.App(ctx, change.App.GetId()) // The change reports errors.
			defer reportOpened(ctx, way.api, m.out, before)
		}
	}
	// The changes can need two requests. Only /v2/apply accepts other writers of volumes, but that route can't restore an app by its
	// version.
	isDeclared := func(change *pb.AppChange) bool {
		return change.Declared || change.Kind == pb.AppChange_RESTORE && change.App.Version != nil
	}
	for _, declared := range []bool{false, true} {
		if some := slices.DeleteFunc(slices.Clone(others), func(change *pb.AppChange) bool { return isDeclared(change) != declared }); len(some) > 0 && err == nil {
			method, path, body := m.route(step.Change, some, declared)
			begun, err = way.begin(ctx, method, path, body)
		}
	}
	return begun, err
}

// route returns the request for changes other than deletions.
func (m *formerMarathon) route(settings *pb.ChangeApps, changes []*pb.AppChange, declared bool) (method, path string, body any) {
	query := url.Values{"image": settings.Images}
	if settings.KeepImages {
		query.Set("keepImages", "true")
	}
	first, method := changes[0], "PUT"
	var bodies []map[string]any
	for _, change := range changes {
		bodies, query["writer"] = append(bodies, m.bodyOf(change)), append(query["writer"], change.AcceptedWriters...)
		if change.Kind == pb.AppChange_UPDATE {
			method = "PATCH"
		} else if change.Kind == pb.AppChange_RESTORE && !declared {
			query.Set("partialUpdate", "false")
		}
	}
	switch id := first.App.GetId(); {
	case declared:
		query["writer"], query["instances"] = append(query["writer"], m.request.Parameters["writer"]...), m.request.Parameters["instances"]
		return "POST", "/v2/apply?" + query.Encode(), bodies
	case first.Kind == pb.AppChange_RESTART && first.App.Pod != nil:
		return "POST", "/v2/pods" + appid.Absolute(id) + "::restart?" + query.Encode(), nil
	case first.Kind == pb.AppChange_RESTART:
		return "POST", builtin.AppPath(id, "/restart?"+query.Encode()), nil
	case len(changes) == 1:
		return method, builtin.AppPath(id, "?"+query.Encode()), bodies[0]
	}
	return method, "/v2/apps?" + query.Encode(), bodies
}

func (m *formerMarathon) bodyOf(change *pb.AppChange) (body map[string]any) {
	if at, err := strconv.Atoi(change.File); err == nil {
		return m.request.Definitions[at]
	}
	text, _ := json.Marshal(gateway.ObjectOf(change.App)) // It consists of JSON.
	json.Unmarshal(text, &body)
	maps.DeleteFunc(body, func(name string, value any) bool {
		if change.Kind != pb.AppChange_RESTORE {
			return !slices.Contains(change.Fields, name)
		}
		list, isList := value.([]any) // Without a list of ports, an app on its host's network would get one.
		return IsStatus(name) || isList && len(list) == 0 && (name != "portDefinitions" || len(change.App.GetContainer().GetPortMappings()) > 0)
	})
	return body
}

// remove deletes an app or a pod, and waits until its instances have ended.
func (p marathonAddress) remove(ctx context.Context, id string, pod bool) error {
	if err := p.change(ctx, "DELETE", (&Definition{ID: id, Pod: pod}).path(), nil); err != nil || !pod {
		return err
	}
	all, err := p.Deployments(ctx)
	if at := slices.IndexFunc(all, func(one marathonapi.Deployment) bool { return slices.Contains(one.AffectedPods, id) }); at >= 0 {
		err = errors.Join(err, awaitDeployment(ctx, p.api, begunDeployment{DeploymentID: all[at].ID}))
	}
	return err
}
