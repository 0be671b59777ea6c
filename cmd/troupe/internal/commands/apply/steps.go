package apply

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/references"
)

// This file describes the changes of groups, tags and jobs as steps of the operation, and prints their results. The servers take them.
//
// A build is pushed by its digest. Its tag moves only after its app, pod or job has been deployed, so that jobs that name the tag run the
// same code as the app. Other services in the files that name the tag don't wait for this: the request gives them the digest.

// pendingTag is the tag of a build that has been pushed by its digest.
type pendingTag struct {
	imageapi.Pushed
	kind, owner string
}

// step is a step of the operation.
type step struct {
	apps.Step
	// change is that of a job or a group, and image that of a tag.
	change change
	image  imageapi.Pushed
}

func newStep(c change, kind references.Step_Kind, group string, when pb.OperationStep_When) step {
	return step{change: c, Step: apps.Step{OperationStep: &pb.OperationStep{Step: &references.Step{Kind: kind, Group: group}, When: when}}}
}

func (s step) kind() references.Step_Kind { return s.OperationStep.Step.Kind }

// planSteps returns the steps in the order in which they are taken. changedJobs includes removals.
func (p planner) planSteps(ctx context.Context, groups, services, changedJobs []change) (steps []step, err error) {
	addTag := func(image imageapi.Pushed, when pb.OperationStep_When, ids ...string) {
		steps = append(steps, step{Step: apps.TagStep(image, when, ids...), image: image})
	}
	for _, c := range groups {
		if _, isGiven := c.definition.fields["dependencies"]; isGiven {
			steps = append(steps, newStep(c, references.Step_SET_DEPENDENCIES, c.ID, pb.OperationStep_START))
			steps[len(steps)-1].Dependencies = dependenciesOf(c.definition)
		}
	}
	for _, tag := range p.tags {
		if slices.ContainsFunc(services, tag.isNeededBy) {
			former, err := tag.Tagged(ctx)
			if err != nil {
				return nil, err
			}
			if addTag(tag.Pushed, pb.OperationStep_FIRST); former != nil {
				addTag(*former, pb.OperationStep_FAILURE, tag.owner)
			}
		} else if tag.kind != job {
			addTag(tag.Pushed, pb.OperationStep_SUCCESS, tag.owner)
		}
	}
	awaited := map[string][]string{} // by job; parents come first
	for _, c := range changedJobs {
		one := newStep(c, references.Step_CHANGE_JOB, jobs.GroupOf(c.definition.fields), pb.OperationStep_SUCCESS)
		one.Apps = append(servicesOfJob(c, services), c.writers...)
		for _, parent := range listAt(c.definition.fields, "parents") {
			one.Apps = distinct(append(one.Apps, awaited[fmt.Sprint(parent)]...))
		}
		switch awaited[c.ID] = one.Apps; {
		case c.first: // The job becomes an app.
			one.When = pb.OperationStep_FIRST
		case c.Action == remove:
			one.When = pb.OperationStep_LAST
		case p.marathon.IsDetached() && len(one.Apps)+len(p.tags) == 0: // The apps may wait for a long time.
			one.When = pb.OperationStep_START
		}
		steps = append(steps, one)
	}
	for _, tag := range p.tags {
		if tag.kind == job {
			addTag(tag.Pushed, pb.OperationStep_LAST)
		}
	}
	if p.force && p.outline != nil && len(p.outline.Jobs) > 0 { // --instances=file starts the stopped services.
		steps = append(steps, newStep(change{}, references.Step_RESUME_JOBS, p.outline.Group, pb.OperationStep_SUCCESS))
	}
	return steps, nil
}

// isNeededBy reports whether a service names the tag, and gets no digest for it. This happens if Marathon runs without --pin_images.
func (t pendingTag) isNeededBy(c change) bool {
	return slices.ContainsFunc(c.definition.imageSlots(), func(slot imageSlot) bool {
		name, _ := slot.fields[slot.key].(string)
		return t.HasTag(name) && document.ImageWithTag(c.images, name) == ""
	})
}

// prepareSteps gives Chronos the jobs of the steps, and returns the steps for the request.
func (p planner) prepareSteps(ctx context.Context, steps []step) (requested []apps.Step, err error) {
	prepared, group, key := jobs.Revision{ForSteps: true}, "", rand.Text()
	for _, s := range steps {
		if requested = append(requested, s.Step); s.kind() != references.Step_CHANGE_JOB {
			continue
		}
		published := s.OperationStep.Step
		group = cmp.Or(group, published.Group) // Any group of the user can hold the jobs.
		if published.Key, published.Subject = key, s.change.ID; s.change.Action == remove {
			prepared.Remove = append(prepared.Remove, s.change.ID)
		} else {
			prepared.Jobs = append(prepared.Jobs, s.change.definition.fields)
		}
	}
	if group == "" {
		return requested, nil
	}
	if _, err := p.chronos.Prepare(ctx, group, key, prepared); err != nil {
		return nil, fmt.Errorf("prepare the jobs: %w", err)
	}
	return requested, nil
}

// reportSteps prints the results of the steps of an operation. known contains the changes of its apps, by ID.
func (p planner) reportSteps(ctx context.Context, out io.Writer, op *pb.Operation, steps []step, known map[string]change) (err error) {
	isPaused := slices.ContainsFunc(op.Parts, func(part *pb.Part) bool { return part.State == pb.Part_PAUSED })
	for n, state := range op.Steps {
		s, result, failure := steps[n], state.Step.Result, apps.StepError(state)
		switch cause := known[state.Failure.GetAppId()]; {
		case result.GetNoServer() && s.When == pb.OperationStep_FIRST:
			failure = errors.New("the masters don't accept the steps of this Marathon; add its principal to their --service_principals")
		case result.GetNoServer():
			failure = p.take(ctx, out, s)
		case s.kind() == references.Step_RESUME_JOBS:
			failure = jobs.Resume.Report(out, state.Step.Group, result.GetJobs(), nil, failure)
		case s.kind() == references.Step_MOVE_TAG:
			failure = s.image.ExplainMove(failure)
		case result.GetOverridden(), state.Failure.GetKind() == pb.Failure_REPLACED:
			fmt.Fprintln(out, s.change.title()+": keeps a later change by another command")
		case state.State == pb.OperationStep_WAITING:
			when := map[bool]string{false: "when the apps have succeeded", true: "after the promotion"}[isPaused]
			fmt.Fprintf(out, "%s: is %s %s\n", s.change.title(), done[s.change.Action], when)
		case state.Failure == nil:
			failure = p.reportStep(out, s, failure)
		case s.change.Action == remove && isPaused && cause.Action == remove:
			printKept(out, s.change)
		case s.change.Action == remove || cause.ID == "":
			failure = notDone(s.change)
		case cause.Action == remove:
			failure = fmt.Errorf("%w, because %s still writes to its volume; apply the files again to continue", notDone(s.change), cause.ID)
		default:
			failure = heldBack(cause, s.change)
		}
		err = errors.Join(err, failure)
	}
	return err
}

// reportStep is like report for the step of a job or a group.
func (p planner) reportStep(out io.Writer, s step, err error) error {
	if s.kind() == references.Step_SET_DEPENDENCIES && err == nil {
		_, err = fmt.Fprintln(out, s.change.title()+": dependencies changed")
		return err
	}
	return p.report(out, s.change, err)
}

// takeAll is for a cluster whose servers take no steps. It takes those for these occasions, until one fails.
func (p planner) takeAll(ctx context.Context, out io.Writer, steps []step, occasions ...pb.OperationStep_When) error {
	for _, s := range steps {
		if !slices.Contains(occasions, s.When) {
			continue
		}
		if err := p.take(ctx, out, s); err != nil {
			return err
		}
	}
	return nil
}

// take makes the change of a step with a request of its own.
func (p planner) take(ctx context.Context, out io.Writer, s step) (err error) {
	switch c := s.change; {
	case s.kind() == references.Step_MOVE_TAG:
		return s.image.MoveTag(ctx)
	case s.kind() == references.Step_RESUME_JOBS:
		_, err = jobs.Resume.Make(ctx, p.marathon.API.Cluster, p.outline.Group, out)
		return err
	case s.kind() == references.Step_SET_DEPENDENCIES:
		err = p.marathon.SetGroup(ctx, c.ID, c.Action == modify, "dependencies", s.Dependencies)
	case c.Action == remove:
		if err = p.chronos.Remove(ctx, c.ID); c.first && (err == nil || cli.IsNotFound(err)) {
			err = p.chronos.AwaitRuns(ctx, c.ID)
		} else if cli.IsNotFound(err) {
			err = nil
		}
	default:
		err = p.chronos.Put(ctx, c.definition.fields)
	}
	return p.reportStep(out, s, err)
}
