package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Inside returns a Chronos that only uses this client.
func (c Chronos) Inside(client *http.Client) Chronos {
	service := &c.Flags
	service.Address, service.Credential, service.Client = "offline", cli.CredentialFlag{}, client
	return c
}

// PlannedJob is the effect of a definition on a job.
type PlannedJob struct {
	Before, After map[string]any // completed with defaults; Before is nil if it is created
	Next          int64          // time of the next run, in milliseconds since 1970; 0: none
}

// Invalid is a mistake in one of the definitions.
type Invalid struct {
	Index   int
	Message string
}

// Plan compares definitions with the existing jobs. Parents must come before the jobs that run after them.
func (c Chronos) Plan(ctx context.Context, definitions []map[string]any) ([]PlannedJob, []Invalid, error) {
	service, list := c.service(), []any{}
	for _, definition := range definitions {
		list = append(list, c.withBase(definition))
	}
	answer, err := builtin.AfterStart(ctx, func(ctx context.Context) ([]byte, error) {
		return service.Send(ctx, "POST", "/v1/scheduler/plan", list)
	})
	if refused, isRefused := errors.AsType[*cli.ServiceError](err); isRefused {
		var mistakes struct{ Details []Invalid }
		if json.Unmarshal(refused.Body, &mistakes) == nil && len(mistakes.Details) > 0 {
			return nil, mistakes.Details, nil
		}
		if refused.StatusCode == http.StatusNotFound {
			return nil, nil, fmt.Errorf("%s can't plan changes: it isn't Troupe's Chronos", service.Name())
		}
		return nil, nil, refusedByChronos(service, err)
	}
	if err != nil {
		return nil, nil, err
	}
	var planned struct{ Changes []PlannedJob }
	if err := json.Unmarshal(answer, &planned); err != nil {
		return nil, nil, fmt.Errorf("unexpected response of %s: %w", service.Name(), err)
	}
	if len(planned.Changes) != len(definitions) {
		return nil, nil, fmt.Errorf("%s has planned %d of %d jobs", service.Name(), len(planned.Changes), len(definitions))
	}
	return planned.Changes, nil, nil
}

// Definitions returns the definitions of all jobs without default values, and with their original schedules.
func (c Chronos) Definitions(ctx context.Context) ([]map[string]any, error) {
	answer, err := c.Send(ctx, "GET", "runs", nil)
	if absent, is := errors.AsType[noChronosError](err); is { // Callers continue without jobs.
		return nil, absent.error
	}
	if err != nil {
		return nil, err
	}
	jobs, err := jobsIn(answer)
	if err != nil || len(jobs) == 0 {
		return nil, err
	}
	var listed struct {
		Jobs []struct{ Job map[string]any }
	}
	if err := json.Unmarshal(answer, &listed); err != nil {
		return nil, err
	}
	defaults, err := c.defaults(ctx, jobs[0].Job.Group())
	if err != nil {
		return nil, err
	}
	var found []map[string]any
	for i, one := range listed.Jobs {
		one.Job["schedule"] = jobs[i].Schedule
		omitted := []string{"successCount", "errorCount", "errorsSinceLastSuccess", "lastSuccess", "lastError"}
		if len(jobs[i].Job.GetParents()) > 0 {
			omitted = append(omitted, "schedule", "scheduleTimeZone")
		} else {
			omitted = append(omitted, "parents")
		}
		maps.DeleteFunc(one.Job, func(name string, value any) bool {
			return slices.Contains(omitted, name) || reflect.DeepEqual(value, defaults[name])
		})
		found = append(found, one.Job)
	}
	return found, nil
}

// defaults returns the values that Chronos gives to omitted fields. It plans a job that is also valid for a deployer of the group.
// If Chronos refuses it nevertheless, the result is empty, so that definitions keep all their fields.
func (c Chronos) defaults(ctx context.Context, group string) (map[string]any, error) {
	example := map[string]any{
		"name": "troupe-export", "command": "true", "schedule": "@daily", "container": map[string]any{"image": "example", "network": "BRIDGE"},
	}
	SetGroup(example, group)
	planned, _, err := c.Plan(ctx, []map[string]any{example})
	if err != nil || len(planned) == 0 {
		return nil, err
	}
	defaults := planned[0].After
	maps.DeleteFunc(defaults, func(name string, _ any) bool { return example[name] != nil || name == "confined" })
	defaults["environmentVariables"] = []any{}
	return defaults, nil
}

// Put creates or replaces a job.
func (c Chronos) Put(ctx context.Context, definition map[string]any) error {
	path := "iso8601"
	if parents, _ := definition["parents"].([]any); c.Base != nil {
		path = "edit"
	} else if len(parents) > 0 {
		path = "dependency"
	}
	_, err := c.Send(ctx, "POST", path, c.withBase(definition))
	return err
}

func (c Chronos) withBase(definition map[string]any) map[string]any {
	if c.Base == nil {
		return definition
	}
	return map[string]any{"base": c.Base, "job": definition}
}

// Remove deletes a job.
func (c Chronos) Remove(ctx context.Context, name string) error {
	_, err := c.Send(ctx, "DELETE", "job/"+url.PathEscape(name), nil)
	return err
}

// runPollInterval is the time between two checks of AwaitRuns.
const runPollInterval = 500 * time.Millisecond

// AwaitRuns waits until the runs of a removed job have ended or are unreachable. Only the master still knows them, so it doesn't wait
// without a cluster.
func (c Chronos) AwaitRuns(ctx context.Context, name string) error {
	leader, err := c.Flags.Cluster.Leader(ctx)
	if leader == nil || err != nil {
		return err
	}
	defer cli.ShowActivity(func() string { return "waiting for the end of the runs of " + cli.Printable(name) })()
	for {
		isRunning := false
		err := leader.EachTask(ctx, "", func(t cli.TaskState) error {
			isRunning = isRunning || t.Name == pb.TaskPrefix+name && !t.Ended() && t.State != mesos.TaskState_TASK_UNREACHABLE.String()
			return nil
		})
		if err != nil || !isRunning {
			return err
		}
		if !sleep.For(ctx, runPollInterval) {
			return context.Cause(ctx)
		}
	}
}

// statuses returns the statuses of all jobs; none if the cluster has no Chronos.
func (c Chronos) statuses(ctx context.Context) ([]*pb.JobStatus, error) {
	jobs, err := c.Find(ctx, "")
	if _, absent := errors.AsType[noChronosError](err); absent {
		return nil, nil
	}
	return jobs, err
}

// All returns all jobs; none if the cluster has no Chronos.
func All(ctx context.Context, c Chronos) (all []*pb.Job, err error) {
	jobs, err := c.statuses(ctx)
	for _, status := range jobs {
		all = append(all, status.Job)
	}
	return all, err
}

// ByVolume returns the jobs of a cluster by the absolute names of their volumes; none if it has no Chronos.
func ByVolume(ctx context.Context, cluster *cli.Cluster) (map[string][]*pb.JobStatus, error) {
	if leader, err := cluster.Leader(ctx); leader == nil {
		return nil, err
	}
	jobs, err := Of(cluster).statuses(ctx)
	users := map[string][]*pb.JobStatus{}
	for _, status := range jobs {
		for _, volume := range status.Job.GetContainer().GetVolumes() {
			if volume.Persistent != nil {
				name := appid.Under(status.Job.Group(), volume.Persistent.Name)
				users[name] = append(users[name], status)
			}
		}
	}
	return users, err
}

// Variables returns the environment variables of all jobs, by the name of the job and then of the variable. If a job sets a variable
// twice, the first value counts, as it does in a run.
func (c Chronos) Variables(ctx context.Context) (map[string]map[string]string, error) {
	jobs, err := c.Find(ctx, "")
	byJob := map[string]map[string]string{}
	for _, status := range jobs {
		byJob[status.Job.Name] = map[string]string{}
		for _, variable := range slices.Backward(status.Job.EnvironmentVariables) {
			byJob[status.Job.Name][variable.Name] = variable.Value
		}
	}
	return byJob, err
}
