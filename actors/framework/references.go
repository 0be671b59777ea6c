package framework

import (
	"path"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/wire"
)

// PublishReferences tells the master which images, secrets and volumes the stored definitions of a group need. The list replaces the
// group's previous one. Don't modify it afterwards. A framework that belongs to a group can publish only for that group.
//
// Call it for all groups in Restored, or once with an empty list. Later, call it before the Store that changes the definitions. If
// references.NeedConfirmation is true for the change, that Store and all later ones wait until the master has stored the list.
func (s *Session) PublishReferences(group string, definitions ...*references.Definition) {
	f, p := s.framework, &s.framework.references
	group, p.used = path.Join("/", group), true
	lists := p.groups.Get(group)
	if !f.id.loaded { // These definitions are stored already.
		p.groups.Set(group, []referenceList{{definitions: definitions}})
		return
	}
	if lists == nil {
		lists = []referenceList{{}}
	}
	latest := lists[len(lists)-1].definitions
	if slices.EqualFunc(latest, definitions, sameDefinition) {
		return
	}
	if !p.unsupported && references.NeedConfirmation(latest, definitions) {
		p.required = p.revision + 1
	}
	p.groups.Set(group, append(lists, referenceList{definitions: definitions, isNew: true}))
	p.changing.Set(group, true)
}

func sameDefinition(a, b *references.Definition) bool { return a == b || proto.Equal(a, b) }

// publisher ensures that the master always knows at least the references of the stored definitions. For each group, it publishes the
// union of the durable list and of the lists that are still being stored, because a crash can leave any of these in the store.
type publisher struct {
	used bool
	// groups contains the durable list of each group, followed by the later ones.
	groups ordered.Map[string, []referenceList]
	// changing contains the groups that have several lists. unsent contains the groups whose union has changed since the last request.
	changing, unsent ordered.Map[string, bool]

	// revision is the number of the last request. confirmed is the number of the last request that the master has confirmed.
	revision, confirmed uint64
	// timer runs while a response is awaited, and during the pause after a failure.
	timer actors.Timer
	// synced means that the master has all groups, so a request needs only the unsent ones. resend means that a complete request is due
	// now.
	synced, resend bool
	// failing means that the last request has failed. unsupported means that the current master doesn't use references.
	failing, unsupported bool

	// required is the revision that the master must confirm before the next change is stored.
	required uint64
	held     []heldChange // oldest first
	// delays keep the messages of a change in the outbox until the master has confirmed the new references. For example, a client that
	// has deleted a definition can remove its image as soon as it gets the response.
	delays []delay // oldest first
}

type referenceList struct {
	definitions []*references.Definition
	// change is the number of the change that stores these definitions. It is assigned at the end of the turn, and isNew is set until
	// then.
	change uint64
	isNew  bool
}

type heldChange struct {
	revision uint64
	request  *local.StoreEntries
}

type delay struct{ change, revision uint64 }

const (
	referencesTimeout = 30 * time.Second
	referencesPause   = time.Second
)

// union returns the definitions of all lists. Lists are mostly equal, and often share their elements.
func union(lists []referenceList) []*references.Definition {
	if len(lists) == 0 {
		return nil
	}
	all, byID := slices.Clip(lists[0].definitions), map[string][]*references.Definition{}
	if len(lists) == 1 {
		return all
	}
	for _, d := range all {
		byID[d.GetId()] = append(byID[d.GetId()], d)
	}
	for _, list := range lists[1:] {
		for _, d := range list.definitions {
			if !slices.ContainsFunc(byID[d.GetId()], func(other *references.Definition) bool { return sameDefinition(d, other) }) {
				all, byID[d.GetId()] = append(all, d), append(byID[d.GetId()], d)
			}
		}
	}
	return all
}

// publishReferences is called at the end of each turn. It sends the changed groups to the master, unless a response is still awaited.
func (f *Framework) publishReferences(ctx actors.Context) {
	p := &f.references
	if !p.used || f.ended || f.outcome != nil {
		return
	}
	for group := range p.changing.All() {
		f.reviewReferences(group)
	}
	if !f.link.subscribed || p.unsupported || p.timer != 0 || !p.resend && p.unsent.Len() == 0 {
		return
	}
	p.revision++
	request := &wire.PublishReferences{FrameworkId: f.info.Id.Value, Revision: new(p.revision), Complete: new(!p.synced)}
	add := func(group string) {
		request.Groups = append(request.Groups, &references.Group{Name: group, Definitions: union(p.groups.Get(group))})
	}
	if p.synced {
		for group := range p.unsent.All() {
			add(group)
		}
	} else {
		for group := range p.groups.All() {
			add(group)
		}
	}
	p.unsent, p.resend = ordered.Map[string, bool]{}, false
	ctx.Send(f.link.master, request) // This bypasses the outbox, which waits for changes that wait for this request.
	p.timer = ctx.After(referencesTimeout, &local.ReferencesDue{})
}

// reviewReferences gives the new lists of a group the number of their change, and drops the lists that a durable change has replaced. It
// marks the group as unsent if the union of its lists has changed.
func (f *Framework) reviewReferences(group string) {
	p := &f.references
	lists := p.groups.Get(group)
	mustSend := func(change uint64) {
		if p.unsent.Set(group, true); f.link.subscribed && !p.unsupported && !p.failing {
			p.delays = append(p.delays, delay{change, p.revision + 1})
		}
	}
	if first := slices.IndexFunc(lists, func(list referenceList) bool { return list.isNew }); first >= 0 {
		for i := first; i < len(lists); i++ {
			lists[i].change, lists[i].isNew = f.changes, false
		}
		if p.required > p.revision || len(union(lists)) > len(union(lists[:first])) {
			mustSend(f.changes)
		}
	}
	durable := 0
	for durable+1 < len(lists) && lists[durable+1].change <= f.outbox.durable {
		durable++
	}
	if durable > 0 && len(union(lists)) > len(union(lists[durable:])) {
		mustSend(lists[1].change)
	}
	lists = slices.Delete(lists, 0, durable)
	if p.groups.Set(group, lists); len(lists) == 1 {
		if p.changing.Delete(group); len(lists[0].definitions) == 0 {
			p.groups.Delete(group)
		}
	}
}

// delaysChange reports whether the messages of a change must stay in the outbox.
func (p *publisher) delaysChange(change uint64) bool {
	return slices.ContainsFunc(p.delays, func(d delay) bool { return d.change <= change })
}

// reset makes the next request a complete one. It releases the delayed messages, but held changes keep waiting for a confirmation.
func (p *publisher) reset(ctx actors.Context) {
	if p.timer != 0 {
		ctx.Cancel(p.timer)
	}
	p.timer, p.synced, p.resend, p.delays = 0, false, true, nil
}

// referencesPublished handles the response of the master.
func (f *Framework) referencesPublished(ctx actors.Context, msg *wire.ReferencesPublished) {
	p := &f.references
	if !f.isMaster(ctx.Sender()) || p.timer == 0 || p.resend || msg.GetRevision() != p.revision {
		return
	}
	if msg.GetError() != "" {
		p.fail(ctx, msg.GetError())
		p.timer = ctx.After(referencesPause, &local.ReferencesDue{})
		return
	}
	if msg.GetRejection() != "" { // The master now assumes that the framework may need anything, so the changes can be stored.
		ctx.Log().Error().Str("reason", msg.GetRejection()).Msg("the master has rejected the references")
	}
	ctx.Cancel(p.timer)
	p.timer, p.confirmed, p.synced, p.failing = 0, p.revision, msg.GetRejection() == "", false
	if p.unsupported = msg.GetUnsupported(); p.unsupported {
		p.revision++ // Later changes need no request either.
		p.confirmed = p.revision
	}
	p.delays = slices.DeleteFunc(p.delays, func(d delay) bool { return d.revision <= p.confirmed })
	for len(p.held) > 0 && p.held[0].revision <= p.confirmed {
		f.write(ctx, p.held[0].request)
		p.held = slices.Delete(p.held, 0, 1)
	}
}

func (p *publisher) due(ctx actors.Context) {
	if p.timer = 0; !p.resend {
		p.fail(ctx, "the master doesn't respond")
	}
}

func (p *publisher) fail(ctx actors.Context, reason string) {
	if !p.failing {
		ctx.Log().Warn().Str("reason", reason).Msg("failed to publish the references, retrying")
	}
	p.reset(ctx)
	p.failing = true
}

// store sends a change to the store, unless the master must confirm references first.
func (f *Framework) store(ctx actors.Context, request *local.StoreEntries) {
	if p := &f.references; p.required > p.confirmed {
		p.held = append(p.held, heldChange{p.required, request})
		return
	}
	f.write(ctx, request)
}

// abandonHeld drops the changes that wait for the master, and their messages, because the framework is ending.
func (f *Framework) abandonHeld() {
	p := &f.references
	if len(p.held) > 0 {
		f.changes = p.held[0].request.Correlation - 1
		f.outbox.letters = slices.DeleteFunc(f.outbox.letters, func(l letter) bool { return l.change == 0 || l.change > f.changes })
	}
	p.held, p.delays = nil, nil
}
