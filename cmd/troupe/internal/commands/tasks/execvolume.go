package tasks

import (
	"cmp"
	"context"
	"math"
	"net/url"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/pattern"
)

// preferCurrentVolume corrects the choice among tasks with the same name. Those with a named volume are on different agents only
// if the volume has moved, and a former host has returned. The task that has started last is then on the current generation.
func preferCurrentVolume(ctx context.Context, e cli.Endpoint, best cli.TaskState, all []cli.TaskState) (cli.TaskState, error) {
	started := func(t cli.TaskState) float64 {
		if len(t.Statuses) == 0 {
			return math.Inf(1)
		}
		return t.Statuses[0].Timestamp
	}
	reachable := slices.DeleteFunc(slices.Clone(all), func(t cli.TaskState) bool { return t.State == mesos.TaskState_TASK_UNREACHABLE.String() })
	latest := slices.MaxFunc(append(reachable, best), func(a, b cli.TaskState) int { return cmp.Compare(started(a), started(b)) })
	if latest.AgentID == best.AgentID {
		return best, nil
	}
	if named, err := hasNamedVolume(ctx, e, best); err != nil || !named {
		return best, err
	}
	return latest, nil
}

// generationID matches the persistence IDs of named volumes, which contain a number where others have a path.
var generationID = pattern.Of(`^[^#]+#\d+#`)

func hasNamedVolume(ctx context.Context, e cli.Endpoint, task cli.TaskState) (bool, error) {
	var found struct {
		Tasks []struct {
			Container struct {
				Volumes []struct {
					Source struct {
						Volume struct{ Driver, Name string } `json:"docker_volume"`
					}
				}
			}
		}
	}
	err := e.Get(ctx, "/master/tasks?"+url.Values{"framework_id": {task.FrameworkID}, "task_id": {task.ID}}.Encode(), &found)
	for _, t := range found.Tasks {
		for _, v := range t.Container.Volumes {
			if v.Source.Volume.Driver == namedvolume.Driver && generationID().MatchString(v.Source.Volume.Name) {
				return true, err
			}
		}
	}
	return false, err
}
