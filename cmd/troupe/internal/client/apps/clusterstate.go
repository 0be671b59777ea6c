package apps

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// clusterState implements operation.Cluster, so that a command can ask what an operation would do. It reads each app and the deployments
// once. The interface has no errors, so a failed request sets err, and the results are then incomplete.
type clusterState struct {
	Marathon
	ctx         context.Context
	err         error
	statuses    map[string]*pb.AppStatus
	deployments []*pb.Deployment // nil until they are read
}

// ReadCluster returns a reader for the state of the apps.
func (p Marathon) ReadCluster(ctx context.Context) *clusterState {
	return &clusterState{Marathon: p, ctx: ctx, statuses: map[string]*pb.AppStatus{}}
}

// get reads a resource, and reports whether it exists.
func (s *clusterState) get(path string, result any) bool {
	if s.err != nil {
		return false
	}
	err := s.Get(s.ctx, path, result)
	if !cli.IsNotFound(err) {
		s.err = err
	}
	return err == nil
}

func (s *clusterState) decode(text json.RawMessage, into proto.Message) {
	if text == nil || string(text) == "null" {
		return
	}
	if err := DecodeMessage(text, into); err != nil {
		s.err = cmp.Or(s.err, fmt.Errorf("unexpected response of %s: %w", s.Name(), err))
	}
}

// definition decodes an app or a pod; nil if there is none.
func (s *clusterState) definition(text json.RawMessage) *pb.App {
	var shape struct{ Containers json.RawMessage }
	if json.Unmarshal(text, &shape) != nil {
		return nil
	}
	app, pod := &pb.App{}, &pb.Pod{}
	if shape.Containers == nil {
		s.decode(text, app)
		return app
	}
	s.decode(text, pod)
	return &pb.App{Id: pod.Id, Pod: pod, Version: pod.Version, Labels: pod.Labels, Instances: new(pod.GetScaling().GetInstances())}
}

func (s *clusterState) Now() time.Time { return time.Now() }

func (s *clusterState) App(id string) *pb.AppStatus {
	if _, isRead := s.statuses[id]; !isRead {
		if s.statuses[id] = s.readApp(id); s.statuses[id] == nil {
			s.statuses[id] = s.readPod(id)
		}
	}
	return s.statuses[id]
}

func (s *clusterState) readApp(id string) *pb.AppStatus {
	var found struct{ App json.RawMessage }
	var shown struct {
		Tasks                                     []json.RawMessage
		TasksRunning, TasksHealthy, TasksFinished int32
		Deployments                               []struct{ ID string }
		LastTaskFailure, Rollout                  json.RawMessage
	}
	if !s.get(builtin.AppPath(id, "?embed=app.rollout"), &found) || json.Unmarshal(found.App, &shown) != nil {
		return nil
	}
	status := &pb.AppStatus{
		App: s.definition(found.App), Running: shown.TasksRunning, Healthy: shown.TasksHealthy, Finished: shown.TasksFinished,
		LastFailure: &pb.TaskFailure{}, Rollout: &pb.Rollout{},
	}
	s.decode(shown.LastTaskFailure, status.LastFailure)
	s.decode(shown.Rollout, status.Rollout)
	for _, text := range shown.Tasks {
		status.Tasks = append(status.Tasks, &pb.Task{})
		s.decode(text, status.Tasks[len(status.Tasks)-1])
	}
	for _, d := range shown.Deployments {
		status.Deployments = append(status.Deployments, d.ID)
	}
	return status
}

func (s *clusterState) readPod(id string) *pb.AppStatus {
	var shown struct {
		Spec, Rollout      json.RawMessage
		TerminationHistory []struct{ Message string }
	}
	if !s.get("/v2/pods"+id+"::status?embed=pod.rollout", &shown) || shown.Spec == nil {
		return nil
	}
	status := &pb.AppStatus{App: s.definition(shown.Spec), Rollout: &pb.Rollout{}}
	s.decode(shown.Rollout, status.Rollout)
	for _, ended := range shown.TerminationHistory {
		status.LastFailure = &pb.TaskFailure{Message: &ended.Message}
	}
	for _, d := range s.Deployments() {
		if slices.Contains(d.AffectedPods, id) {
			status.Deployments = append(status.Deployments, d.GetId())
		}
	}
	return status
}

func (s *clusterState) Apps(group string) (ids []string) {
	var found struct{ Apps []struct{ ID string } }
	s.get("/v2/apps", &found)
	for _, app := range found.Apps {
		if appid.Inside(app.ID, group) {
			ids = append(ids, app.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

func (s *clusterState) History(id string) operation.History {
	found, err := ReadVersions(s.ctx, s.API, id)
	if !cli.IsNotFound(err) {
		s.err = cmp.Or(s.err, err)
	}
	return found.History
}

func (s *clusterState) Deployments() []*pb.Deployment {
	if s.deployments == nil {
		s.get("/v2/deployments", &s.deployments)
	}
	return s.deployments
}

func (s *clusterState) Deployment(id string) *pb.Deployment {
	return ordered.First(s.Deployments(), func(d *pb.Deployment) bool { return d.GetId() == id })
}

func (s *clusterState) Abort(deploymentID string) *pb.Abort {
	return ordered.First(s.Aborts(s.ctx), func(a *pb.Abort) bool { return a.GetDeploymentId() == deploymentID })
}

// Replaced returns nil, because only an operation in progress has replaced apps.
func (s *clusterState) Replaced(string) *pb.App { return nil }

func (s *clusterState) HasActiveRelease(deploymentID string) bool {
	runs, _ := s.Runs(s.ctx, "") // The operation itself reports errors.
	return slices.ContainsFunc(runs, func(r *pb.Run) bool { return r.Active && r.DeploymentId == deploymentID })
}
