package job

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
)

// buildImage implements --build, and sets the job's image to the result. It returns nil without that flag.
func buildImage(command *cobra.Command, p jobs.Client, flags imageapi.BuildFlags, job map[string]any) (*imageapi.Pushed, error) {
	ctx, repository := command.Context(), jobs.Repository(job)
	build, err := flags.Read(repository)
	switch {
	case err != nil || build == nil:
		return nil, err
	case command.Flags().Changed("image"):
		return nil, cli.UsageError{Err: errors.New("--build and --image can't be used together")}
	}
	leader := preflight.Leader(ctx, p.Flags)
	if leader == nil {
		return nil, errors.New("flag --build: found no leading master to store the image; set --master or --context")
	}
	built, err := build.Run(ctx, *leader, command.ErrOrStderr(), repository, false)
	if err != nil {
		return nil, err
	}
	return &built, addContainer(job, built.String(), nil)
}
