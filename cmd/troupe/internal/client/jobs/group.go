package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	pb "github.com/troupe-project/troupe/messages/chronos"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/service"
)

// Listed contains the fields of a job that relate it to a group.
type Listed struct {
	Name                 string
	Parents              []string
	EnvironmentVariables []*pb.Variable
}

// Group returns the group to which the job belongs.
func (j Listed) Group() string {
	return (&pb.Job{EnvironmentVariables: j.EnvironmentVariables}).Group()
}

// Service returns the Chronos of a cluster, for requests whose errors keep their status.
func Service(cluster *cli.Cluster) cli.Service { return Of(cluster).Flags }

// InCluster returns the jobs of a cluster. A cluster without Chronos has none. A stopped Chronos is an error, because its jobs are unknown.
func InCluster(ctx context.Context, cluster *cli.Cluster) (all []Listed, err error) {
	leader, err := cluster.Leader(ctx)
	if leader == nil {
		return nil, err
	}
	answer, err := Service(cluster).Send(ctx, http.MethodGet, "/v1/scheduler/jobs", nil)
	if err == nil {
		err = json.Unmarshal(answer, &all)
		return all, err
	} else if !cli.IsNotFound(err) {
		return nil, err
	}
	listed, err := leader.MasterCall(ctx, masterv1.Call_GET_FRAMEWORKS)
	for _, framework := range listed.GetGetFrameworks().GetFrameworks() {
		if service.ClaimedKind(framework.GetFrameworkInfo()) == service.Chronos {
			return nil, errors.New("the cluster's Chronos is not running; see `troupe trouble`")
		}
	}
	return nil, err
}

// GroupChange is a change of all jobs of a group and its subgroups.
type GroupChange struct{ method, query, result string }

// The changes that accompany stopping, starting and deleting the apps of a group.
var (
	Pause  = GroupChange{http.MethodPut, "?paused=true", "paused"}
	Resume = GroupChange{http.MethodPut, "?paused=false", "resumed"}
	Delete = GroupChange{http.MethodDelete, "", "deleted"}
)

// Make changes the jobs of a group, and prints them. It reports whether the group had any.
func (c GroupChange) Make(ctx context.Context, cluster *cli.Cluster, group string, out io.Writer) (hasJobs bool, err error) {
	all, err := InCluster(ctx, cluster)
	hasJobs = slices.ContainsFunc(all, func(job Listed) bool { return rights.Share{Group: group}.Contains(job.Group()) })
	changed := &pb.GroupChanged{}
	if hasJobs {
		var answer []byte
		if answer, err = Of(cluster).Send(ctx, c.method, "group"+(&url.URL{Path: group}).EscapedPath()+c.query, nil); err == nil {
			err = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(answer, changed)
		}
	}
	if _, isUnknown := errors.AsType[noChronosError](err); isUnknown {
		err = errors.New("this needs a Chronos of Troupe 0.5.0 or later")
	}
	return hasJobs, c.Report(out, group, changed.Jobs, changed.Running, err)
}

// Report prints the changed jobs and those whose runs continue, or returns the error of the change.
func (c GroupChange) Report(out io.Writer, group string, changed, running []string, err error) error {
	if err != nil {
		return fmt.Errorf("the jobs of %s are not %s: %w", cli.Printable(group), c.result, err)
	}
	for _, name := range changed {
		fmt.Fprintf(out, "job %s: %s\n", cli.Printable(name), c.result)
	}
	for _, name := range running {
		fmt.Fprintf(out, "note: the current run of job %s continues; to stop it: troupe job kill %[1]s\n", cli.Printable(name))
	}
	return nil
}
