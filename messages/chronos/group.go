package chronos

import "path"

// GroupVariable is the environment variable with the group of a job, because Chronos has no groups.
const GroupVariable = "TROUPE_GROUP"

// Group returns the ID of the group to which the job belongs; / if it names none. Of several variables, the first one
// counts, as in the job's environment.
func (j *Job) Group() string {
	for _, variable := range j.GetEnvironmentVariables() {
		if variable.Name == GroupVariable {
			return path.Clean("/" + variable.Value)
		}
	}
	return "/"
}
