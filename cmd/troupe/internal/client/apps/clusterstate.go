package apps

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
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

func (s *clusterState) Now() time.Time { return time.Now() }

func (s *clusterState) App(id string) *pb.AppStatus {
	if _, isRead := s.statuses[id]; !isRead {
		status := s.readApp(id)
		if status == nil {
			status = s.readPod(id)
		}
		if s.statuses[id] = status; status != nil && status.Rollout == nil { // The original Marathon reports none.
			status.Rollout = &pb.Rollout{}
		}
	}
	return s.statuses[id]
}

func (s *clusterState) readApp(id string) *pb.AppStatus {
	var found struct{ App marathonapi.App }
	s.get(builtin.AppPath(id, "?embed=app.rollout"), &found)
	return found.App.AppStatus
}

func (s *clusterState) readPod(id string) *pb.AppStatus {
	var shown marathonapi.Pod
	if !s.get("/v2/pods"+id+"::status?embed=pod.rollout", &shown) || shown.Spec == nil {
		return nil
	}
	pod := shown.Spec
	app := &pb.App{Id: pod.Id, Pod: pod, Version: pod.Version, Labels: pod.Labels, Instances: new(pod.GetScaling().GetInstances())}
	status := &pb.AppStatus{App: app, Rollout: shown.Rollout}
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
