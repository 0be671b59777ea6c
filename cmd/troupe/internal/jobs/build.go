package jobs

import (
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/compose"
	"github.com/troupe-project/troupe/cmd/troupe/internal/images"
	"github.com/troupe-project/troupe/cmd/troupe/internal/preflight"
	pb "github.com/troupe-project/troupe/messages/chronos"
)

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

// buildImage implements --build, and sets the job's image to the result. It returns nil without that flag.
func (p chronosAddress) buildImage(command *cobra.Command, flags images.BuildFlags, job map[string]any) (*images.Pushed, error) {
	ctx, repository := command.Context(), Repository(job)
	build, err := flags.Read(repository)
	switch {
	case err != nil || build == nil:
		return nil, err
	case command.Flags().Changed("image"):
		return nil, cli.UsageError{Err: errors.New("--build and --image can't be used together")}
	}
	leader := preflight.Leader(ctx, p.configured)
	if leader == nil {
		return nil, errors.New("flag --build: found no leading master to store the image; set --master or --context")
	}
	built, err := build.Run(ctx, *leader, command.ErrOrStderr(), repository, false)
	if err != nil {
		return nil, err
	}
	return &built, addContainer(job, built.String(), nil)
}
