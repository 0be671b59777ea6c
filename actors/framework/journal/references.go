package journal

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/references"
)

// referenceTable contains the references of the stored entries.
type referenceTable struct {
	groupOf map[string]string // by key
	groups  map[string]*ordered.Map[string, []*references.Definition]
	changed ordered.Map[string, bool] // groups in this turn
}

// Refer replaces the references of a key. A call without definitions removes them, and ignores the group. Write publishes the changed
// groups before it stores the turn's changes. See Session.PublishReferences for what Restored must publish.
func (j *Journal) Refer(key, group string, definitions ...*references.Definition) {
	t := &j.references
	definitions = slices.DeleteFunc(slices.Clone(definitions), (*references.Definition).IsEmpty)
	former, exists := t.groupOf[key]
	if exists && former == group && slices.EqualFunc(j.References(key), definitions, func(a, b *references.Definition) bool { return proto.Equal(a, b) }) {
		return
	}
	if exists && (former != group || len(definitions) == 0) {
		t.groups[former].Delete(key)
		t.changed.Set(former, true)
		delete(t.groupOf, key)
	}
	if len(definitions) == 0 {
		return
	}
	if t.groups == nil {
		t.groupOf, t.groups = map[string]string{}, map[string]*ordered.Map[string, []*references.Definition]{}
	}
	if t.groups[group] == nil {
		t.groups[group] = &ordered.Map[string, []*references.Definition]{}
	}
	t.groupOf[key] = group
	t.groups[group].Set(key, definitions)
	t.changed.Set(group, true)
}

// References returns the definitions that Refer has set for a key.
func (j *Journal) References(key string) []*references.Definition {
	if group, exists := j.references.groupOf[key]; exists {
		return j.references.groups[group].Get(key)
	}
	return nil
}

func (t *referenceTable) publish(s *framework.Session) {
	for group := range t.changed.All() {
		t.changed.Delete(group)
		var all []*references.Definition
		for definitions := range t.groups[group].Values() {
			all = append(all, definitions...)
		}
		if s.PublishReferences(group, all...); len(all) == 0 {
			delete(t.groups, group)
		}
	}
}
