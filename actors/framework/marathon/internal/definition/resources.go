package definition

import (
	"math"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Needs returns the resources that an instance uses, except for ports and persistent volumes.
func (s Settings) Needs(a *pb.App) []*mesos.Resource {
	return append([]*mesos.Resource{
		values.Scalar("cpus", a.GetCpus()), values.Scalar("mem", a.GetMem()), values.Scalar("disk", a.GetDisk()), values.Scalar("gpus", float64(a.GetGpus())),
	}, s.ExecutorNeeds(a)...)
}

// OwnExecutor returns the path of a custom executor for the app; empty if the agent's default executor runs its tasks.
func (s Settings) OwnExecutor(a *pb.App) string {
	path := a.GetExecutor()
	if path == "" && a.GetContainer().GetType() != TypeDocker {
		path = s.Executor
	}
	if path == "//cmd" {
		return ""
	}
	return path
}

// ExecutorNeeds returns the additional resources for the executor.
func (s Settings) ExecutorNeeds(a *pb.App) []*mesos.Resource {
	own := a.GetExecutorResources()
	if IsPod(a) {
		own = a.Pod.GetExecutorResources()
	} else if s.OwnExecutor(a) == "" || own == nil {
		return nil
	}
	return []*mesos.Resource{values.Scalar("cpus", own.GetCpus()), values.Scalar("mem", own.GetMem()), values.Scalar("disk", own.GetDisk())}
}

// unlimited is the value of resourceLimits that allows a task to use all idle resources.
const unlimited = "unlimited"

// LabelGPUs is the label that overrides Config.GPUs for an app.
const LabelGPUs = "GPU_SCHEDULING_BEHAVIOR"

// Limits returns the resource limits of a task; nil if they equal the requested resources.
func Limits(of *pb.ResourceLimits) map[string]*mesos.Value_Scalar {
	if of.GetCpus() == nil && of.GetMem() == nil {
		return nil
	}
	all := map[string]*mesos.Value_Scalar{}
	for name, limit := range map[string]*structpb.Value{"cpus": of.Cpus, "mem": of.Mem} { // any order: the result is a map
		if limit.GetStringValue() == unlimited {
			all[name] = &mesos.Value_Scalar{Value: new(math.Inf(1))}
		} else if limit != nil {
			all[name] = &mesos.Value_Scalar{Value: new(limit.GetNumberValue())}
		}
	}
	return all
}
