package sandbox

// AgentOutage is the error of a command in a container whose agent was unavailable, for example during its restart.
type AgentOutage struct {
	Err error
	// Started is true if the command has started and its result is lost. Otherwise it has not run, and can be repeated.
	Started bool
}

func (o AgentOutage) Error() string { return o.Err.Error() }
func (o AgentOutage) Unwrap() error { return o.Err }

// LookupFailure is the error of a command that has not run, because the masters didn't locate its container.
type LookupFailure struct{ Err error }

func (f LookupFailure) Error() string { return f.Err.Error() }
func (f LookupFailure) Unwrap() error { return f.Err }
