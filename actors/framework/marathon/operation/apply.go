package operation

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/images"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file divides the changes from files into deployments, so that an app whose instances fail doesn't block unrelated ones.

// service is the change of an app or a pod.
type service struct {
	*pb.PlannedChange
	target *pb.Target
	// steps are the release steps that run before the change. needs are the apps and groups on which the service depends, directly or
	// through these steps or other Compose services. predecessors are the removed apps that the service replaces.
	steps, needs []string
	predecessors []*pb.Target
}

// project contains the changes of a request.
type project struct {
	*operation
	services []*service
	byID     map[string]*service
	stored   map[string]*pb.App // the definitions of other apps, as far as they were read
}

func (o *operation) planApply(changes []*pb.AppChange, planned []*pb.PlannedChange) {
	p := &project{operation: o, byID: map[string]*service{}, stored: map[string]*pb.App{}}
	var releases []string
	for i, change := range planned {
		t := &pb.Target{
			Id: change.After.GetId(), Pod: change.After.Pod != nil, Change: changes[i], Same: change.Same, Retry: usesSecret(change.After, o.Request.Secrets),
		}
		if change.After.IsComposeService() {
			t.Ports = fixedPorts(change.After)
		}
		p.services = append(p.services, &service{PlannedChange: change, target: t})
		p.byID[t.Id] = p.services[i]
		releases = append(releases, without(change.Releases, []string{t.Id})...)
	}
	for _, s := range p.services {
		p.findNeeds(s, s.After, releases)
	}
	removed := p.linkPredecessors()
	groups := p.connect()
	partOf, workers := map[*service]int32{}, map[int]*service{}
	for i, group := range groups {
		if workers[i] = p.serviceOfWorkers(group); workers[i] == nil {
			n := o.add(p.partOf(group))
			for _, s := range group {
				partOf[s] = n
			}
		}
	}
	for i, group := range groups {
		if workers[i] != nil {
			o.Parts[o.add(p.partOf(group))].After = []int32{partOf[workers[i]]}
		}
	}
	if removed != nil {
		last := &pb.Part{Targets: removed}
		for n := range o.Parts {
			last.After = append(last.After, int32(n))
		}
		o.add(last)
	}
}

// definition returns the definition that an app has after the change; nil if the app doesn't exist.
func (p *project) definition(id string) *pb.App {
	if s := p.byID[id]; s != nil {
		return s.After
	}
	if _, isRead := p.stored[id]; !isRead {
		p.stored[id] = p.cluster.App(id).GetApp()
	}
	return p.stored[id]
}

// findNeeds adds the dependencies of a definition to a service. releases are the steps that the change runs.
func (p *project) findNeeds(s *service, def *pb.App, releases []string) {
	for _, needed := range def.GetDependencies() {
		if slices.Contains(s.needs, needed) {
			continue
		}
		s.needs = append(s.needs, needed)
		for _, step := range releases {
			if isWithin(step, needed) && !slices.Contains(s.steps, step) {
				s.steps = append(s.steps, step)
				p.findNeeds(s, p.definition(step), releases)
			}
		}
		if s.After.IsComposeService() && p.definition(needed).IsComposeService() {
			p.findNeeds(s, p.definition(needed), releases)
		}
	}
}

func isWithin(id, appOrGroup string) bool { return id == appOrGroup || appid.Inside(id, appOrGroup) }

// linkPredecessors gives each service the removed apps that it replaces. It returns the removed apps without a successor.
func (p *project) linkPredecessors() (others []*pb.Target) {
	before, after := map[string]*pb.App{}, map[string]*pb.App{}
	for _, s := range p.services {
		before[s.target.Id], after[s.target.Id] = s.Before, s.After
	}
	for _, id := range distinct(p.Request.Remove) {
		former := p.definition(id)
		if former == nil || p.byID[id] != nil {
			continue
		}
		t := removal(id, former.Pod != nil)
		for _, successor := range Successors(former, before, after) {
			s := p.byID[successor.Id]
			s.predecessors, s.target.Change.AcceptedWriters = append(s.predecessors, t), append(s.target.Change.AcceptedWriters, id)
			t.Change.Successors = append(t.Change.Successors, successor.Id)
		}
		if t.Change.Successors == nil {
			others = append(others, t)
			continue
		}
		t.Definition = p.workingDefinition(id)
		for _, other := range p.cluster.Apps("/" + strings.Split(id, "/")[1]) {
			if other != id && needsResourceOf(p.cluster.App(other).GetApp(), former) {
				t.Partners = append(t.Partners, other)
			}
		}
	}
	return others
}

// workingDefinition returns the definition that the rollback of a rename restores; nil if no definition has worked. If the former app is
// itself the result of an incomplete rename, the result is the definition from before that rename.
func (o *operation) workingDefinition(id string) *pb.App {
	app := o.cluster.App(id)
	if len(app.Deployments) == 0 || o.isComplete(app) {
		return app.App
	}
	h := o.cluster.History(id)
	if at := h.index(h.LastWorking(false)); at >= 0 {
		return h.Versions[at]
	}
	formers := o.cluster.Former(app.Deployments[0])
	return ordered.First(formers, func(former *pb.App) bool {
		return appid.Parent(former.GetId()) == appid.Parent(id) && o.isRename(former, app.App)
	})
}

func removal(id string, pod bool) *pb.Target {
	return &pb.Target{Id: id, Pod: pod, Goal: pb.Target_REMOVED, Change: &pb.AppChange{App: reference(id, pod), Kind: pb.AppChange_DELETE}}
}

// reference returns the definition that only names an app or a pod.
func reference(id string, pod bool) *pb.App {
	if pod {
		return &pb.App{Id: &id, Pod: &pb.Pod{}}
	}
	return &pb.App{Id: &id}
}

// connect groups the services that depend on each other or share a tie, directly or through other services. It uses union-find.
func (p *project) connect() (groups [][]*service) {
	leader := make([]int, len(p.services)) // index of another service in the same group, or of itself
	var find func(i int) int
	find = func(i int) int {
		if leader[i] != i {
			leader[i] = find(leader[i])
		}
		return leader[i]
	}
	join := func(i, j int) { leader[max(find(i), find(j))] = min(find(i), find(j)) }
	within := map[string][]int{} // the change of an app, or those of all apps in a group
	for i, s := range p.services {
		leader[i] = i
		for id := s.target.Id; ; id = appid.Parent(id) {
			if within[id] = append(within[id], i); id == appid.Parent(id) {
				break
			}
		}
	}
	holders := map[string]int{}
	for i, s := range p.services {
		for _, needed := range s.needs {
			for _, j := range within[needed] {
				join(i, j)
				within[needed] = within[needed][:1] // They are connected now, so the first one stands for all.
			}
		}
		for _, tie := range p.tiesOf(s) {
			if j, isShared := holders[tie]; isShared {
				join(i, j)
			}
			holders[tie] = i
		}
	}
	position := map[int]int{}
	for i, s := range p.services {
		if find(i) == i {
			position[i], groups = len(groups), append(groups, nil)
		}
		groups[position[find(i)]] = append(groups[position[find(i)]], s)
	}
	return groups
}

// tiesOf returns keys for what a service may share with others. Services with a common key are changed in the same deployment.
func (p *project) tiesOf(s *service) (ties []string) {
	add := func(kind string, names ...string) {
		for _, name := range names {
			ties = append(ties, kind+" "+name)
		}
	}
	// The users of a volume must be deployed together. Marathon chooses the host of a new volume to suit all apps that it knows, and lets
	// a new writer wait until the former writer has left.
	for _, mount := range appdata.Mounts(s.Before) {
		add("volume", mount.Name)
	}
	for _, volume := range s.After.GetContainer().GetVolumes() {
		if name := volume.GetPersistent().GetName(); name != "" {
			add("volume", appid.Volumes(s.target.Id, name, s.After.GetMembers())...)
		}
	}
	if (p.Request.Rollback || p.Request.Revision.GetRestores() != 0) && p.isRevised(s.target) {
		add("revision", "")
	}
	// The successor of a deployment continues the changes of all its apps, so it would block a second part.
	if !s.Same {
		add("deployment", p.cluster.App(s.target.Id).GetDeployments()...)
	}
	add("app", s.steps...)
	for _, former := range s.predecessors {
		add("app", former.Id)
	}
	// A rollback of a secret must reach all its users.
	isRotated := s.Before != nil && s.Before.GetLabels()[pb.SecretsLabel] != s.After.GetLabels()[pb.SecretsLabel] || s.Unfinished && s.After.IsComposeService()
	for _, name := range secretsOf(s.After) {
		if isRotated || slices.Contains(p.Request.Revocable, name) {
			add("secret", name)
		}
	}
	if s.After.IsComposeService() { // If a release step fails, no service gets the image.
		add("image", s.NewImages...)
		for _, port := range append(without(fixedPorts(s.After), fixedPorts(s.Before)), without(fixedPorts(s.Before), fixedPorts(s.After))...) {
			add("port", fmt.Sprint(port))
		}
	}
	return ties
}

// partOf returns the part that deploys connected services.
func (p *project) partOf(group []*service) *pb.Part {
	part := &pb.Part{}
	for _, s := range group {
		part.Targets, part.Awaited = append(part.Targets, s.target), append(part.Awaited, p.awaitedBy(s)...)
		part.Secrets = append(part.Secrets, slices.DeleteFunc(secretsOf(s.After), func(name string) bool { return !slices.Contains(p.Request.Revocable, name) })...)
	}
	for _, s := range group {
		part.Targets = append(part.Targets, without(s.predecessors, part.Targets)...)
	}
	part.Awaited, part.Secrets = distinct(part.Awaited), distinct(part.Secrets)
	return part
}

// launches reports whether the change starts instances of an app.
func (p *project) launches(id string) bool {
	s := p.byID[id]
	return s != nil && (s.Before == nil || s.Restart || s.After.GetInstances() > s.Before.GetInstances())
}

// awaitedBy returns the Compose services that must be healthy before s or its release steps start, but that the deployment doesn't launch
// and therefore doesn't wait for. It omits services whose health may depend on another change.
func (p *project) awaitedBy(s *service) (ids []string) {
	id := s.target.Id
	if !s.After.IsComposeService() || !p.launches(id) && !slices.Contains(s.Releases, id) {
		return nil
	}
	for _, dependent := range append([]string{id}, s.steps...) {
		def := p.definition(dependent)
		for _, other := range def.GetDependencies() {
			needed := &service{PlannedChange: &pb.PlannedChange{After: p.definition(other)}}
			p.findNeeds(needed, needed.After, nil)
			if needed.After.IsComposeService() && len(needed.After.HealthChecks) > 0 && !slices.Contains(splitList(def.Labels[pb.StartAfterLabel]), path.Base(other)) &&
				!p.launches(other) && !slices.ContainsFunc(needed.needs, p.launches) {
				ids = append(ids, other)
			}
		}
	}
	return ids
}

// serviceOfWorkers returns the service for whose release a group must wait; nil if there is none. A group without a release waits if it
// gets the same new image as that service. Such apps are workers on the service's data, and must not get the new code if the migration
// fails. Compose services never wait in this way, because only depends_on orders them.
func (p *project) serviceOfWorkers(group []*service) *service {
	if slices.ContainsFunc(group, (*service).hasRelease) {
		return nil
	}
	for _, worker := range group {
		if worker.After.IsComposeService() || !worker.getsNewCode() {
			continue
		}
		for _, s := range p.services {
			if s.hasRelease() && haveCommon(worker.code(), s.code()) {
				return s
			}
		}
	}
	return nil
}

func (s *service) hasRelease() bool { return s.After.Release != nil || len(s.steps) > 0 }

// getsNewCode reports whether an existing service gets a new image that was built or pushed. Other images don't count, because unrelated
// apps can share them.
func (s *service) getsNewCode() bool {
	isOwn := func(image string) bool { return images.IsPushed(image) || strings.Contains(image, "@") }
	return s.Before != nil && slices.ContainsFunc(imagesOf(s.After), isOwn) && (len(s.NewImages) > 0 || !slices.Equal(imagesOf(s.Before), imagesOf(s.After)))
}

// code returns keys for the images of a service. It prefers digests, because one build is pushed to several repositories.
func (s *service) code() (keys []string) {
	for _, image := range slices.Concat(imagesOf(s.After), s.NewImages) {
		keys = append(keys, digestOrName(image))
	}
	return keys
}

func imagesOf(a *pb.App) (names []string) {
	for _, container := range a.GetPod().GetContainers() {
		names = append(names, container.GetImage().GetId())
	}
	return without(append(names, definition.ImageOf(a)), []string{""})
}
