package chronos

import "fmt"

// SecretUse is a reference of a job to a secret.
type SecretUse struct {
	// Path is the place in the definition, such as /environmentVariables(0)/secret.
	Path   string
	Source string
}

// Secrets returns all references of the job to secrets.
func (j *Job) Secrets() (uses []SecretUse) {
	for i, variable := range j.GetEnvironmentVariables() {
		if variable.Secret != nil {
			uses = append(uses, SecretUse{fmt.Sprintf("/environmentVariables(%d)/secret", i), *variable.Secret})
		}
	}
	for i, volume := range j.GetContainer().GetVolumes() {
		if volume.Secret != nil {
			uses = append(uses, SecretUse{fmt.Sprintf("/container/volumes(%d)/secret", i), *volume.Secret})
		}
	}
	if login := j.GetContainer().GetPullConfig(); login != nil {
		uses = append(uses, SecretUse{"/container/pullConfig/secret", login.Secret})
	}
	return uses
}
