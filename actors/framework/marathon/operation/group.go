package operation

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
)

// This file plans the operations that stop, start and restart apps, and those with a single deployment.

// addChanges adds a part that deploys changes together, and returns its index. If the request gives an app neither a field nor an image,
// the part doesn't wait for that app. Such an app is included only for its dependencies.
func (o *operation) addChanges(changes []*pb.AppChange) int32 {
	part := &pb.Part{}
	for _, change := range changes {
		t := &pb.Target{Id: appid.Absolute(change.App.GetId()), Change: change}
		if o.Request.Together { // The change takes the place of the restart.
			t.Change = proto.CloneOf(change)
			t.Change.Together = true
		}
		t.Retry = change.Kind == pb.AppChange_UPDATE && len(without(change.Fields, []string{"id", "instances"})) == 0
		tag := definition.ImageOf(o.cluster.App(t.Id).GetApp()) + "@"
		if t.Retry && !slices.Contains(change.Fields, "instances") &&
			!slices.ContainsFunc(o.Request.Settings.GetImages(), func(image string) bool { return strings.HasPrefix(image, tag) }) {
			t.Goal, t.Retry = pb.Target_NONE, false
		}
		part.Targets = append(part.Targets, t)
	}
	return o.add(part)
}

func (o *operation) planPromotion() *pb.Refused {
	app, refused := o.onlyApp()
	if refused != nil {
		return refused
	}
	if len(app.Rollout.GetCanaries()) == 0 {
		return refusal.Conflict("%s has no canaries to promote", app.App.GetId())
	}
	o.add(&pb.Part{Targets: []*pb.Target{{Id: app.App.GetId(), DeploymentId: first(app.Deployments)}}})
	return nil
}

// onlyApp returns the app of a request that is for one app.
func (o *operation) onlyApp() (*pb.AppStatus, *pb.Refused) {
	if len(o.Request.Apps) != 1 || o.Request.Group != "" {
		return nil, refusal.Invalid("Expected the ID of one app")
	}
	apps, refused := o.requestedApps()
	if refused != nil {
		return nil, refused
	}
	return apps[0], nil
}

// requestedApps returns the apps of the request, each after its dependencies.
func (o *operation) requestedApps() (apps []*pb.AppStatus, refused *pb.Refused) {
	ids := o.Request.Apps
	switch group := o.Request.Group; {
	case (group == "") == (len(ids) == 0):
		return nil, refusal.Invalid("Expected either the IDs of apps or that of a group")
	case group != "":
		if ids = o.cluster.Apps(appid.Absolute(group)); len(ids) == 0 {
			return nil, refusal.NotFound("No apps in the group %s", appid.Absolute(group))
		}
	}
	for _, id := range ids {
		app := o.cluster.App(appid.Absolute(id))
		if app == nil || app.App.Pod != nil && o.Request.Kind != pb.StartOperation_RESTART {
			return nil, refusal.NoSuchApp(appid.Absolute(id), false)
		}
		apps = append(apps, app)
	}
	return dependenciesFirst(apps), nil
}

func dependsOn(app, other *pb.AppStatus) bool {
	return slices.ContainsFunc(app.App.Dependencies, func(id string) bool { return isWithin(other.App.GetId(), id) })
}

// dependenciesFirst sorts apps so that each app follows its dependencies. It drops duplicates.
func dependenciesFirst(all []*pb.AppStatus) (sorted []*pb.AppStatus) {
	seen := map[string]bool{}
	var add func(app *pb.AppStatus)
	add = func(app *pb.AppStatus) {
		if seen[app.App.GetId()] {
			return
		}
		seen[app.App.GetId()] = true
		for _, other := range all {
			if dependsOn(app, other) {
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

func scaling(id string, instances int32) *pb.AppChange {
	return &pb.AppChange{App: &pb.App{Id: &id, Instances: &instances}, Kind: pb.AppChange_UPDATE, Fields: []string{"id", "instances"}}
}

// isStopped reports whether an app has no instances until a client starts it. For an app that can sleep, only the state shows that.
func isStopped(app *pb.AppStatus) bool {
	return app.App.GetInstances() == 0 && (!app.App.IsComputed() || app.State == appstate.Suspended)
}

// planStop stops each app after the apps that depend on it. With force, it first aborts the deployments whose releases or canaries would
// delay the stop.
func (o *operation) planStop() *pb.Refused {
	apps, refused := o.requestedApps()
	if refused != nil {
		return refused
	}
	hasDomain := func(app *pb.AppStatus) bool { return app.App.GetLabels()[pb.DomainLabel] != "" }
	if o.Request.Message != "" && !slices.ContainsFunc(apps, hasDomain) {
		return refusal.Invalid("Nothing was stopped, because no visitor would see the message: only apps with a domain can show one")
	}
	slices.Reverse(apps)
	var prepared []int32
	if gated := o.gatedDeployments(apps); gated != nil && o.Request.Settings.GetForce() {
		prepared = []int32{o.add(&pb.Part{Aborts: gated})}
	}
	var changed []string
	for i, app := range apps {
		id := app.App.GetId()
		t := &pb.Target{Id: id, Goal: pb.Target_STOPPED}
		switch {
		case app.App.IsComputed() && !app.App.CanSleep():
			t.Goal = pb.Target_NONE
			o.note(pb.Note_COMPUTED, id)
		case isFinishedTool(app): // Scaling would make Marathon forget that it has run.
			t.Goal = pb.Target_NONE
		case !isStopped(app) || prepared != nil, o.Request.Message != "" && hasDomain(app): // An abort can restore its instances.
			if t.Change, changed = scaling(id, 0), append(changed, id); hasDomain(app) {
				t.Change.StopMessage = new(o.Request.Message)
			}
		}
		part := &pb.Part{Targets: []*pb.Target{t}, After: slices.Clone(prepared)}
		for j, other := range apps[:i] {
			if dependsOn(other, app) {
				part.After = append(part.After, int32(len(prepared)+j))
			}
		}
		o.add(part)
	}
	if refused := o.checkUnlocked(changed); refused != nil || prepared != nil {
		return refused
	}
	for _, d := range o.cluster.Deployments() { // Marathon would accept the stop of a release step, because it changes nothing.
		if at := slices.IndexFunc(apps, func(app *pb.AppStatus) bool { return awaits(d, pb.ReleaseAction, app.App.GetId()) }); at >= 0 {
			return refusal.Deploying("%s was not stopped, because the deployment %s runs its release; wait for it, or abort it with --force", apps[at].App.GetId(), d.GetId())
		}
	}
	return nil
}

// gatedDeployments returns the deployments that still have to run a release before these apps, or to try their canaries.
func (o *operation) gatedDeployments(apps []*pb.AppStatus) (gated []*pb.GatedDeployment) {
	for _, d := range o.cluster.Deployments() {
		if !slices.ContainsFunc(apps, func(app *pb.AppStatus) bool {
			id := app.App.GetId()
			return awaits(d, pb.ReleaseAction, "") && d.StepOf(id, isUpdate) > 0 || awaits(d, pb.CanaryAction, id)
		}) {
			continue
		}
		one := &pb.GatedDeployment{Id: d.GetId(), Apps: slices.Clone(d.AffectedApps)}
		if o.cluster.HasActiveRelease(one.Id) {
			one.Gate = pb.GatedDeployment_RUNNING_RELEASE
		} else if awaits(d, pb.ReleaseAction, "") {
			one.Gate = pb.GatedDeployment_RELEASE
		}
		gated = append(gated, one)
	}
	return gated
}

// isFinishedTool reports whether an app is a Compose service with profiles whose instances have all finished. Such a service is often a
// tool, for example to reset a database. It therefore runs again only if a request names the service or its profile.
func isFinishedTool(app *pb.AppStatus) bool {
	return app.App.GetLabels()[pb.ProfilesLabel] != "" && app.Finished >= max(app.App.GetInstances(), 1)
}

// IsInactiveTool reports whether an app is a finished service of Compose, none of whose profiles is active.
func IsInactiveTool(app *pb.AppStatus, profiles []string) bool {
	return isFinishedTool(app) && !slices.Contains(profiles, "*") && !haveCommon(splitList(app.App.Labels[pb.ProfilesLabel]), profiles)
}

// activeApps is like requestedApps, but omits the inactive tools of a group.
func (o *operation) activeApps() ([]*pb.AppStatus, *pb.Refused) {
	apps, refused := o.requestedApps()
	return slices.DeleteFunc(apps, func(app *pb.AppStatus) bool {
		isInactive := o.Request.Group != "" && IsInactiveTool(app, o.Request.Profiles)
		if isInactive {
			o.note(pb.Note_INACTIVE, app.App.GetId())
		}
		return isInactive
	}), refused
}

// planStart scales the stopped apps in one deployment. It then restarts the finished apps, and ends the launch delays of failing apps.
func (o *operation) planStart() *pb.Refused {
	apps, refused := o.activeApps()
	if refused != nil {
		return refused
	}
	started, refused := o.addStart(apps)
	if refused != nil {
		return refused
	}
	o.Request.Settings = cmp.Or(o.Request.Settings, &pb.ChangeApps{})
	o.Request.Settings.KeepImages = true
	for _, app := range apps {
		id, version := app.App.GetId(), app.App.GetVersion()
		t := &pb.Target{Id: id}
		mayFail := app.LastFailure.GetVersion() == version && app.CountRunning(version, false) == 0 // A running task may be about to crash again.
		switch {
		case app.App.GetInstances() == 0:
			continue
		case app.Finished > 0:
			t.Change = &pb.AppChange{App: reference(id, false), Kind: pb.AppChange_RESTART}
		case app.Running == 0 || mayFail || app.Rollout.GetAbandoned() > 0:
			t.Retry = true
		default:
			t.Goal = pb.Target_NONE
		}
		started = []int32{o.add(&pb.Part{Targets: []*pb.Target{t}, After: started})}
	}
	return nil
}

// addStart adds a part that gives stopped apps their last numbers of instances, and wakes sleeping ones. It returns the part's index, or
// nil if no app starts. If the request names apps, the part also starts their stopped dependencies in the same group. An app that the
// request doesn't name stays stopped if it never had instances, or has none in its Compose file.
func (o *operation) addStart(apps []*pb.AppStatus) (added []int32, refused *pb.Refused) {
	part, starts := &pb.Part{}, false
	for _, app := range o.withDependencies(apps) {
		def, id := app.App, app.App.GetId()
		if !isStopped(app) && !def.IsAsleep() {
			continue
		}
		isNamed, instances := o.Request.Group == "" && slices.Contains(apps, app), o.cluster.History(id).LastInstances()
		hasNoReplicas := def.IsComposeService() && def.HasNoReplicas()
		switch {
		case def.CanSleep():
			part.Targets, starts = append(part.Targets, &pb.Target{Id: id, Change: scaling(id, 1), Retry: true}), true
		case instances > 0 && (isNamed || !hasNoReplicas):
			part.Targets, starts = append(part.Targets, &pb.Target{Id: id, Change: scaling(id, instances), Retry: true}), true
		case isNamed && def.RunsItself():
			return nil, refuseReleaseStep(id)
		case isNamed:
			return nil, refusal.Invalid("no stored version of %s has instances; use `troupe app scale %[1]s 1`", id)
		case def.RunsItself():
			part.Targets = append(part.Targets, &pb.Target{Id: id, Goal: pb.Target_NONE, Change: scaling(id, 0)})
		default:
			o.note(pb.Note_STOPPED, id)
		}
	}
	if !starts {
		return nil, nil
	}
	return []int32{o.add(part)}, nil
}

// withDependencies adds the apps in the same groups on which the named apps depend, directly or through others.
func (o *operation) withDependencies(apps []*pb.AppStatus) []*pb.AppStatus {
	all := slices.Clone(apps)
	for i := 0; i < len(all) && o.Request.Group == ""; i++ {
		if len(all[i].App.Dependencies) == 0 {
			continue
		}
		for _, id := range o.cluster.Apps(appid.Parent(apps[0].App.GetId())) {
			isKnown := slices.ContainsFunc(all, func(app *pb.AppStatus) bool { return app.App.GetId() == id })
			if !isKnown && slices.ContainsFunc(all[i].App.Dependencies, func(needed string) bool { return isWithin(id, needed) }) {
				if other := o.cluster.App(id); other != nil {
					all = append(all, other)
				}
			}
		}
	}
	return dependenciesFirst(all)
}

func refuseReleaseStep(id string) *pb.Refused {
	return refusal.Invalid("%s is a release step, which runs before changes of the apps that depend on it; to run it now, use `troupe execute --app=%[1]s -- COMMAND`", id)
}

// planRestart deploys the changes, and starts the stopped Compose services. It then restarts the other apps one at a time, so that a
// failure affects only one app.
func (o *operation) planRestart(changes []*pb.AppChange) *pb.Refused {
	apps, refused := o.activeApps()
	if refused != nil {
		return refused
	}
	if o.Request.Together && !slices.ContainsFunc(apps, func(app *pb.AppStatus) bool { return app.App.GetMembers() > 0 }) {
		return refusal.Invalid("Only apps with members can restart together; for others, use `troupe app stop` and `troupe app start`")
	}
	var previous []int32
	if len(changes) > 0 {
		previous = []int32{o.addChanges(changes)}
	}
	var stopped []*pb.AppStatus
	for _, app := range apps {
		switch def := app.App; {
		case !isStopped(app):
		case def.RunsItself() && o.Request.Group == "":
			return refuseReleaseStep(def.GetId())
		case def.IsComposeService():
			stopped = append(stopped, app)
		default:
			o.note(pb.Note_STOPPED, def.GetId())
		}
	}
	started, refused := o.addStart(stopped)
	if refused != nil {
		return refused
	}
	if started != nil {
		o.Parts[started[0]].After, previous = previous, started
	}
	var ids []string // This includes release steps, which have no instances, but need the other apps.
	for _, app := range apps {
		id, pod := app.App.GetId(), app.App.Pod != nil
		if ids = append(ids, id); !isStopped(app) || o.Request.Group == "" && !slices.Contains(stopped, app) {
			change := &pb.AppChange{App: reference(id, pod), Kind: pb.AppChange_RESTART, Together: o.Request.Together}
			previous = []int32{o.add(&pb.Part{Targets: []*pb.Target{{Id: id, Pod: pod, Change: change}}, After: previous})}
		}
	}
	return o.checkUnlocked(ids)
}
