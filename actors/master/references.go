package master

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/service"
	"github.com/troupe-project/troupe/messages/wire"
)

// Frameworks publish the images, secrets and volumes that their stored definitions need. Before the master confirms a request, it stores
// either all of the framework's references, or a mark that they are missing. A later master therefore never takes an incomplete list for
// a complete one.

// publishedReferences contains the references of a framework.
type publishedReferences struct {
	state     references.State
	rejection string
	revision  uint64 // of the last request in this subscription
	groups    ordered.Map[string, []*references.Definition]
	size      int // of the groups, if the framework belongs to one
	// keys contains the keys of the framework's entries in the registry, by group. isStored means that these entries match groups.
	keys     ordered.Map[string, []string]
	isStored bool
	sets     map[string]*references.Set `image:"-"` // an index of groups; see declaredSet
}

// storedState returns the state for the framework's entry in the registry.
func (p *publishedReferences) storedState() references.State {
	if p.state == references.State_COMPLETE && !p.isStored {
		return references.State_MISSING
	}
	return p.state
}

// These limits apply to the references of a framework that belongs to a group. The unit is bytes. maxGroupReferences also counts the
// other confined frameworks of the same top-level group.
const (
	maxFrameworkReferences = 128 << 10
	maxGroupReferences     = 1 << 20
)

// expectReferences marks the references of a service as missing until the service publishes them. A service always has definitions, so
// its silence doesn't mean that it needs nothing.
func (m *Master) expectReferences(f *framework) {
	if f.references.state == references.State_UNPUBLISHED && service.ClaimedKind(f.info) != "" && !service.IsFormer(f.info) && m.isService(f) {
		f.references.state = references.State_MISSING
	}
}

// outdateReferences marks the references as missing before a new subscription is stored, because the new scheduler may have other
// definitions.
func (m *Master) outdateReferences(f *framework) {
	p := &f.references
	if p.revision, p.rejection = 0, ""; p.state == references.State_COMPLETE {
		p.state = references.State_MISSING
	}
	if service.IsFormer(f.info) {
		// The original Marathon or Chronos has taken over, and publishes nothing. The entries remain until the next publication or removal.
		p.state = references.State_UNPUBLISHED
	}
	m.expectReferences(f)
}

// publishReferences replaces the references of the groups in a framework's request. It responds after the result is durable.
func (m *Master) publishReferences(ctx actors.Context, from caller, msg *wire.PublishReferences) {
	f, response := m.frameworks.Get(msg.GetFrameworkId()), &wire.ReferencesPublished{Revision: new(msg.GetRevision())}
	switch a := authenticate(f, from); {
	case a != accepted:
		response.Error = &a.message
	case f.returning > 0:
		response.Error = new("the framework is subscribing again")
	case msg.GetRevision() < f.references.revision:
		response.Error = new(replacedRequest)
	case !msg.GetComplete() && f.references.state != references.State_COMPLETE:
		response.Error = new("the master needs the references of all groups")
	}
	if response.Error != nil {
		ctx.Reply(response)
		return
	}
	p := &f.references
	p.revision, p.state, p.rejection = msg.GetRevision(), references.State_COMPLETE, ""
	if changes, size, err := m.admitReferences(f, msg); err != nil {
		p.state, p.rejection = references.State_MISSING, shortened(err.Error(), longestText)
		response.Rejection = new(p.rejection)
	} else {
		p.size = size
		for _, group := range changes {
			m.removeOwnedFrameworks(ctx, f, group)
			m.setReferences(f, group)
		}
		m.storeReferences(ctx, f, changes)
	}
	m.changedFramework(f)
	m.store(ctx, f.remember(), &reply{ctx.Sender(), response}) // The registrar keeps the order of the changes.
}

// admitReferences returns the new lists of the groups that a request replaces, and the resulting size.
func (m *Master) admitReferences(f *framework, msg *wire.PublishReferences) (changes []*references.Group, size int, err error) {
	named := map[string]bool{}
	for _, group := range msg.Groups {
		name := group.GetName()
		if named[name] || !isAbsolute(name) {
			return nil, 0, fmt.Errorf("the group %.200q is repeated, or not a path such as /shop", name)
		}
		named[name] = true
		change := &references.Group{Name: name, Definitions: slices.DeleteFunc(slices.Clone(group.Definitions), (*references.Definition).IsEmpty)}
		for _, definition := range change.Definitions {
			if err := f.checkReferences(name, definition); err != nil {
				return nil, 0, fmt.Errorf("definition %.200q: %w", definition.Id, err)
			}
		}
		if len(change.Definitions) > 0 || f.references.groups.Has(name) {
			changes = append(changes, change)
		}
	}
	for name := range f.references.groups.All() {
		if msg.GetComplete() && !named[name] {
			changes = append(changes, &references.Group{Name: name})
		}
	}
	if err := m.checkVolumeRequests(f, changes); err != nil {
		return nil, 0, err
	}
	if f.group() == "" {
		return changes, 0, nil
	}
	if size = f.references.size; len(changes) > 0 { // The framework can publish only for its own group.
		size = sizeOfReferences(changes[0].Definitions)
	}
	total := size
	for _, other := range m.confinedNeighbors(f.group()) {
		if other != f {
			total += other.references.size
		}
	}
	if size > maxFrameworkReferences || total > maxGroupReferences {
		return nil, 0, fmt.Errorf("they have %d KB, and %d KB with those of the top-level group, over the limits of %d and %d KB; remove some definitions",
			size>>10, total>>10, maxFrameworkReferences>>10, maxGroupReferences>>10)
	}
	return changes, size, nil
}

// sizeOfReferences returns the size that counts toward the limits. It adds 100 bytes for the key of each entry, so the limits also bound
// the number of definitions.
func sizeOfReferences(definitions []*references.Definition) (size int) {
	for _, definition := range definitions {
		size += 100 + proto.Size(definition)
	}
	return size
}

func isAbsolute(name string) bool { return path.IsAbs(name) && path.Clean(name) == name }

// checkReferences returns an error unless the tasks of a framework could use everything that a definition names.
func (f *framework) checkReferences(group string, definition *references.Definition) error {
	if err := f.checkSet(definition); err != nil {
		return err
	}
	for _, volume := range definition.Volumes {
		switch name := volume.GetName(); {
		case !isAbsolute(name):
			return fmt.Errorf("the volume %.200q needs an absolute name, such as /shop/data", name)
		case f.isConfined() && path.Dir(name) != f.group():
			return fmt.Errorf("a confined framework of %s can use only the volumes of that group", f.group())
		}
	}
	switch {
	case f.group() == "":
		return nil
	case group != f.group():
		return fmt.Errorf("a framework of %s can publish only for that group", f.group())
	case f.isConfined() && definition.HostAccess != "":
		return fmt.Errorf("a confined framework of %s has no access to hosts", group)
	}
	for _, name := range definition.AllImages() {
		if err := images.CheckUse(name, group); err != nil {
			return err
		}
	}
	for _, name := range definition.Secrets {
		if err := secrets.CheckScope(name, group, f.isConfined()); err != nil {
			return err
		}
	}
	return nil
}

func (m *Master) setReferences(f *framework, group *references.Group) {
	f.references.sets = nil
	m.noteRevisions(group.Name, f.references.groups.Get(group.Name), group.Definitions)
	if f.references.groups.Set(group.Name, group.Definitions); len(group.Definitions) == 0 {
		f.references.groups.Delete(group.Name)
	}
	m.fact(&local.MasterFact_References{References: &local.ReferencesChanged{FrameworkId: f.id, Group: group}})
}

// storeReferences updates the registry's entries for the changed groups. If the registry was incomplete before, it updates all groups.
// It sets isStored, so the caller must store the framework afterwards.
func (m *Master) storeReferences(ctx actors.Context, f *framework, changes []*references.Group) {
	p := &f.references
	var names []string
	for _, group := range changes {
		names = append(names, group.Name)
	}
	if !p.isStored {
		for name := range p.groups.All() {
			names = append(names, name)
		}
		for name := range p.keys.All() {
			names = append(names, name)
		}
	}
	p.isStored = true
	var put []*references.Stored
	var obsolete []string
	for _, name := range distinct(names) {
		entries, fit := entriesOf(f.id, name, p.groups.Get(name))
		p.isStored = p.isStored && fit
		formerKeys, keys := p.keys.Get(name), make([]string, len(entries))
		for i, entry := range entries {
			if keys[i] = entry.Key; !isListed(formerKeys, entry.Key) {
				put = append(put, entry)
			}
		}
		obsolete = append(obsolete, without(formerKeys, keys)...)
		if p.keys.Set(name, keys); len(keys) == 0 {
			p.keys.Delete(name)
		}
	}
	m.changeReferences(ctx, put, obsolete)
}

func isListed(sorted []string, name string) bool {
	_, found := slices.BinarySearch(sorted, name)
	return found
}

// without returns the names that are not in a sorted list.
func without(names, sorted []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return isListed(sorted, name) })
}

// entriesOf returns an entry for each definition, sorted by key. The key is a hash of the content, so a change writes only the
// definitions that differ. fit is false if a definition is too large for the registry.
func entriesOf(framework, group string, definitions []*references.Definition) (entries []*references.Stored, fit bool) {
	fit = true
	for _, definition := range definitions {
		entry := &references.Stored{FrameworkId: framework, Group: group, Definition: definition}
		encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(entry)
		if err != nil || len(encoded) > largestInfo {
			fit = false
			continue
		}
		sum := sha256.Sum256(encoded)
		entry.Key = hex.EncodeToString(sum[:16])
		entries = append(entries, entry)
	}
	slices.SortFunc(entries, func(a, b *references.Stored) int { return strings.Compare(a.Key, b.Key) })
	return slices.CompactFunc(entries, func(a, b *references.Stored) bool { return a.Key == b.Key }), fit
}

// changeReferences sends changes to the registrar, in operations of a size that all registries support. The deletions come last, so a
// crash leaves too many references instead of too few.
func (m *Master) changeReferences(ctx actors.Context, put []*references.Stored, obsolete []string) {
	send := func(change *local.ChangeReferences) {
		m.store(ctx, &local.ApplyRegistryOperation_ChangeReferences{ChangeReferences: change}, &response{})
	}
	for len(put) > 0 {
		n, size := 1, proto.Size(put[0])
		for ; n < min(len(put), changedAtOnce) && size+proto.Size(put[n]) <= largestInfo; n++ {
			size += proto.Size(put[n])
		}
		send(&local.ChangeReferences{Put: put[:n]})
		put = put[n:]
	}
	for keys := range slices.Chunk(obsolete, changedAtOnce) {
		send(&local.ChangeReferences{Delete: keys})
	}
}

// changedAtOnce is the maximum number of entries that one operation changes.
const changedAtOnce = 500

// forgetReferences deletes the entries of a removed framework. Call it after the removal was sent to the registrar, so that a crash
// never leaves the framework without its references.
func (m *Master) forgetReferences(ctx actors.Context, f *framework) {
	var keys []string
	for list := range f.references.keys.Values() {
		keys = append(keys, list...)
	}
	m.revisionWatchers.Delete(f.id)
	for group, definitions := range f.references.groups.All() {
		m.noteRevisions(group, definitions, nil)
	}
	f.references = publishedReferences{}
	m.changeReferences(ctx, nil, keys)
}

// recoverReferences assigns the stored entries, which are sorted by key, to the recovered frameworks. It deletes the entries of unknown
// frameworks.
func (m *Master) recoverReferences(ctx actors.Context, entries []*references.Stored) {
	var orphans []string
	for _, entry := range entries {
		f := m.frameworks.Get(entry.FrameworkId)
		if f == nil || entry.Definition == nil { // The former master has failed during a removal.
			orphans = append(orphans, entry.Key)
			continue
		}
		p := &f.references
		p.groups.Set(entry.Group, append(p.groups.Get(entry.Group), entry.Definition))
		p.keys.Set(entry.Group, append(p.keys.Get(entry.Group), entry.Key))
	}
	for _, f := range m.frameworks.All() {
		for name, definitions := range f.references.groups.All() {
			if m.setReferences(f, &references.Group{Name: name, Definitions: definitions}); f.group() != "" {
				f.references.size += sizeOfReferences(definitions)
			}
		}
	}
	m.changeReferences(ctx, nil, orphans)
}
