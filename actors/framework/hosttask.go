package framework

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/internal/admission"
	"github.com/troupe-project/troupe/messages/hosttask"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// HostTaskTimeout is the time after TASK_UNREACHABLE at which a task of OnHosts has stopped, so that it can start elsewhere.
const HostTaskTimeout = hosttask.StoppedAfter

// ScriptVariable carries a script that is too large for the environment of a process. For a task of OnHosts, the agent writes the
// variable's value to the executable file ScriptFile in the sandbox.
const ScriptVariable, ScriptFile = hosttask.ScriptVariable, hosttask.ScriptFile

// OnHosts is like InGroup for a command that runs for a principal on the hosts' file system. Only that principal and the admins of /
// can enter the task or read its files, and its host stops it after losing the masters. Set restricted unless the principal is an admin
// of /, and take the command's user from rights.Set.HostUser.
func OnHosts(task *mesos.TaskInfo, group, principal string, restricted bool) (*mesos.TaskInfo, error) {
	task, err := admission.Complete(task, SetGroup(&mesos.FrameworkInfo{}, group))
	if err != nil {
		return nil, err
	}
	if task.Labels = withLabel(task.Labels, hosttask.SubmitterLabel, hosttask.Name(principal)); restricted {
		task.Labels = withLabel(task.Labels, hosttask.RestrictedLabel, "true")
	}
	variables := task.GetCommand().GetEnvironment().GetVariables()
	if at := slices.IndexFunc(variables, func(v *mesos.Environment_Variable) bool { return v.GetName() == hosttask.SealedVariable }); at > 0 {
		// The other variables override the encrypted ones.
		task.Command.Environment.Variables = slices.Concat(variables[at:at+1], variables[:at], variables[at+1:])
	}
	return admitted(task, nil)
}

// UnsuitableHost returns why a task of OnHosts can't start on its host, although it may on others; empty for other updates.
func UnsuitableHost(status *mesos.TaskStatus) string {
	if termination.Of(status).GetCause() != termination.UnsuitableHost {
		return ""
	}
	_, reason, _ := strings.Cut(status.GetMessage(), hosttask.Unsuitable) // The introduction only repeats the cause.
	return cmp.Or(reason, status.GetMessage())
}

// LostItsAgent reports whether a failed task of OnHosts was killed because its agent didn't run. Its status is then that of SIGPWR.
func LostItsAgent(status *mesos.TaskStatus) bool {
	const sigpwr = 30
	return termination.Of(status).GetSignal() == sigpwr
}
