package jobs

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// SetGroup replaces the variable that has the group of a job.
func SetGroup(job map[string]any, group string) {
	SetVariable(job, map[string]any{"name": pb.GroupVariable, "value": appid.Absolute(group)})
}

// SetVariable adds a variable to a job, or replaces the one with its name.
func SetVariable(job, variable map[string]any) {
	variables, _ := job["environmentVariables"].([]any)
	job["environmentVariables"] = append(slices.DeleteFunc(variables, func(other any) bool {
		fields, _ := other.(map[string]any)
		return fields["name"] == variable["name"]
	}), variable)
}

// GroupOf returns the group in the definition of a job.
func GroupOf(job map[string]any) string {
	variables, _ := job["environmentVariables"].([]any)
	for _, variable := range variables {
		if fields, _ := variable.(map[string]any); fields["name"] == pb.GroupVariable {
			value, _ := fields["value"].(string)
			return path.Clean("/" + value)
		}
	}
	return "/"
}

// Repository returns the repository for the built images of a job. Its suffix _job prevents a collision with the repository of an app,
// because IDs of apps have no underscores.
func Repository(job map[string]any) string {
	return strings.TrimPrefix(path.Join(GroupOf(job), compose.ValidName(fmt.Sprint(job["name"]))+"_job"), "/")
}

// Confines reports whether a job will be confined, because of the user's level or because it replaces a confined one.
func (p Client) Confines(ctx context.Context, job map[string]any, group string) bool {
	if preflight.Confines(ctx, p.Flags, appid.Absolute(group)) {
		return true
	}
	if job["confined"] != nil {
		return job["confined"] == true
	}
	existing, err := p.Status(ctx, fmt.Sprint(job["name"]))
	return err == nil && existing.Job.GetConfined()
}

// WithholdsImage reports whether a job keeps the deployers of its group from pushing its image. A job on the network of its host does,
// because the image would give the deployers access to that host.
func WithholdsImage(group, image, network string) bool {
	return images.IsPushed(image) && group != "/" && (network == "" || network == "HOST")
}
