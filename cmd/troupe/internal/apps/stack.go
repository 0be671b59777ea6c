package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/preflight"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file contains the commands that restart, stop and start an app, or all apps of a group.

// members returns an app, or all apps in a group and its subgroups.
func (p marathonAddress) members(ctx context.Context, id string, isGroup bool) ([]shownApp, error) {
	if !isGroup {
		app, err := p.app(ctx, id)
		return []shownApp{app}, err
	}
	all, err := p.apps(ctx, "?embed=apps.tasks&embed=apps.lastTaskFailure")
	if err != nil {
		return nil, err
	}
	return inGroup(all, id)
}

func inGroup(all []shownApp, group string) ([]shownApp, error) {
	group = appid.Absolute(group)
	advice, converted := "`troupe app list` lists all apps", strings.ReplaceAll(strings.ToLower(group), "_", "-") // as for a Compose project
	if slices.ContainsFunc(all, func(app shownApp) bool { return appid.Inside(app.ID, converted) }) {
		advice = "did you mean " + cli.Printable(converted) + "?"
	}
	all = slices.DeleteFunc(all, func(app shownApp) bool { return !appid.Inside(app.ID, group) })
	if len(all) == 0 {
		return nil, cli.NotFound(fmt.Errorf("no apps in the group %s; %s", cli.Printable(group), advice))
	}
	return all, nil
}

// dependenciesFirst sorts apps so that each one comes after those that it depends on.
func dependenciesFirst(all []shownApp) (sorted []shownApp) {
	seen := map[string]bool{}
	var add func(app shownApp)
	add = func(app shownApp) {
		if seen[app.ID] {
			return
		}
		seen[app.ID] = true
		for _, other := range all {
			if slices.ContainsFunc(app.Dependencies, func(id string) bool { return other.ID == id || appid.Inside(other.ID, id) }) {
				add(other)
			}
		}
		sorted = append(sorted, app)
	}
	for _, app := range all {
		add(app)
	}
	return sorted
}

// newStackCommand returns a command for an app, or with --group for all apps of a group.
func newStackCommand(name, short string, run func(command *cobra.Command, way marathonAddress, id string, isGroup bool) error) *cobra.Command {
	command := &cobra.Command{Use: name + " ID", Short: short, Args: cli.Arguments(1, 1, "an app id")}
	way := defineMarathonChange(flags.On(command.Flags()))
	command.ValidArgsFunction = way.complete
	isGroup := command.Flags().Bool("group", false, name+" all apps of the group with this ID")
	command.RunE = func(command *cobra.Command, args []string) error {
		if *isGroup && strings.Trim(args[0], ". ") == "" { // often an unset variable
			return cli.UsageError{Err: fmt.Errorf("%q is not the ID of a group; the group of all apps is /", args[0])}
		}
		defer way.watchInterruptions(command)()
		return run(command, way, args[0], *isGroup)
	}
	return command
}

func newAppRestartCommand() *cobra.Command {
	var pull bool
	command := newStackCommand("restart", "Replace all instances of an app", func(command *cobra.Command, way marathonAddress, id string, isGroup bool) error {
		if pull {
			return way.pullAndRestart(command, id, isGroup)
		}
		if err := way.confirmRestart(command, id, isGroup); err != nil {
			return err
		}
		restart := func(id string, app shownApp) error {
			if images.IsPushed(app.Container.Docker.Image) {
				if image, err := way.newPush(command.Context(), id); err != nil {
					fmt.Fprintf(command.ErrOrStderr(), "warning: the app keeps its image: %v\n", err)
				} else if image != "" {
					noteNewPush(command, id, image)
					return way.pullAndRestart(command, id, false)
				}
			}
			if app.Labels[ComposeLabel] != "" && app.Instances > 0 { // It fails like apply if the new instances do.
				return way.awaiting().rollOutAt(command, "POST", app.ID, "/restart", nil)
			}
			return way.scaleOrRestart(command, id, "POST", "/restart", nil)
		}
		if !isGroup {
			// If the lookup fails, the restart reports the error.
			app, err := way.app(command.Context(), id)
			if err == nil && app.Instances == 0 {
				if found, err := way.versions(command.Context(), app.ID); err == nil && found.isReleaseStep() {
					return errReleaseStep(app.ID)
				}
				if app.isStoppedService() {
					return way.startApp(command, app)
				}
				noteStopped(command, app)
			}
			return restart(id, app)
		}
		members, err := way.members(command.Context(), id, true)
		members = withoutInactiveTools(command, members)
		var all []Definition // A release step has no instances, but needs those of the others.
		for _, app := range members {
			all = append(all, Definition{ID: app.ID})
		}
		if err := way.checkReplaceable(command.Context(), idsOf(all), all); err != nil {
			return fmt.Errorf("no app was restarted: %w", err)
		}
		stopped := slices.DeleteFunc(slices.Clone(members), func(app shownApp) bool { return !app.isStoppedService() })
		if slices.ContainsFunc(stopped, func(app shownApp) bool { return !app.hasNoReplicas() }) {
			err = way.start(command, stopped, "")
		}
		for _, app := range dependenciesFirst(members) {
			if err == nil && app.Instances > 0 {
				err = restart(app.ID, app)
			} else if err == nil && !app.isStoppedService() {
				noteStopped(command, app)
			}
		}
		return err
	})
	command.Flags().BoolVar(&pull, "pull", false, "ask the registry for the tag of the image, and restart only if the image has changed")
	return command
}

// isStoppedService reports whether an app is a service of Compose without instances, or a release step. A restart starts such
// services, as in Compose.
func (a shownApp) isStoppedService() bool {
	return a.Labels[ComposeLabel] != "" && a.Instances == 0 && !a.computed()
}

// hasNoReplicas reports whether the Compose file of a service has asked for 0 instances.
func (a shownApp) hasNoReplicas() bool {
	return a.Labels[ComposeLabel] != "" && a.VersionInfo.AppliedInstances != nil && *a.VersionInfo.AppliedInstances == 0
}

// noteStopped prints a note if a restart has no effect on an app, because it is stopped.
func noteStopped(command *cobra.Command, app shownApp) {
	if app.Instances == 0 && !app.computed() {
		fmt.Fprintf(command.ErrOrStderr(), "note: %s has no instances to restart; to start it: troupe app start %[1]s\n", cli.Printable(app.ID))
	}
}

// confirmRestart calls confirmEffects for an app, or for the apps of a group that have instances.
func (p marathonAddress) confirmRestart(command *cobra.Command, id string, isGroup bool) error {
	members, _ := p.members(command.Context(), id, isGroup) // The restart reports the error.
	for _, app := range members {
		if app.ID == "" || isGroup && (app.Instances == 0 || app.isInactiveTool()) {
			continue
		}
		if err := (rollouts{marathonAddress: p}).confirmEffects(command, map[string]any{"id": app.ID}, p.refreshedImages(command.Context(), app)...); err != nil {
			return err
		}
	}
	return nil
}

func newAppStopCommand() *cobra.Command {
	return newStackCommand("stop", "Scale an app to 0 instances; its volumes stay", func(command *cobra.Command, way marathonAddress, id string, isGroup bool) error {
		members, err := way.members(command.Context(), id, isGroup)
		if err != nil {
			return err
		}
		if *way.force {
			if members, err = way.abortGates(command, members); err != nil {
				return err
			}
		} else if isGroup {
			if err := way.checkUnlocked(command.Context(), members); err != nil {
				return err
			}
		} else if err := way.checkNoRelease(command.Context(), members[0]); err != nil {
			return err
		}
		var refused error
		for _, app := range slices.Backward(dependenciesFirst(members)) {
			scales := app.Instances > 0 || !isGroup
			switch {
			case app.computed():
				refused = errors.Join(refused, fmt.Errorf("%s is not stopped, because everyAgent or autoscale sets its number of instances; change its definition, or delete it", cli.Printable(app.ID)))
				continue
			case app.isFinishedTool(): // Scaling would make Marathon forget that it has run.
				if err := way.report(command, app.ID); err != nil {
					return errors.Join(refused, err)
				}
				continue
			case scales:
				stopping := way
				if deployments, _ := way.Deployments(command.Context()); way.isStuck(command.Context(), app, deployments) {
					stopping = way.withForce()
				}
				if err := stopping.completeChange(command.Context(), app.ID, "PATCH", "", map[string]any{"instances": 0}); err != nil {
					return errors.Join(refused, err)
				}
			}
			unreachable, err := way.awaitEnd(command.Context(), app)
			if unreachable != "" {
				refused = errors.Join(refused, cli.ForScripts(cli.NotRunning(fmt.Errorf("%s may still run, because %s; it is killed when the host returns",
					cli.Printable(app.ID), cli.Printable(unreachable)))))
			} else if err == nil && (scales || app.hasLiveTasks()) {
				err = way.report(command, app.ID)
			}
			if err != nil {
				return errors.Join(refused, err)
			}
		}
		return refused
	})
}

// hasLiveTasks reports whether an app has a task on a reachable host that hasn't ended.
func (a shownApp) hasLiveTasks() bool {
	for _, task := range a.Tasks {
		if slices.Contains([]string{"TASK_STAGING", "TASK_STARTING", "TASK_RUNNING", "TASK_KILLING"}, task.State) {
			return true
		}
	}
	return false
}

// awaitEnd waits until the tasks of an app with 0 instances have ended, whichever command has scaled it. It describes an instance
// whose end is unknown. before is the app at the start of the command.
func (p marathonAddress) awaitEnd(ctx context.Context, before shownApp) (unreachable string, err error) {
	id := before.ID
	defer cli.ShowActivity(func() string { return "waiting for the instances of " + cli.Printable(id) + " to exit" })()
	for {
		app, err := p.app(ctx, id)
		switch {
		case cli.IsNotFound(err):
			return "", nil
		case err != nil:
			return "", err
		case app.Instances > 0:
			return "", cli.ForScripts(cli.NotRunning(fmt.Errorf("%s was started again meanwhile", cli.Printable(id))))
		case !app.hasLiveTasks():
			return cmp.Or(app.unreachableHost(), p.abandonedHost(ctx, before)), nil
		case !sleep.For(ctx, lookAgain):
			return "", fmt.Errorf("%s is still stopping: %w", cli.Printable(id), context.Cause(ctx))
		}
	}
}

// abandonedHost is like unreachableHost for the tasks that Marathon has given up since it has returned the app.
func (p marathonAddress) abandonedHost(ctx context.Context, before shownApp) string {
	if !before.hasLiveTasks() {
		return before.unreachableHost()
	}
	agents := preflight.ListAgents(ctx, p.Service)
	for _, task := range before.Tasks {
		if task.Version != "" && agents.Lacks(task.SlaveID) { // Without a version, only its volumes exist.
			return "an instance is on the unreachable host " + task.Host
		}
	}
	return ""
}

// checkUnlocked refuses to stop a group if Marathon would refuse that for one of its apps, and leave it partly stopped. A release
// may need the others.
func (p marathonAddress) checkUnlocked(ctx context.Context, members []shownApp) error {
	deployments, _ := p.Deployments(ctx) // Without them, Marathon decides for each app.
	for _, app := range members {
		if slices.ContainsFunc(deployments, func(d builtin.Deployment) bool {
			return d.Affects(app.ID) && (app.Instances > 0 && !app.computed() || d.AwaitsRelease())
		}) && !p.isStuck(ctx, app, deployments) {
			return cli.ForScripts(cli.Refused(fmt.Errorf("no app was stopped, because another deployment is in progress for %s; wait for it, or use --force", cli.Printable(app.ID))))
		}
	}
	return nil
}

// checkNoRelease refuses to stop an app without instances, such as a release step, whose release runs or is about to. Marathon
// would accept the request, because it changes nothing.
func (p marathonAddress) checkNoRelease(ctx context.Context, app shownApp) error {
	if app.Instances > 0 {
		return nil
	}
	deployments, err := p.Deployments(ctx)
	if at := slices.IndexFunc(deployments, func(d builtin.Deployment) bool { return d.Awaits("ReleaseApplication", app.ID) }); at >= 0 {
		return cli.ForScripts(cli.Refused(fmt.Errorf("%s was not stopped, because the deployment %s runs its release; wait for it, or abort it with --force", cli.Printable(app.ID), deployments[at].ID)))
	}
	return err
}

// isStuck reports whether the deployment of an app affects no other one, and only waits for its failing instances.
func (p marathonAddress) isStuck(ctx context.Context, app shownApp, deployments []builtin.Deployment) bool {
	locked := &lockedError{deployments: slices.DeleteFunc(slices.Clone(deployments), func(d builtin.Deployment) bool { return !d.Affects(app.ID) })}
	if !locked.isOwn() || locked.deployments[0].AwaitsRelease() {
		return false
	}
	app, _ = p.rolloutOf(ctx, app.ID) // After an error, Marathon decides.
	return app.stuck(locked)
}

// abortGates aborts the deployments that still have to run a release for these apps, because scaling would wait for it, or to try
// their canaries. It returns the apps as they are afterward: they have their previous definitions, and new ones were deleted.
func (p marathonAddress) abortGates(command *cobra.Command, members []shownApp) (left []shownApp, err error) {
	ctx := command.Context()
	deployments, err := p.Deployments(ctx)
	if err != nil {
		return nil, err
	}
	deployments = slices.DeleteFunc(deployments, func(d builtin.Deployment) bool {
		return !slices.ContainsFunc(members, func(app shownApp) bool {
			return d.AwaitsRelease() && d.StepOf(app.ID) > 0 || d.Awaits("CanaryApplication", app.ID)
		})
	})
	if len(deployments) == 0 {
		return members, nil
	}
	for _, d := range deployments {
		if err := p.Call(ctx, "DELETE", "/v2/deployments/"+url.PathEscape(d.ID)+"?force=true", nil, nil); err != nil && !cli.IsNotFound(err) {
			return nil, err
		}
		when := "before its release"
		if !d.AwaitsRelease() {
			when = "before the promotion of its canaries"
		} else if runs, err := p.runs(ctx); err != nil || slices.ContainsFunc(runs, func(r listedRun) bool { return r.DeploymentID == d.ID }) {
			when = "and its release, which may have done part of its work"
		}
		fmt.Fprintf(command.ErrOrStderr(), "aborted the deployment of %s %s\n", cli.Printable(strings.Join(d.AffectedApps, ", ")), when)
	}
	p.awaitReleases(ctx, deployments)
	for _, member := range members {
		if app, err := p.app(ctx, member.ID); err == nil {
			left = append(left, app)
		} else if !cli.IsNotFound(err) {
			return nil, err
		}
	}
	return left, nil
}

// releaseStopTime limits the wait for the end of an aborted release, whose host may be lost.
const releaseStopTime = time.Minute

// awaitReleases waits until the releases of aborted deployments have exited, because they may still use other apps.
func (p marathonAddress) awaitReleases(ctx context.Context, aborted []builtin.Deployment) {
	ctx, cancel := context.WithTimeout(ctx, releaseStopTime)
	defer cancel()
	for {
		runs, _ := p.runs(ctx) // The next request reports errors.
		if !slices.ContainsFunc(runs, func(r listedRun) bool {
			return r.Active && slices.ContainsFunc(aborted, func(d builtin.Deployment) bool { return d.ID == r.DeploymentID })
		}) || !sleep.For(ctx, lookAgain) {
			return
		}
	}
}

// stoppedDependencies returns the stopped apps in an app's group on which it depends, directly or through others.
func (p marathonAddress) stoppedDependencies(ctx context.Context, app shownApp) ([]shownApp, error) {
	if len(app.Dependencies) == 0 {
		return nil, nil
	}
	others, err := p.members(ctx, appid.Parent(app.ID), true)
	sorted := dependenciesFirst(append([]shownApp{app}, others...))
	needed := sorted[:slices.IndexFunc(sorted, func(other shownApp) bool { return other.ID == app.ID })]
	return slices.DeleteFunc(needed, func(other shownApp) bool { return other.Instances > 0 }), err
}

func newAppStartCommand() *cobra.Command {
	return newStackCommand("start", "Start a stopped or finished app with its last number of instances", func(command *cobra.Command, way marathonAddress, id string, isGroup bool) error {
		members, err := way.members(command.Context(), id, isGroup)
		if err != nil {
			return err
		}
		if isGroup {
			return way.start(command, withoutInactiveTools(command, members), "")
		}
		return way.startApp(command, members[0])
	})
}

// startApp starts an app and the stopped ones that it depends on.
func (p marathonAddress) startApp(command *cobra.Command, app shownApp) error {
	needed, err := p.stoppedDependencies(command.Context(), app)
	if err != nil {
		return err
	}
	return p.start(command, append(needed, app), app.ID)
}

// start scales the stopped apps in one deployment, which follows their dependencies, and then restarts the finished ones.
// It returns an error if an app doesn't run afterward. It skips apps that never had instances or have none in their Compose file,
// except for the required one.
func (p marathonAddress) start(command *cobra.Command, members []shownApp, required string) error {
	ctx := command.Context()
	var changes, steps []map[string]any
	for _, app := range members {
		if app.Instances > 0 || app.computed() {
			continue
		}
		found, err := p.versions(ctx, app.ID)
		if err != nil {
			return err
		}
		if instances := found.lastInstances(); instances > 0 && (app.ID == required || !app.hasNoReplicas()) {
			changes = append(changes, map[string]any{"id": app.ID, "instances": instances})
		} else if app.ID == required && found.isReleaseStep() {
			return errReleaseStep(app.ID)
		} else if app.ID == required {
			return fmt.Errorf("no stored version of %s has instances; use `troupe app scale %[1]s 1`", cli.Printable(app.ID))
		} else if found.isReleaseStep() {
			steps = append(steps, map[string]any{"id": app.ID, "instances": 0})
		}
	}
	for _, change := range changes {
		if err := (rollouts{marathonAddress: p}).confirmEffects(command, change); err != nil {
			return err
		}
	}
	if len(changes) > 0 {
		if err := p.changeTogether(command, "", changes, steps); err != nil {
			return cli.ForScripts(err)
		}
	}
	for _, app := range dependenciesFirst(members) {
		if app.isReleaseStep() {
			continue
		}
		var err error
		switch {
		case app.TasksFinished > 0:
			err = p.awaiting().rollOutAt(command, "POST", app.ID, "/restart?keepImages=true", nil)
		case app.Instances > 0:
			err = p.awaitStarted(command, app.ID)
		default:
			err = p.report(command, app.ID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitStarted reports an app that wasn't stopped. If it doesn't run, it is launched without a delay, and awaited like a new one.
func (p marathonAddress) awaitStarted(command *cobra.Command, id string) (err error) {
	ctx := command.Context()
	r := &rollout{rollouts: p.awaiting(), out: command.ErrOrStderr(), id: id, again: true, seen: map[string]time.Time{}}
	if r.before, err = r.read(ctx); err != nil {
		return err
	}
	app := r.before
	// An instance of a version that has failed before may run only for a moment.
	mayFail := app.LastTaskFailure.Version == app.Version && len(app.running(app.Version, false)) == 0
	if app.Instances == 0 || app.TasksFinished > 0 || app.TasksRunning > 0 && !mayFail {
		return p.report(command, id)
	}
	if r.begun.Version = app.Version; len(app.Deployments) > 0 {
		r.begun.DeploymentID = app.Deployments[0].ID
	}
	r.retryNow(ctx)
	r.outdated = nil // Their failures count, because nothing has changed.
	if err := r.finish(command); err != nil {
		return err
	}
	if app, err = r.read(ctx); err == nil && app.Instances > 0 && app.TasksRunning+app.TasksFinished == 0 && !app.Rollout.isAtGate() {
		return cli.ForScripts(cli.NotRunning(fmt.Errorf("%s has no running instance; to see the reason: troupe why %[1]s", cli.Printable(id))))
	}
	return err
}

// changeTogether updates apps in one deployment, and returns an error if their instances fail. The other apps don't change. They are
// in the request because Marathon follows only the dependencies of its apps.
func (p marathonAddress) changeTogether(command *cobra.Command, query string, changes, others []map[string]any) (err error) {
	ctx, way, change := command.Context(), p.awaiting(), &Change{}
	for _, one := range changes {
		r := &rollout{rollouts: way, out: command.ErrOrStderr(), id: fmt.Sprint(one["id"]), seen: map[string]time.Time{}}
		if r.before, err = r.read(ctx); err != nil {
			return err
		}
		change.rollouts = append(change.rollouts, r)
	}
	if change.begun, err = p.begin(ctx, "PATCH", "/v2/apps"+query, slices.Concat(changes, others)); err != nil {
		return err
	}
	for _, r := range change.rollouts {
		r.begun = change.begun
		r.retryNow(ctx)
	}
	return Declared{rollouts: way}.Await(ctx, change, 0)
}

func (a shownApp) isReleaseStep() bool {
	return a.Instances == 0 && a.Release != nil && a.Release.Cmd == nil && a.Release.Args == nil
}

func (v versions) isReleaseStep() bool {
	return len(v.Definitions) > 0 && IsReleaseStep(v.Definitions[0])
}

func errReleaseStep(id string) error {
	return fmt.Errorf("%s is a release step, which runs before changes of the apps that depend on it; to run it now, use `troupe execute --app=%[1]s -- COMMAND`", cli.Printable(id))
}

// lastInstances returns the number of instances in the newest version that has any. It is 0 for an app that only runs as a
// release.
func (v versions) lastInstances() int {
	for _, definition := range v.Definitions {
		if IsReleaseStep(definition) {
			break
		}
		if instances, _ := definition["instances"].(float64); instances > 0 {
			return int(instances)
		}
	}
	return 0
}
