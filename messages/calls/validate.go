// Package calls validates calls of Mesos' APIs, as far as this is possible without further context. HTTP gateways and
// actors both use it, so that the same mistake results in the same error.
package calls

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// ValidateScheduler validates a framework's call to the master. principal is the authenticated principal, or empty
// without authentication.
func ValidateScheduler(call *schedulerv1.Call, principal string) error {
	if call == nil || call.Type == nil {
		return expecting("type")
	}
	if call.GetType() == schedulerv1.Call_SUBSCRIBE {
		return validateSubscribe(call, principal)
	}
	if call.FrameworkId == nil {
		return expecting("framework_id")
	}
	if call.GetType() == schedulerv1.Call_ACKNOWLEDGE && call.Acknowledge != nil { // Most calls; they skip the reflection below.
		return ValidateUUID(call.Acknowledge.GetUuid())
	}
	if err := missingPart(call, call.GetType(), "revive", "suppress"); err != nil {
		return err
	}
	switch call.GetType() {
	case schedulerv1.Call_ACKNOWLEDGE_OPERATION_STATUS:
		if err := ValidateUUID(call.AcknowledgeOperationStatus.GetUuid()); err != nil {
			return err
		}
		if call.AcknowledgeOperationStatus.AgentId == nil {
			return expecting("agent_id")
		}
	case schedulerv1.Call_UPDATE_FRAMEWORK:
		if err := initialized(call); err != nil {
			return err
		}
		if call.GetFrameworkId().GetValue() != call.UpdateFramework.GetFrameworkInfo().GetId().GetValue() {
			return Invalid("'framework_id' differs from 'update_framework.framework_info.id'")
		}
	}
	return nil
}

func validateSubscribe(call *schedulerv1.Call, principal string) error {
	if call.Subscribe == nil {
		return expecting("subscribe")
	}
	if err := initialized(call); err != nil {
		return err
	}
	info := call.Subscribe.GetFrameworkInfo()
	if info.GetId().GetValue() != call.GetFrameworkId().GetValue() {
		return Invalid("'framework_id' differs from 'subscribe.framework_info.id'")
	}
	if principal != "" && info.Principal != nil && info.GetPrincipal() != principal {
		return Invalidf("Authenticated principal '%s' does not match principal '%s' set in `FrameworkInfo`",
			principal, info.GetPrincipal())
	}
	return nil
}

// ValidateExecutor validates an executor's call to its agent.
func ValidateExecutor(call *executorv1.Call) error {
	switch {
	case call == nil || call.Type == nil:
		return expecting("type")
	case call.GetExecutorId().GetValue() == "":
		return expecting("executor_id")
	case call.GetFrameworkId().GetValue() == "":
		return expecting("framework_id")
	}
	if err := missingPart(call, call.GetType()); err != nil {
		return err
	}
	switch call.GetType() {
	case executorv1.Call_SUBSCRIBE:
		for _, update := range call.Subscribe.GetUnacknowledgedUpdates() {
			if err := validateStatus(call, update.GetStatus()); err != nil {
				return err
			}
		}
	case executorv1.Call_UPDATE:
		return validateStatus(call, call.Update.GetStatus())
	}
	return nil
}

func validateStatus(call *executorv1.Call, status *mesos.TaskStatus) error {
	executor, framework := call.GetExecutorId().GetValue(), call.GetFrameworkId().GetValue()
	switch {
	case status.GetTaskId().GetValue() == "":
		return expecting("task_id")
	case status.GetUuid() == nil:
		return expecting("uuid")
	case ValidateUUID(status.GetUuid()) != nil:
		return ValidateUUID(status.GetUuid())
	case status.GetExecutorId() != nil && status.GetExecutorId().GetValue() != executor:
		return Invalidf("ExecutorID in Call: %s does not match ExecutorID in TaskStatus: %s", executor, status.GetExecutorId().GetValue())
	case status.GetSource() != mesos.TaskStatus_SOURCE_EXECUTOR:
		return Invalidf("Received Call from executor %s of framework %s with invalid source, expecting 'SOURCE_EXECUTOR'", executor, framework)
	case status.GetState() == mesos.TaskState_TASK_STAGING:
		return Invalidf("Received TASK_STAGING from executor %s of framework %s which is not allowed", executor, framework)
	case status.GetCheckStatus() != nil:
		return validateCheckStatus(status.GetCheckStatus())
	}
	return nil
}

func validateCheckStatus(check *mesos.CheckStatusInfo) error {
	expect := func(part string, present bool) error {
		if present {
			return nil
		}
		return Invalidf("Expecting '%s' to be set for %v check's status", part, check.GetType())
	}
	switch {
	case check.Type == nil:
		return Invalid("CheckStatusInfo must specify 'type'")
	case check.GetType() == mesos.CheckInfo_COMMAND:
		return expect("command", check.Command != nil)
	case check.GetType() == mesos.CheckInfo_HTTP:
		return expect("http", check.Http != nil)
	case check.GetType() == mesos.CheckInfo_TCP:
		return expect("tcp", check.Tcp != nil)
	}
	return Invalidf("'%v' is not a valid check's status type", check.GetType())
}

// ValidateMaster validates an operator's call to the master.
func ValidateMaster(call *masterv1.Call) error {
	if call == nil || call.Type == nil {
		return expecting("type")
	}
	if err := missingPart(call, call.GetType()); err != nil {
		return err
	}
	if err := initialized(call); err != nil {
		return err
	}
	if t := call.GetType(); t == masterv1.Call_GROW_VOLUME && call.GrowVolume.AgentId == nil ||
		t == masterv1.Call_SHRINK_VOLUME && call.ShrinkVolume.AgentId == nil {
		return Invalid("Expecting 'agent_id' to be present; only agent default resources are supported right now")
	}
	return nil
}

// ValidateAgent validates an operator's call to an agent.
func ValidateAgent(call *agentv1.Call) error {
	if call == nil || call.Type == nil {
		return expecting("type")
	}
	return missingPart(call, call.GetType(), "get_containers", "prune_images")
}

// Clients that parse record boundaries correctly can receive several events in one chunk, and send several calls in one
// request. They request this with a preference for batches (RFC 7240) in SUBSCRIBE, and the response confirms it. Other
// clients may assume that each chunk is an event.
const (
	PreferHeader  = "Prefer"
	AppliedHeader = "Preference-Applied"
	Batches       = "batches"
)

// MaxBody is the maximum size of a call, before and after decompression. The largest realistic call, a RECONCILE of a hundred thousand
// tasks, has a third of it.
const MaxBody = 32 << 20

// DigestHeader in a response to ListVersions identifies the versions and the framework's named volumes. If a request has
// the current digest, the master responds after the next change, or after DigestWait.
const (
	DigestHeader = "Troupe-Digest"
	DigestWait   = 14 * time.Second
)

// ClusterHeader contains the cluster's name in the response to a framework's SUBSCRIBE, escaped as in a path. Mesos'
// events have no field for it.
const ClusterHeader = "Troupe-Cluster"

// MastersHeader contains the host:port of all masters in a built-in quorum, separated by commas. It is part of
// redirects to the leader, and of responses to instances of frameworks, so that clients are notified of replaced
// masters.
const MastersHeader = "Troupe-Masters"

// FoundedHeader contains the time at which the cluster of a master with a built-in quorum began, in seconds since 1970.
// Clients use it to recognize masters of a cluster that was replaced.
const FoundedHeader = "Troupe-Founded"

// ServiceHeader identifies a service that follows a cluster and is needed by its users, such as "dns ns1:53" or "lb
// host1". If it disconnects, this is reported, since it is neither a framework nor a task. A service that runs as a
// task doesn't send this header, because its framework restarts it.
const ServiceHeader = "Troupe-Service"

// ServicePortHeader is the port at which a load balancer serves virtual hosts, next to ServiceHeader.
const ServicePortHeader = "Troupe-Service-Port"

// ExitStatusHeader is part of an agent's error response if a session can't be started. It contains the exit status that
// a shell would return: 127 if the program doesn't exist, 126 if it can't be executed.
const ExitStatusHeader = "Troupe-Exit-Status"

// WaitStatusTrailer follows the output of a container if the request has the header "TE: trailers". It contains the
// exit_status of WAIT_CONTAINER, which the agent may no longer have at that time.
const WaitStatusTrailer = "Troupe-Wait-Status"

// StandsAlone reports whether a call requires a separate request. All others are answered in order.
func StandsAlone(call schedulerv1.Call_Type) bool {
	switch call {
	case schedulerv1.Call_UNKNOWN, schedulerv1.Call_SUBSCRIBE, schedulerv1.Call_TEARDOWN, schedulerv1.Call_UPDATE_FRAMEWORK,
		schedulerv1.Call_RECONCILE_OPERATIONS:
		return true
	}
	return false
}

// missingPart checks that a call contains the field for its type, such as `kill` for KILL. The field's name is the type
// in lower case. Types without such a field need none, and neither do the optional ones.
func missingPart(call proto.Message, kind protoreflect.Enum, optional ...string) error {
	m := call.ProtoReflect()
	value := kind.Descriptor().Values().ByNumber(kind.Number())
	if value == nil {
		return nil // from a newer client
	}
	name := strings.ToLower(string(value.Name()))
	part := m.Descriptor().Fields().ByName(protoreflect.Name(name))
	if part == nil || m.Has(part) || slices.Contains(optional, name) {
		return nil
	}
	return expecting(name)
}

// initialized checks all required fields of calls whose contents are stored or forwarded unchanged.
func initialized(call proto.Message) error {
	if err := proto.CheckInitialized(call); err != nil {
		return Invalidf("Not initialized: %v", err)
	}
	return nil
}

// ValidateUUID checks the length of a UUID as bytes.
func ValidateUUID(uuid []byte) error {
	if len(uuid) != 16 {
		return Invalid("Not a valid UUID")
	}
	return nil
}

// Invalid is a validation error with the text used by Mesos, on which clients may depend.
type Invalid string

func (i Invalid) Error() string { return string(i) }

// Invalidf formats an Invalid like fmt.Sprintf.
func Invalidf(format string, args ...any) error { return Invalid(fmt.Sprintf(format, args...)) }

func expecting(part string) error { return Invalid("Expecting '" + part + "' to be present") }
