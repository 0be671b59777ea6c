package operation

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
)

// This file finds the updates that a user wants to undo: those of an app, or of a deployment in progress. projectrollback.go has those of
// a project.

// planRestore plans a rollback that a user has requested.
func (o *operation) planRestore() (refused *pb.Refused) {
	r := &rollback{cluster: o.cluster, requested: map[string]*pb.Target{}, revised: map[string]bool{}, isExact: true}
	part := &pb.Part{}
	if o.Request.Deployment != "" {
		refused = o.undoDeployment(r, part)
	} else {
		refused = o.undoApp(r)
	}
	if refused != nil {
		return refused
	}
	targets, converted := r.choose()
	for _, id := range converted {
		o.note(pb.Note_NEW_IMAGE_ON_VOLUME, id)
	}
	if o.add(part); len(r.requested) > 0 {
		o.noteHeldPorts(targets)
	}
	for _, t := range targets {
		if r.isCanceled {
			o.cancelConfinement(t)
		}
		if t.Goal == pb.Target_STOPPED { // In the same deployment, it would wait for its dependencies, which may need its port.
			o.add(&pb.Part{Targets: []*pb.Target{t}})
		} else {
			part.Targets = append(part.Targets, t)
		}
	}
	return refuseOnlySecrets(targets, o.cluster)
}

// cancelConfinement lets an admin of / also cancel the confinement that a deployment has added. Other rollbacks keep an app confined.
func (o *operation) cancelConfinement(t *pb.Target) {
	earlier := proto.CloneOf(restoredDefinition(t, o.cluster))
	isAdded := earlier != nil && !earlier.GetConfined() && o.cluster.Definition(t.Id).GetConfined()
	if isAdded && rights.Set(o.Request.Caller.GetRights()).Level("/") >= rights.Admin {
		earlier.Confined = new(false)
		t.Change = &pb.AppChange{App: earlier, Kind: pb.AppChange_RESTORE}
	}
}

// undoDeployment makes a rollback cancel a deployment, and the uncommitted revision to which it belongs.
func (o *operation) undoDeployment(r *rollback, part *pb.Part) *pb.Refused {
	d := o.cluster.Deployment(o.Request.Deployment)
	if d == nil || len(o.Request.Apps) > 0 || o.Request.Group+o.Request.Version != "" {
		return refusal.Invalid("Expected only the ID of a deployment in progress")
	}
	r.isCanceled = true
	part.Aborts = []*pb.GatedDeployment{{Id: d.GetId()}} // Undoing a restart changes no definition, so it wouldn't replace the deployment.
	o.addUpdates(r, slices.Concat(o.beforeRevision(d), o.cluster.Former(d.GetId())))
	for _, t := range r.updates {
		r.revised[t.Id] = true
	}
	return nil
}

// undoApp makes a rollback restore one app, and the incomplete apps of its deployment. If the app's uncommitted revision has renamed an
// app, all its apps return, because any of them may use the new name.
func (o *operation) undoApp(r *rollback) *pb.Refused {
	app, refused := o.onlyApp()
	if refused != nil {
		return refused
	}
	id, version := app.App.GetId(), o.Request.Version
	h := o.cluster.History(id)
	if version == "" {
		version = h.LastWorking(h.IsStopped(0))
		if len(h.Versions) > 1 && (version == "" || isStuck(app)) { // LastWorking skips the restart for a secret.
			refused = refuseOnlySecrets([]*pb.Target{restoration(id, false, h.Versions[1].GetVersion(), pb.Target_REQUESTED)}, o.cluster)
		}
		if refused != nil || version == "" {
			return cmp.Or(refused, refusal.Invalid("%s has no earlier version that worked", id))
		}
	}
	if h.index(version) < 0 {
		return refusal.NotFound("App '%s' does not exist in version %s", id, version)
	}
	former := h.Versions[h.index(version)]
	r.requested[id] = restoration(id, false, version, pb.Target_REQUESTED)
	keepScaling(r.requested[id], app, h)
	o.addUpdates(r, []*pb.App{former})

	if d := o.cluster.Deployment(first(app.Deployments)); d != nil {
		revised, deployed := o.beforeRevision(d), o.cluster.Former(d.GetId())
		if slices.ContainsFunc(revised, func(def *pb.App) bool { return o.cluster.Definition(def.GetId()) == nil }) {
			o.addUpdates(r, revised)
			for _, t := range r.updates {
				r.revised[t.Id] = true
			}
		}
		o.addUpdates(r, slices.DeleteFunc(slices.Clone(deployed), func(def *pb.App) bool {
			isNew, isDeleted := def.Version == nil, o.cluster.Definition(def.GetId()) == nil
			isPartner := func(other *pb.App) bool { return o.isRename(def, other) || o.isRename(other, def) }
			return (isNew || isDeleted) && !slices.ContainsFunc(deployed, isPartner)
		}))
	}
	o.addPortPartners(r, app.App, former)
	return nil
}

// isRename reports whether an app was deleted, and another one has taken its place.
func (o *operation) isRename(former, other *pb.App) bool {
	successor := o.cluster.Definition(other.GetId())
	return former.Version != nil && o.cluster.Definition(former.GetId()) == nil && successor != nil && needsResourceOf(successor, former)
}

// addUpdates adds the updates from former definitions to the latest ones, unless a rollback has those apps. The former definition of a
// new app has only its ID.
func (o *operation) addUpdates(r *rollback, formers []*pb.App) {
	for _, former := range formers {
		id := former.GetId()
		app := o.cluster.App(id)
		switch {
		case targetOf(r.updates, id) != nil, app == nil && former.Version == nil:
		case app == nil:
			t := removal(id, former.Pod != nil)
			t.Definition = former
			for _, other := range o.cluster.Apps(appid.Parent(id)) {
				before := o.cluster.Definition(other)
				if at := slices.IndexFunc(formers, func(def *pb.App) bool { return def.GetId() == other }); at >= 0 {
					before = formers[at]
				}
				if needsResourceOf(before, former) {
					t.Partners = append(t.Partners, other)
				}
			}
			r.updates = append(r.updates, t)
		default:
			t := &pb.Target{Id: id, Pod: app.App.Pod != nil, Version: app.App.GetVersion(), Ports: fixedPorts(app.App)}
			t.Complete = o.isComplete(app) && app.Rollout.GetPhase() != pb.RolloutRecord_PENDING
			if former.Version != nil {
				t.Before = beforeOf(&pb.AppStatus{App: former})
			}
			r.updates = append(r.updates, t)
		}
	}
}

// beforeRevision returns the definitions from before the uncommitted revision that a deployment carries out, in the form of Cluster.Former.
// It includes the apps that the revision has renamed, also in other deployments. The result is nil for a new project.
func (o *operation) beforeRevision(d *pb.Deployment) (formers []*pb.App) {
	p := o.cluster.Project(appid.Parent(first(d.Affected())))
	moved, current := p.uncommitted(o.cluster), p.newest(isCommitted)
	isDeployed := func(id string) bool {
		return slices.Contains(d.AffectedApps, id) && appOf(p.Last(), id).Version == o.cluster.Definition(id).GetVersion()
	}
	if current == nil || !slices.ContainsFunc(moved, isDeployed) {
		return nil
	}
	for _, id := range moved {
		if a := appOf(p.Last(), id); a.FormerVersion == "" {
			formers = append(formers, reference(id, false))
		} else if former := o.cluster.Version(id, a.FormerVersion); former != nil {
			formers = append(formers, former)
		}
	}
	for _, a := range current.Apps {
		former := o.cluster.Version(a.Id, a.Version)
		if former != nil && slices.ContainsFunc(formers, func(other *pb.App) bool { return o.isRename(former, other) }) {
			formers = append(formers, former)
		}
	}
	return formers
}

// addPortPartners extends the rollback of a Compose service from latest to former. It adds the updates of the other services since then,
// which return if they have exchanged a published port with that service.
func (o *operation) addPortPartners(r *rollback, latest, former *pb.App) {
	for _, other := range o.otherServices(latest) {
		id := other.GetId()
		if targetOf(r.updates, id) != nil || slices.Equal(fixedPorts(latest), fixedPorts(former)) {
			continue
		}
		h, before := o.cluster.History(id), reference(id, false)
		at := h.index(h.LastWorking(false))
		if at >= 0 {
			before = h.Versions[at]
		}
		// An update before the restored version is not part of what the rollback undoes. Versions are times.
		if definition.ConfigurationOf(other) > former.GetVersion() && (at <= 0 || h.Versions[at-1].GetVersion() > former.GetVersion()) {
			o.addUpdates(r, []*pb.App{before})
			r.updates[len(r.updates)-1].Complete = true // Only its port is a reason to undo it.
		}
	}
}

// noteHeldPorts notes the services that keep a port which the rollback of another one needs. The first target is that service.
func (o *operation) noteHeldPorts(targets []*pb.Target) {
	latest := o.cluster.Definition(targets[0].Id)
	needed := without(fixedPorts(restoredDefinition(targets[0], o.cluster)), fixedPorts(latest))
	for _, other := range o.otherServices(latest) {
		if targetOf(targets, other.GetId()) == nil && haveCommon(needed, fixedPorts(other)) {
			o.note(pb.Note_HOLDS_PORT, other.GetId())
		}
	}
}

// otherServices returns the other services with instances in the project of a Compose service; nil for other apps.
func (o *operation) otherServices(service *pb.App) (others []*pb.App) {
	if !service.IsComposeService() {
		return nil
	}
	project := appid.Parent(service.GetId())
	for _, id := range o.cluster.Apps(project) {
		other := o.cluster.Definition(id)
		if id != service.GetId() && appid.Parent(id) == project && other.IsComposeService() && other.GetInstances() > 0 {
			others = append(others, other)
		}
	}
	return others
}
