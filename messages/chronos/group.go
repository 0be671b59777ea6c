package chronos

import "path"

// TaskPrefix and the name of a job are the name of the job's tasks.
const TaskPrefix = "ChronosTask:"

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
