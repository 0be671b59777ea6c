package chronos

import "slices"

// ServiceVariable marks the job of a Compose service. Its value is the ID that the service has as an app.
const ServiceVariable = "TROUPE_SERVICE"

// IsComposeService reports whether the job was translated from a Compose file.
func (j *Job) IsComposeService() bool {
	return slices.ContainsFunc(j.GetEnvironmentVariables(), func(variable *Variable) bool { return variable.Name == ServiceVariable })
}
