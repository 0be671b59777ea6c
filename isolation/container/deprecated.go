package container

import (
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Keeper is the former name of Reconciler.
//
// Deprecated: use Reconciler.
type Keeper = Reconciler

// ErrAstray is the former name of ErrOtherRuntimeDir.
//
// Deprecated: use ErrOtherRuntimeDir.
var ErrAstray = ErrOtherRuntimeDir

// KeepOrder is the former name of WriteOrder.
//
// Deprecated: use WriteOrder.
func KeepOrder(directory string, order *local.LaunchContainer) error {
	return WriteOrder(directory, order)
}

// Say is the former name of WriteMessage.
//
// Deprecated: use WriteMessage.
func Say(order *local.LaunchContainer, line string) { WriteMessage(order, line) }

// TakeOver is like TakeOverProcess for a container without a user and resources.
//
// Deprecated: use TakeOverProcess.
func (c *Containerizer) TakeOver(id *mesos.ContainerID, pid int, sandbox, status string) error {
	order := &local.LaunchContainer{ContainerId: id, Command: &mesos.CommandInfo{}, Sandbox: sandbox, Checkpoint: true}
	return c.TakeOverProcess(order, pid, status)
}
