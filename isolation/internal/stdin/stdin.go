// Package stdin decides which containers get their standard input from a client, as with `troupe execute --app -i`.
package stdin

import (
	"slices"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// IsPiped reports whether the standard input of a command is a pipe that stays open until a client ends it. A variable requests
// this, because the messages of Mesos have no field for it. A terminal takes precedence.
func IsPiped(order *local.LaunchContainer) bool {
	isRequest := func(v *mesos.Environment_Variable) bool {
		return v.GetName() == "TROUPE_STDIN" && v.GetValue() == "pipe"
	}
	return order.GetContainer().GetTtyInfo() == nil && slices.ContainsFunc(order.GetCommand().GetEnvironment().GetVariables(), isRequest)
}
