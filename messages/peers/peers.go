// Package peers contains the rules for the nodes of a framework, which are the processes of its scheduler and its executors. The
// transport and the simulation both apply them.
package peers

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Limits in bytes.
const (
	// MaxMessage is the size of the largest message.
	MaxMessage = 64 << 20
	// MaxQueue limits the messages that wait to be sent to one node. Beyond it, the connection to that node ends.
	MaxQueue = 128 << 20
	// MaxInbox limits the messages from other nodes that wait for one actor. Beyond it, further ones are dropped.
	MaxInbox = 64 << 20
	// Overhead is what a message occupies in a mailbox in addition to its encoded size.
	Overhead = 128
)

// reserved contains the packages of the messages that the SDK exchanges with the runtime, the master and the agent. It trusts them.
var reserved = []string{"troupe.local.", "troupe.wire.", "mesos.v1.scheduler.", "mesos.v1.executor.", "actor."}

// IsReserved reports whether the nodes of a framework can't send each other messages of this type.
func IsReserved(name protoreflect.FullName) bool {
	return slices.ContainsFunc(reserved, func(prefix string) bool { return strings.HasPrefix(string(name), prefix) })
}

// ExecutorLabel is the label of a status that contains the PID of the task's executor.
const ExecutorLabel = "troupe.executor"

// ExecutorOf returns that label of a status, or nil.
func ExecutorOf(status *mesos.TaskStatus) *mesos.Label {
	for _, label := range status.GetLabels().GetLabels() {
		if label.GetKey() == ExecutorLabel {
			return label
		}
	}
	return nil
}

// AddExecutor adds that label to a status. It doesn't modify the former labels, which other messages may share.
func AddExecutor(status *mesos.TaskStatus, pid string) {
	if ExecutorOf(status) == nil {
		label := &mesos.Label{Key: new(ExecutorLabel), Value: &pid}
		status.Labels = &mesos.Labels{Labels: append(slices.Clip(status.GetLabels().GetLabels()), label)}
	}
}
