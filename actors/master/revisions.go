package master

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/service"
	"github.com/troupe-project/troupe/messages/wire"
)

// The master passes the revisions in the references of frameworks on to the frameworks that watch them. The publisher stores a commit
// first, so the master needn't wait for its registry. It also passes on the steps of changes, and their results. It doesn't store these:
// the servers report them again to the next master.

// revisionWatcher is a framework that watches revisions.
type revisionWatcher struct {
	// changed contains the groups whose revisions have changed since the response with the sequence sent.
	changed ordered.Map[string, bool]
	sent    uint64
	// held is the sequence of the request that waits for a change; 0 if there is none.
	held    uint64
	replyTo actors.PID
}

// watchRevisions holds a request until the next change. It sends all revisions to a framework that lacks the last response.
func (m *Master) watchRevisions(ctx actors.Context, from caller, msg *wire.WatchRevisions) {
	f := m.frameworks.Get(msg.GetFrameworkId())
	if a := authenticate(f, from); a != accepted {
		ctx.Reply(&wire.RevisionsChanged{Sequence: new(msg.GetSequence()), Error: &a.message})
		return
	}
	for _, step := range msg.Taken {
		if m.mayUseSteps(f) {
			m.noteResult(step)
		}
	}
	w := cmp.Or(m.revisionWatchers.Get(f.id), &revisionWatcher{})
	if m.revisionWatchers.Set(f.id, w); w.held != 0 { // This ends its HTTP request.
		m.tell(w.replyTo, &wire.RevisionsChanged{Sequence: new(w.held), Error: new(replacedRequest)})
	}
	if w.held, w.replyTo = msg.GetSequence(), ctx.Sender(); w.sent != 0 && w.sent == msg.GetReceived() {
		m.hasNewRevisions = m.hasNewRevisions || w.changed.Len() > 0
		return
	}
	for publisher := range m.frameworks.Values() {
		for group, definitions := range publisher.references.groups.All() {
			if f.seesRevisionsOf(group) && slices.ContainsFunc(definitions, isWatched) {
				w.changed.Set(group, true)
			}
		}
	}
	m.sendRevisions(w, true)
}

func isWatched(d *references.Definition) bool { return d.Revision != nil || len(d.Steps) > 0 }

func (f *framework) seesRevisionsOf(group string) bool { return f.group() == "" || f.group() == group }

// noteRevisions is called when the references of a framework in a group change.
func (m *Master) noteRevisions(group string, before, after []*references.Definition) {
	var former, latest references.Project
	former.Add(before)
	if latest.Add(after); proto.Equal(&former, &latest) {
		return
	}
	for _, step := range former.Steps {
		if !slices.ContainsFunc(latest.Steps, func(other *references.Step) bool { return other.Id == step.Id }) {
			m.stepResults.Delete(step.Id)
		}
	}
	m.wakeRevisionWatchers(group)
}

func (m *Master) mayUseSteps(f *framework) bool {
	return m.isService(f) && service.ClaimedKind(f.info) != ""
}

// noteResult keeps the first result of a published step.
func (m *Master) noteResult(taken *references.Step) {
	if taken.GetResult() == nil || m.stepResults.Has(taken.Id) {
		return
	}
	declares := func(d *references.Definition) bool {
		return slices.ContainsFunc(d.Steps, func(step *references.Step) bool { return step.Id == taken.Id && step.Due })
	}
	for publisher := range m.frameworks.Values() {
		if slices.ContainsFunc(publisher.references.groups.Get(taken.Group), declares) {
			m.stepResults.Set(taken.Id, taken.Result)
			m.wakeRevisionWatchers(taken.Group)
		}
	}
}

// resultOf returns nil while a step may still be taken.
func (m *Master) resultOf(step *references.Step, publisher *framework) *references.StepResult {
	if result := m.stepResults.Get(step.Id); result != nil || !step.Due {
		return result
	}
	hasServer := step.Kind == references.Step_MOVE_TAG // The gateway moves tags.
	for f := range m.frameworks.Values() {
		hasServer = hasServer || m.mayUseSteps(f) && service.ClaimedKind(f.info) == service.Chronos && !service.IsFormer(f.info)
	}
	if hasServer && m.mayUseSteps(publisher) {
		return nil
	}
	return &references.StepResult{NoServer: true}
}

func (m *Master) wakeRevisionWatchers(group string) {
	for id, w := range m.revisionWatchers.All() {
		if f := m.frameworks.Get(id); f != nil && f.seesRevisionsOf(group) {
			w.changed.Set(group, true)
			m.hasNewRevisions = true
		}
	}
}

// releaseRevisionRequests ends a turn. It responds to the requests for which something has changed.
func (m *Master) releaseRevisionRequests() {
	if !m.hasNewRevisions {
		return
	}
	m.hasNewRevisions = false
	for w := range m.revisionWatchers.Values() {
		if w.held != 0 && w.changed.Len() > 0 {
			m.sendRevisions(w, false)
		}
	}
}

func (m *Master) sendRevisions(w *revisionWatcher, complete bool) {
	response := &wire.RevisionsChanged{Sequence: new(w.held), Complete: &complete}
	for group := range w.changed.All() {
		project := &references.Project{Group: group}
		var steps []*references.Step
		for publisher := range m.frameworks.Values() {
			project.Steps = nil
			project.Add(publisher.references.groups.Get(group))
			for _, step := range project.Steps {
				steps = append(steps, step.WithResult(m.resultOf(step, publisher)))
			}
		}
		project.Steps = steps
		response.Projects = append(response.Projects, project)
	}
	m.tell(w.replyTo, response)
	*w = revisionWatcher{sent: w.held}
}
