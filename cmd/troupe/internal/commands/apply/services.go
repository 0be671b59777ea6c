package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file sends the changes to Marathon, which orders them and carries them out, and prints the results.

// submission contains the changes of one operation.
type submission struct {
	// changes and removals are those of apps and pods. stored are the secrets that have just been set.
	changes, removals, stored []change
	// revised is the revision that the operation starts; nil if there is none.
	revised *revision
	steps   []step
}

func (s submission) changesServices() bool {
	return len(s.changes)+len(s.removals) > 0 || s.revised != nil
}

// submit carries out the operation, and reports whether a deployment waits for the promotion of canaries. The command takes the steps
// itself only if one request makes the whole change, or if the servers take none.
func (p planner) submit(ctx context.Context, out io.Writer, s submission) (isPaused bool, err error) {
	steps := s.steps
	isOneRequest := len(steps) == 1 && !s.changesServices() || p.chronos.Base != nil
	if len(steps) > 0 && !isOneRequest && p.marathon.TakesSteps(ctx, steps[0].OperationStep.Step.Group) {
		return p.operate(ctx, out, s)
	}
	if s.steps, err = nil, p.takeAll(ctx, out, steps, pb.OperationStep_FIRST); err == nil && s.changesServices() {
		isPaused, err = p.operate(ctx, out, s)
	}
	if err == nil {
		return isPaused, p.takeAll(ctx, out, steps, pb.OperationStep_START, pb.OperationStep_SUCCESS, pb.OperationStep_LAST)
	}
	for _, one := range steps {
		if one.change.ID != "" && one.When != pb.OperationStep_FIRST {
			err = errors.Join(err, notDone(one.change))
		}
	}
	return isPaused, errors.Join(err, p.takeAll(context.WithoutCancel(ctx), out, steps, pb.OperationStep_FAILURE))
}

// operate is like submit, and passes all steps to Marathon.
func (p planner) operate(ctx context.Context, out io.Writer, s submission) (isPaused bool, err error) {
	request, stored := apps.Request{Remove: idsOf(s.removals), Secrets: idsOf(s.stored)}, s.stored
	if s.revised != nil {
		request.Revision, request.Secrets = &s.revised.Revision, append(request.Secrets, s.revised.Secrets...)
	}
	if request.Steps, err = p.prepareSteps(ctx, s.steps); err != nil {
		return false, withStoredSecrets(err, s.changes, stored)
	}
	byID := map[string]change{}
	for _, c := range slices.Concat(s.changes, s.removals) {
		byID[c.ID] = c
	}
	marathon, writers := p.marathonFor(slices.Concat(s.changes, s.removals))
	begun, err := marathon.Apply(ctx, out, request, toApply(s.changes), p.force, writers)
	if err != nil {
		return false, withStoredSecrets(err, s.changes, stored)
	}
	err = begun.Follow(ctx, func(part *pb.Part, err error) error {
		var partChanges []change
		for _, t := range part.Targets {
			partChanges = append(partChanges, byID[t.Id])
		}
		switch {
		case errors.Is(err, apps.ErrHeldBack) && partChanges[0].Action == remove && isPaused: // The old version may still need them.
			printKept(out, partChanges...)
			return nil
		case errors.Is(err, apps.ErrHeldBack) && partChanges[0].Action != remove && part.Failure != nil:
			return heldBack(byID[part.Failure.AppId], partChanges...)
		case errors.Is(err, apps.ErrHeldBack):
			return notDone(partChanges...)
		case part.State == pb.Part_SKIPPED:
			return withStoredSecrets(fmt.Errorf("%w\n%s: %w", notDone(partChanges...), partChanges[0].title(), err), partChanges, stored)
		case part.State == pb.Part_REFUSED:
			return withStoredSecrets(err, partChanges, stored)
		case err != nil:
			return withBuildAdvice(p.withSecretAdvice(ctx, err, partChanges), part.Failure, partChanges)
		}
		isPaused = isPaused || part.State == pb.Part_PAUSED
		return p.printPart(ctx, out, begun, part, partChanges)
	})
	if ctx.Err() != nil {
		return isPaused, err
	}
	return isPaused, errors.Join(err, p.reportSteps(ctx, out, begun.Op, s.steps, byID))
}

// marathonFor returns the client that deploys the images of these changes, and the accepted writers of their volumes.
func (p planner) marathonFor(changes []change) (_ apps.Declared, writers []string) {
	var images []string
	for _, c := range changes {
		writers, images = append(writers, c.writers...), append(images, c.images...)
	}
	return p.marathon.WithImages(distinct(images)), distinct(writers)
}

// printPart prints the state of the apps in a part that has succeeded, or that continues after --detach.
func (p planner) printPart(ctx context.Context, out io.Writer, begun *apps.Change, part *pb.Part, partChanges []change) (err error) {
	var failed map[string]string
	mayRunSteps := slices.ContainsFunc(partChanges, func(c change) bool { return c.after["dependencies"] != nil || c.after["release"] != nil })
	if mayRunSteps && !p.marathon.IsDetached() {
		if failed, err = begun.FailedStepsOf(ctx, part); err != nil {
			return err
		}
	}
	begun.AwaitSharers(ctx, part)
	for _, c := range partChanges {
		if c.Action == remove && part.State == pb.Part_WAITING {
			fmt.Fprintln(out, c.title()+": is removed when the other changes have succeeded")
		} else if c.Action == remove {
			fmt.Fprintln(out, c.title()+": "+done[remove])
		}
	}
	for _, id := range sortedKeys(failed) {
		fmt.Fprintf(out, "app %s: failed, but no service requires it: %s. Show its output: troupe app logs %[1]s\n", id, failed[id])
	}
	for i, c := range partChanges {
		if _, hasFailed := failed[c.ID]; hasFailed || c.Action == remove {
			continue
		}
		fmt.Fprintln(out, c.title()+": "+begun.StateOf(ctx, part, part.Targets[i]))
		if id := begun.PausedBefore(part); id != "" && part.State != pb.Part_PAUSED {
			fmt.Fprintf(out, "note: %s already has the code of the canaries of %s. If you cancel them, apply the former code to restore it.\n", c.title(), id)
		}
	}
	return nil
}

func printKept(out io.Writer, removals ...change) {
	for _, c := range removals {
		fmt.Fprintln(out, c.title()+": not removed; apply the files again after the promotion")
	}
}

func idsOf(changes []change) (ids []string) {
	for _, c := range changes {
		ids = append(ids, c.ID)
	}
	return ids
}

func toApply(changes []change) []apps.Definition {
	all := make([]apps.Definition, len(changes))
	for i, c := range changes {
		all[i] = apps.Definition{ID: c.ID, Pod: c.Kind == pod, Fields: c.definition.fields, VersionInfo: c.versionInfo}
	}
	return all
}
