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

// This file sends the changes of apps and pods to Marathon, which orders them and carries them out, and prints the results.

// servicesResult is the outcome of the changes of apps and pods.
type servicesResult struct {
	// paused means that a deployment waits for the promotion of canaries.
	paused bool
	// undeployed are the changes that have not succeeded.
	undeployed []change
	// unremoved are the IDs of the removals that have failed or not begun.
	unremoved []string
}

// applyServices changes and removes apps and pods in one operation. stored are the secrets that have just been set. The operation
// starts the revision, unless that is nil.
func (p planner) applyServices(ctx context.Context, out io.Writer, changes, removals, stored []change, revised *revision) (result servicesResult, err error) {
	result.undeployed, result.unremoved = slices.Clone(changes), idsOf(removals)
	if len(changes)+len(removals) == 0 && revised == nil {
		return result, nil
	}
	request := apps.Request{Remove: idsOf(removals), Secrets: idsOf(stored)}
	if revised != nil {
		request.Revision, request.Secrets = &revised.Revision, append(request.Secrets, revised.Secrets...)
	}
	byID := map[string]change{}
	for _, c := range slices.Concat(changes, removals) {
		byID[c.ID] = c
	}
	marathon, writers := p.marathonFor(slices.Concat(changes, removals))
	begun, err := marathon.Apply(ctx, out, request, toApply(changes), p.force, writers)
	if err != nil {
		return result, withStoredSecrets(err, changes, stored)
	}
	err = begun.Follow(ctx, func(part *pb.Part, err error) error {
		var partChanges []change
		for _, t := range part.Targets {
			partChanges = append(partChanges, byID[t.Id])
		}
		switch {
		case errors.Is(err, apps.ErrHeldBack) && partChanges[0].Action == remove && result.paused: // The old version may still need them.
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
		result.undeployed = slices.DeleteFunc(result.undeployed, func(c change) bool { return slices.Contains(idsOf(partChanges), c.ID) })
		if part.State != pb.Part_WAITING {
			result.unremoved = without(result.unremoved, idsOf(partChanges))
		}
		result.paused = result.paused || part.State == pb.Part_PAUSED
		return p.printPart(ctx, out, begun, part, partChanges)
	})
	return result, err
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
