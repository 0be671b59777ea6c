package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// awaited is the maximum number of deployments that are awaited at the same time.
const awaited = 64

// apply makes the changes. Removals come last, and only if everything else has succeeded, except for apps whose volumes
// or ports others take over.
func (p planner) apply(ctx context.Context, out io.Writer, changes []change) error {
	if err := checkCompared(changes); err != nil {
		return err
	}
	of := func(kinds ...string) (some []change) {
		for _, c := range changes {
			if (c.isOne() || c.unfinished) && c.Action != remove && slices.Contains(kinds, c.Kind) {
				some = append(some, c)
			}
		}
		return some
	}
	if err := p.checkUnlocked(ctx, of(app, pod), of(storedSecret)); err != nil {
		return err
	}
	if err := p.applyAccess(ctx, out, of(groupAccess)); err != nil {
		return err
	}
	if err := p.applyRoles(ctx, out, of(quota, weight, reservation)); err != nil {
		return err
	}
	if err := p.applyGroups(ctx, out, of(group), "enforceRole"); err != nil {
		return err
	}
	if err := p.applyData(ctx, out, of(storedSecret, filledVolume)); err != nil {
		return err
	}
	if err := p.tags.moveNeeded(ctx, of(app, pod)); err != nil {
		return err
	}
	removed, err := p.linkPredecessors(ctx, changes)
	if err != nil {
		return errors.Join(err, p.tags.moveBack(ctx), notDone(of(app, pod, job)...))
	}
	paused, undeployed, err := p.applyServices(ctx, out, of(app, pod), of(storedSecret))
	if err != nil {
		err = errors.Join(err, p.restorePredecessors(ctx, out, removed))
	}
	all := []error{err, p.tags.settle(ctx, undeployed, app, pod), p.applyGroups(ctx, out, of(group), "dependencies")}
	for _, c := range of(job) {
		if ctx.Err() != nil {
			all = append(all, notDone(c))
			continue
		}
		if service := serviceOfJob(c, undeployed); service != nil {
			all = append(all, heldBack(service, c))
			continue
		}
		all = append(all, p.report(out, c, p.chronos.Put(ctx, c.definition.fields)))
	}
	if err := errors.Join(all...); err != nil {
		return errors.Join(err, p.tags.settle(ctx, changes, job))
	}
	if err := p.tags.settle(ctx, nil, job); err != nil {
		return err
	}
	if err := p.restartOutdated(ctx, out, of(storedSecret)); err != nil {
		return err
	}
	if p.project != nil && !p.marathon.IsDetached() {
		defer p.printAddresses(ctx, out)
	}
	for _, c := range changes {
		if c.Action != remove || c.first {
			continue
		}
		if paused { // The old version may still need it.
			fmt.Fprintln(out, c.title()+": not removed; apply the files again after the promotion")
			continue
		}
		if err := p.remove(ctx, out, c); err != nil {
			return err
		}
	}
	if !paused {
		err = p.leaveFormerNetworks(ctx, out)
	}
	return errors.Join(err, reportUnchecked(changes))
}

// remove deletes an app, a pod or a job, and waits until its instances have ended.
func (p planner) remove(ctx context.Context, out io.Writer, c change) (err error) {
	if c.Kind == job {
		err = p.chronos.Remove(ctx, c.ID)
	} else {
		err = p.marathon.Remove(ctx, c.ID, c.Kind == pod)
	}
	if cli.IsNotFound(err) {
		err = nil
	}
	return p.report(out, c, err)
}

// done describes completed changes.
var done = map[string]string{create: "created", modify: "changed", scale: "scaled", remove: "removed"}

// notDone returns the error for changes that were not made because the user has interrupted the command.
func notDone(changes ...change) error {
	var all []error
	for _, c := range changes {
		if !c.unfinished {
			all = append(all, fmt.Errorf("%s: not %s", c.title(), done[c.Action]))
		}
	}
	return errors.Join(all...)
}

// report prints that a change is complete, or returns its error.
func (p planner) report(out io.Writer, c change, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", c.title(), err)
	}
	_, err = fmt.Fprintln(out, c.title()+": "+done[c.Action])
	return err
}

// applyRoles changes quotas, weights and reservations. They are compared again, because resources may have been
// reserved since the plan was made.
func (p planner) applyRoles(ctx context.Context, out io.Writer, changes []change) error {
	if len(changes) == 0 {
		return nil
	}
	settings, err := p.settings(ctx)
	if err != nil {
		return err
	}
	for _, c := range changes {
		setting, err := settingOf(settings, c.definition)
		if err == nil {
			err = setting.Change(ctx)
		}
		if err := p.report(out, c, err); err != nil {
			return err
		}
	}
	return nil
}

// applyGroups changes one field of groups. New apps need the role of their group, and a group can only depend on apps
// that exist.
func (p planner) applyGroups(ctx context.Context, out io.Writer, changes []change, field string) error {
	for _, c := range changes {
		value, given := c.definition.fields[field]
		if !given {
			continue
		}
		if field == "dependencies" {
			value = dependenciesOf(c.definition)
		}
		if err := p.marathon.SetGroup(ctx, c.ID, c.Action == modify, field, value); err != nil {
			return fmt.Errorf("%s: %w", c.title(), err)
		}
		fmt.Fprintf(out, "%s: %s changed\n", c.title(), field)
	}
	return nil
}

// applyServices starts one deployment for each group of apps and pods that depend on each other, so that one whose
// instances fail doesn't block the others. paused reports whether one of them waits for the promotion of canaries.
// undeployed are the changes of the groups that have failed. stored are the secrets that have just been set.
func (p planner) applyServices(ctx context.Context, out io.Writer, changes, stored []change) (paused bool, undeployed []change, err error) {
	var all []error
	var unpromoted []change
	var printing sync.Mutex
	out = &lockedWriter{to: out}
	finish := func(connected []change, begun *apps.Change, err error) {
		var failed map[string]string
		if err == nil && !p.marathon.IsDetached() {
			failed, err = p.failedSteps(ctx, connected, begun)
		}
		printing.Lock()
		defer printing.Unlock()
		if err != nil {
			all, undeployed = append(all, err), append(undeployed, connected...)
			return
		}
		for _, id := range sortedKeys(successorsIn(connected)) {
			fmt.Fprintf(out, "app %s: %s\n", id, done[remove])
		}
		for _, id := range sortedKeys(failed) {
			fmt.Fprintf(out, "app %s: failed, but no service requires it: %s. Show its output: troupe app logs %[1]s\n", id, failed[id])
		}
		for _, c := range connected {
			if _, hasFailed := failed[c.ID]; hasFailed {
				continue
			}
			state := "running"
			if p.marathon.IsDetached() {
				state = "deploying"
			} else if waits := apps.Paused(begun, c.ID); waits != "" {
				state, paused, unpromoted = waits, true, append(unpromoted, c)
			} else if begun.HasFinished(c.ID) || apps.IsReleaseStep(c.after) {
				state = "finished"
			} else if apps.IsStopped(c.after) || begun.IsStopped(c.ID) {
				state = "stopped"
			}
			fmt.Fprintln(out, c.title()+": "+state)
			if service := serviceOfWorkers([]change{c}, unpromoted); service != nil && apps.Paused(begun, c.ID) == "" {
				fmt.Fprintf(out, "note: %s already has the code of the canaries of %s. If you cancel them, apply the former code to restore it.\n", c.title(), service.ID)
			}
		}
	}
	revocable := p.revocableSecrets(stored)
	for i, c := range changes { // A rollback of a secret must reach all its users.
		names, _ := usedSecrets([]change{c}, revocable)
		changes[i].secrets = slices.Concat(c.secrets, names)
	}
	groups := connect(changes)
	// The health of an unchanged dependency may depend on any other change, so the groups that wait for one begin last.
	waits := func(connected []change) bool {
		return slices.ContainsFunc(connected, func(c change) bool { return c.awaited != nil })
	}
	groups = slices.Concat(slices.DeleteFunc(slices.Clone(groups), waits), slices.DeleteFunc(groups, func(connected []change) bool { return !waits(connected) }))
	// Workers begin when the deployments with releases have ended.
	var others, workers [][]change
	for _, connected := range groups {
		if serviceOfWorkers(connected, changes) != nil {
			workers = append(workers, connected)
		} else {
			others = append(others, connected)
		}
	}
	var failedOthers []change
	health := map[string]error{}
	var waiting errgroup.Group
	waiting.SetLimit(awaited)
	for i, connected := range slices.Concat(others, workers) {
		if i == len(others) {
			waiting.Wait()
			failedOthers = slices.Clone(undeployed)
		}
		if ctx.Err() != nil {
			finish(connected, nil, notDone(connected...))
			continue
		}
		if service := serviceOfWorkers(connected, failedOthers); service != nil {
			finish(connected, nil, heldBack(service, connected...))
			continue
		}
		if err := p.awaitDependencies(ctx, out, connected, health); err != nil {
			finish(connected, nil, withStoredSecrets(err, connected, stored))
			continue
		}
		begun, err := p.begin(ctx, out, connected)
		for _, c := range connected {
			if err == nil && c.definition.usesAny(stored) {
				begun.Retry(ctx, c.ID)
			}
		}
		if err != nil || p.marathon.IsDetached() {
			finish(connected, begun, withStoredSecrets(err, connected, stored))
			continue
		}
		if names, users := usedSecrets(connected, revocable); len(names) > 0 {
			begun.IncludeSecrets(users, func(ctx context.Context) (string, error) { return p.restoreSecrets(ctx, names) })
		}
		waiting.Go(func() error {
			err := p.marathon.Await(ctx, begun, len(groups)-1)
			if err != nil && !begun.HasRestoredSecrets() {
				err = p.withSecretAdvice(ctx, err, connected)
			}
			finish(connected, begun, withBuildAdvice(err, connected))
			return nil
		})
	}
	waiting.Wait()
	return paused, undeployed, errors.Join(all...)
}

func toApply(changes []change) []apps.Definition {
	all := make([]apps.Definition, len(changes))
	for i, c := range changes {
		all[i] = apps.Definition{ID: c.ID, Pod: c.Kind == pod, Fields: c.definition.fields, VersionInfo: c.versionInfo}
	}
	return all
}

// connect groups changes of apps that depend on each other, or share a release step, a volume, a predecessor, a new secret, or a moved port or the new
// image of a Compose project, directly or through others.
func connect(changes []change) [][]change {
	leader := make([]int, len(changes)) // index of another change in the same group, or of itself
	for i := range leader {
		leader[i] = i
	}
	var find func(i int) int
	find = func(i int) int {
		if leader[i] != i {
			leader[i] = find(leader[i])
		}
		return leader[i]
	}
	within := map[string][]int{} // the changes of an app, or of all apps in a group
	for i, c := range changes {
		for id := c.ID; ; id = appid.Parent(id) {
			if within[id] = append(within[id], i); id == appid.Parent(id) {
				break
			}
		}
	}
	for i, c := range changes {
		for _, dependency := range slices.Concat(listAt(c.after, "dependencies"), c.indirect) {
			needed, _ := dependency.(string)
			for _, j := range within[needed] {
				leader[max(find(i), find(j))] = min(find(i), find(j))
				within[needed] = within[needed][:1] // They are connected now, so the first one stands for all.
			}
		}
	}
	// Marathon chooses the host of a new volume for all apps that it knows, and lets an app wait for one that leaves a volume.
	users := map[string]int{}
	for i, c := range changes {
		names := slices.Concat(c.left, c.secrets, c.steps, c.replaces)
		if c.definition.fromCompose { // If a release step fails, none of them gets the image.
			names = append(names, c.newImages...)
			for _, port := range c.ports {
				names = append(names, fmt.Sprint("port ", port))
			}
		}
		for _, volume := range listAt(c.after, "container", "volumes") {
			if name, isNamed := field(volume, "persistent", "name").(string); isNamed {
				names = append(names, appid.Volume(c.ID, name))
			}
		}
		for _, name := range names {
			if j, isShared := users[name]; isShared {
				leader[max(find(i), find(j))] = min(find(i), find(j))
			}
			users[name] = i
		}
	}
	var groups [][]change
	position := map[int]int{}
	for i, c := range changes {
		at, known := position[find(i)]
		if !known {
			at = len(groups)
			position[find(i)] = at
			groups = append(groups, nil)
		}
		groups[at] = append(groups[at], c)
	}
	return groups
}
