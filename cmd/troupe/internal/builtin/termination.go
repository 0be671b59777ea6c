package builtin

import "github.com/troupe-project/troupe/messages/termination"

// Termination is a termination.Termination in the JSON of Marathon's API, whose names differ from those for encoding/json.
type Termination struct {
	Cause      string
	ExitStatus *int32
	Signal     int32
}

// Or returns the termination. Earlier versions of Marathon report only the message.
func (t *Termination) Or(message string) *termination.Termination {
	if t == nil {
		return termination.Stored(nil, message)
	}
	return &termination.Termination{Cause: t.Cause, ExitStatus: t.ExitStatus, Signal: t.Signal}
}
