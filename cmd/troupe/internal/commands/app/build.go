package app

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// buildImage implements --build. It pushes the image by its digest, and sets --image to the result. The tag moves later, in rollOut.
func (f appFlags) buildImage(command *cobra.Command, id string, marathon apps.Marathon) error {
	ctx, repository := command.Context(), strings.TrimPrefix(appid.Absolute(id), "/")
	build, err := f.build.Read(repository)
	switch {
	case err != nil:
		return err
	case build == nil && f.set.Changed("platform"):
		return cli.UsageError{Err: errors.New("flag --platform requires --build")}
	case build == nil:
		return nil
	case *f.image != "":
		return cli.UsageError{Err: errors.New("--build and --image can't be used together")}
	}
	if _, err := marathon.App(ctx, id); err != nil && (f.mustExist || !cli.IsNotFound(err)) {
		return err
	}
	leader := preflight.Leader(ctx, marathon.Service)
	if leader == nil {
		return errors.New("flag --build: found no leading master to store the image; set --master or --context")
	}
	if *f.built, err = build.Run(ctx, *leader, command.ErrOrStderr(), repository, false); err == nil {
		*f.image = f.built.String()
	}
	return err
}

// rollOut is like the function rollOut. It gives the tag latest to the result of --build, after its deployment has succeeded.
func (f appFlags) rollOut(command *cobra.Command, way apps.Rollouts, id string, request apps.Request) error {
	ctx := command.Context()
	if !f.set.Changed("build") {
		return rollOut(command, way, id, request)
	}
	if way.TakesSteps(ctx, f.built.Group()) {
		request.Steps = []apps.Step{apps.TagStep(*f.built, pb.OperationStep_LAST)}
	}
	defer watchInterruptions(command, way.Marathon)()
	c, err := way.Start(ctx, command.ErrOrStderr(), request)
	if err != nil {
		return err
	}
	if err := followAndReport(command, c); err != nil {
		return err
	}
	if request.Steps == nil || c.Op.Steps[0].Step.Result.GetNoServer() {
		err = f.built.MoveTag(ctx)
	} else {
		err = f.built.ExplainMove(apps.StepError(c.Op.Steps[0]))
	}
	return errors.Join(err, reportDomains(command, way, id))
}
