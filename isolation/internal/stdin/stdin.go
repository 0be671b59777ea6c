// Package stdin decides which containers have a standard input that doesn't end at once.
package stdin

import (
	"slices"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// IsPiped reports whether the standard input of a command is a pipe that stays open until a client ends it, as with
// `troupe execute --app -i`.
func IsPiped(order *local.LaunchContainer) bool { return requests(order, "pipe") }

// StaysOpen reports whether the standard input of a command never ends, as with stdin_open of Compose.
func StaysOpen(order *local.LaunchContainer) bool { return requests(order, "open") }

// requests reads a variable, because the messages of Mesos have no field for the input. A terminal takes precedence.
func requests(order *local.LaunchContainer, input string) bool {
	isRequest := func(v *mesos.Environment_Variable) bool {
		return v.GetName() == "TROUPE_STDIN" && v.GetValue() == input
	}
	return order.GetContainer().GetTtyInfo() == nil && slices.ContainsFunc(order.GetCommand().GetEnvironment().GetVariables(), isRequest)
}
