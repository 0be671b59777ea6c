package libprocess

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// Some messages crash a Mesos master, and then the next leader, which receives them again. Troupe agents should never
// send them. As a precaution, they are corrected here.

// sanitized returns the registration without tasks that would crash the master. Omitted tasks are logged, because the
// master won't know about them.
func (a *agent) sanitized(message *wire.ReregisterAgent) *wire.ReregisterAgent {
	roles := map[string]string{} // of frameworks with a single role
	for _, framework := range message.Frameworks {
		// lint:ignore SA1019 frameworks without MULTI_ROLE only have this field
		role := framework.GetRole()
		if len(framework.Roles) == 1 {
			role = framework.Roles[0]
		}
		if len(framework.Roles) < 2 {
			roles[framework.GetId().GetValue()] = role
		}
	}
	fit := proto.CloneOf(message)
	fit.Agent, fit.CheckpointedResources, fit.HearsSchedulers = described(fit.Agent), older(fit.CheckpointedResources), nil
	fit.TroupeVersion, fit.SecretAccess, fit.NamedPorts, fit.LimitsConfinement = nil, nil, nil, nil
	fit.ExecutorInfos = slices.DeleteFunc(fit.ExecutorInfos, func(e *mesos.ExecutorInfo) bool {
		return !allocate(e.Resources, roles, e.FrameworkId)
	})
	type key struct{ framework, task string }
	seen := map[key]bool{}
	fit.Tasks = slices.DeleteFunc(fit.Tasks, func(t *mesos.Task) bool {
		id := key{t.FrameworkId.GetValue(), t.TaskId.GetValue()}
		unbearable := seen[id] || t.GetState() == mesos.TaskState_TASK_UNREACHABLE || len(t.Resources) == 0 && !t.GetState().IsTerminal() ||
			!allocate(t.Resources, roles, t.FrameworkId)
		seen[id] = true
		if unbearable {
			a.config.Log.Error().Str("framework", id.framework).Str("task", id.task).Stringer("state", t.GetState()).
				Msg("not reporting a task that would crash the master")
		}
		return unbearable
	})
	return fit
}

// allocate sets the role of resources that lack it. It returns false if the role is ambiguous.
func allocate(list []*mesos.Resource, roles map[string]string, framework *mesos.FrameworkID) bool {
	role, single := roles[framework.GetValue()]
	for _, resource := range list {
		if resource.AllocationInfo != nil {
			continue
		}
		if !single {
			return false
		}
		resource.AllocationInfo = &mesos.Resource_AllocationInfo{Role: &role}
	}
	return true
}

// described returns the agent info in the form that Mesos masters need. It contains a field that Troupe doesn't have,
// which the master requires after a restart, and uses the resource format that all versions support, if possible.
func described(info *mesos.AgentInfo) *mesos.AgentInfo {
	const checkpoint = 7
	fit := proto.CloneOf(info)
	fit.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, checkpoint, protowire.VarintType), 1))
	fit.Resources = older(fit.Resources)
	return fit
}

func older(list []*mesos.Resource) []*mesos.Resource {
	if fit, err := resources.DowngradeAll(list); err == nil {
		return fit
	}
	return list
}

// acknowledgeable returns the update with the fields that the master needs for its acknowledgment: the receiver, and
// the uuid in both places.
func (a *agent) acknowledgeable(message *wire.ForwardStatusUpdate) *wire.ForwardStatusUpdate {
	fit := proto.CloneOf(message)
	fit.Pid = new(agentName + "@" + a.address)
	if fit.Update.Status.Uuid == nil {
		fit.Update.Status.Uuid = fit.Update.Uuid
	}
	return fit
}
