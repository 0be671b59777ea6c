package builtin

import "github.com/troupe-project/troupe/messages/termination"

// Termination is a termination.Termination in Marathon's API. The generated type can't decode it, because its JSON tags have other names.
type Termination struct {
	Cause      string
	ExitStatus *int32
	Signal     int32
}

// Or converts t. If t is nil, Or derives the termination from the message, which is all that the original Marathon reports.
func (t *Termination) Or(message string) *termination.Termination {
	if t == nil {
		return termination.Stored(nil, message)
	}
	return &termination.Termination{Cause: t.Cause, ExitStatus: t.ExitStatus, Signal: t.Signal}
}
