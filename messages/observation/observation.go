// Package observation contains the messages with which the leading master shows and records the actors of a framework.
package observation

import (
	"slices"
	"strings"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/typed"
)

// The endpoints of the master.
const (
	Path          = "/framework-actors"
	RecordingPath = Path + "/recording"
)

// Label marks the FrameworkInfo of a scheduler that responds to a Request. Other schedulers would take it for an executor's message.
// The master would remove a key that begins with "troupe." from the framework of a group.
const Label = "troupe-actors"

// Responds reports whether a scheduler has Label.
func Responds(info *mesos.FrameworkInfo) bool {
	return slices.ContainsFunc(info.GetLabels().GetLabels(), func(label *mesos.Label) bool { return label.GetKey() == Label })
}

// Is reports whether the data of a MESSAGE is one of this package's messages.
func Is(data []byte) bool { return strings.HasPrefix(string(typed.Name(data)), "troupe.observation.") }

// Receiver returns the name of the master's adapter that receives the parts of an exchange.
func Receiver(exchange string) string { return "observer-" + exchange }
