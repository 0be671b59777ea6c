package chronos

import (
	"cmp"
	"slices"

	pb "github.com/troupe-project/troupe/messages/chronos"
	marathonpb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Jobs contain the text of configuration files, but only references to secrets. The agent gets their values from its
// resolver or from the masters, which decide by the task's labels.

// scopeLabels returns the labels for a task or an executor of a job.
func scopeLabels(job *pb.Job) *mesos.Labels {
	scope := secrets.Scope{Group: job.Group(), Files: filesOf(job)}
	for _, use := range job.Secrets() {
		scope.Sources = append(scope.Sources, use.Source)
	}
	if !job.IsComposeService() {
		return scope.AddTo(nil)
	}
	// Masters and agents hide the commands of tasks with this label from viewers.
	return scope.AddTo(&mesos.Labels{Labels: []*mesos.Label{{Key: new(marathonpb.ComposeLabel), Value: new("job")}}})
}

// filesOf returns one element for each volume of a job.
func filesOf(job *pb.Job) (files []secrets.File) {
	for _, v := range job.GetContainer().GetVolumes() {
		files = append(files, secrets.File{Secret: v.Secret, Content: v.Content, Path: v.File, Permissions: v.Permissions, Owner: v.Owner})
	}
	return files
}

// checkSecrets returns an error if a job's secrets or configuration files are invalid.
func checkSecrets(job *pb.Job) (refused *pb.Refused) {
	report := func(format string, args ...any) {
		refused = cmp.Or(refused, refuse("job '%s': "+format, slices.Insert(args, 0, any(job.Name))...))
	}
	for _, use := range job.Secrets() {
		if use.Source == "" {
			report("%s: expected the name of a secret, such as shop/db", use.Path)
		}
	}
	for _, variable := range job.EnvironmentVariables {
		if variable.Secret != nil && (variable.Value != "" || variable.Name == pb.GroupVariable) {
			report("the variable %s can't have both a value and a secret", variable.Name)
		}
	}
	if job.Container.GetPullConfig() != nil && job.Container.Image == "" {
		report("/container/pullConfig: requires an image")
	}
	files := filesOf(job)
	for i, volume := range job.GetContainer().GetVolumes() {
		if files[i].IsFile() && (volume.HostPath != "" || volume.External != nil || volume.Secret != nil && volume.Content != nil) {
			report("/container/volumes(%d): expected only one of hostPath, external, secret and content", i)
		}
	}
	secrets.CheckFiles(files, func(index int, field string, err error) { report("/container/volumes(%d)/%s: %v", index, field, err) })
	return refused
}

// variableOf converts one of a job's own variables.
func variableOf(own *pb.Variable) *mesos.Environment_Variable {
	if own.Secret != nil {
		return &mesos.Environment_Variable{Name: &own.Name, Type: mesos.Environment_Variable_SECRET.Enum(), Secret: secrets.Reference(*own.Secret)}
	}
	return &mesos.Environment_Variable{Name: &own.Name, Value: &own.Value}
}
