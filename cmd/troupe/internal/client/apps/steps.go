package apps

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/references"
)

// This file asks for the steps of an operation, which change jobs, tags and groups, and reads their results.

// stepTimeout limits the wait for a due step.
const stepTimeout = 30 * time.Second

// Step is a step in a Request.
type Step struct{ *pb.OperationStep }

// MarshalJSON implements json.Marshaler.
func (s Step) MarshalJSON() ([]byte, error) { return protojson.Marshal(s.OperationStep) }

// TagStep returns the step that gives an image its tag.
func TagStep(image imageapi.Pushed, when pb.OperationStep_When, apps ...string) Step {
	step := &references.Step{Kind: references.Step_MOVE_TAG, Group: image.Group(), Subject: image.WithTag()}
	return Step{&pb.OperationStep{Step: step, When: when, Apps: apps}}
}

// TakesSteps reports whether operations in a group can have steps. They can't without Troupe's Marathon, or during an upgrade.
func (p Marathon) TakesSteps(ctx context.Context, group string) bool {
	found, _ := ReadRevisions(ctx, p.API, group, "?steps=true") // The change itself reports errors.
	return found.TakesSteps
}

// awaitSteps waits until no step is due, or for stepTimeout after the last result.
func (c *Change) awaitSteps(ctx context.Context) error {
	if !slices.ContainsFunc(c.Op.Steps, operation.IsDue) {
		return nil
	}
	first, since := 0, time.Now()
	patient := c.Rollouts
	patient.Timeout = new(time.Duration)
	return patient.Poll(ctx, "jobs and tags", func() (bool, error) {
		err := c.refresh(ctx)
		if due := slices.IndexFunc(c.Op.Steps, operation.IsDue); due != first {
			first, since = due, time.Now()
		}
		return first < 0 || time.Since(since) > stepTimeout, err
	})
}

// StepError returns why a step that was due hasn't succeeded; nil if it has, or if it hasn't been due.
func StepError(step *pb.OperationStep) error {
	switch {
	case step.State == pb.OperationStep_FAILED:
		return errors.New(cli.Printable(step.Step.Result.GetRefusal()))
	case operation.IsDue(step) && step.Step.Kind == references.Step_MOVE_TAG:
		return errors.New("the masters haven't confirmed the change, which continues without this command; see `troupe trouble`")
	case operation.IsDue(step):
		return errors.New("the cluster's Chronos doesn't respond, and makes the change if it returns within a day; see `troupe trouble`")
	}
	return nil
}

// ReportJobs prints how the operation for a group has changed its jobs, after Follow. It changes the jobs itself if the servers don't.
func (c *Change) ReportJobs(ctx context.Context, out io.Writer, change jobs.GroupChange) error {
	if c.request.Group == "" || ctx.Err() != nil {
		return nil
	}
	if len(c.Op.Steps) == 0 || c.Op.Steps[0].Step.Result.GetNoServer() {
		_, err := change.Make(ctx, c.Cluster, c.request.Group, out)
		return err
	}
	step := c.Op.Steps[0]
	if step.Failure != nil {
		return change.Report(out, c.request.Group, nil, nil, errors.New("the change was canceled or replaced"))
	}
	return change.Report(out, c.request.Group, step.Step.Result.GetJobs(), step.Step.Result.GetRunning(), StepError(step))
}
