package document

import "go.yaml.in/yaml/v3"

// Limits for a file. Aliases can otherwise multiply a small one endlessly. ReadInput limits the size.
const (
	deepest = 1000
	// mostValues limits the values that aliases add to a file.
	mostValues = 5_000_000
	// LargestExpansion limits the bytes of text that aliases add to a file, or that a variable inserts.
	LargestExpansion = 64 << 20
)

// extent is the size of a value with expanded aliases.
type extent struct{ values, bytes, depth int }

// aliases checks the documents of a file without expanding them, and resolves their merge keys.
type aliases struct {
	anchors map[*yaml.Node]extent // of values that were read completely
	added   extent
}

// resolve returns the extent of a node at a level of nesting. Its mappings contain no << afterwards.
func (a *aliases) resolve(from Source, node *yaml.Node, level int) (extent, error) {
	size := extent{values: 1, bytes: len(node.Value)}
	if node.Kind == yaml.AliasNode {
		var complete bool
		if size, complete = a.anchors[node.Alias]; !complete {
			return size, from.Errorf(node, "invalid YAML: the value of the anchor %s contains itself", node.Value)
		}
		a.added.values += size.values
		a.added.bytes += size.bytes
		if a.added.values > mostValues || a.added.bytes > LargestExpansion {
			return size, from.Errorf(node, "aliases expand to more than %d values or %d MB; check the anchor %s", mostValues, LargestExpansion>>20, node.Value)
		}
	}
	if level+size.depth > deepest {
		return size, from.Errorf(node, "values are nested more than %d levels", deepest)
	}
	for _, part := range node.Content {
		inner, err := a.resolve(from, part, level+1)
		if err != nil {
			return size, err
		}
		size = extent{size.values + inner.values, size.bytes + inner.bytes, max(size.depth, inner.depth+1)}
	}
	if node.Anchor != "" {
		a.anchors[node] = size
	}
	return size, merge(from, node)
}

// merge replaces the << of a mapping by the fields that it inherits. Its own fields have precedence, and then those of
// the first mapping.
func merge(from Source, node *yaml.Node) error {
	var parents []*yaml.Node
	merges := false
	for name, value := range Pairs(node) {
		if name.Tag != "!!merge" {
			continue
		}
		if list := Resolved(value); list.Kind == yaml.SequenceNode {
			parents = append(parents, list.Content...)
		} else {
			parents = append(parents, value)
		}
		merges = true
	}
	if !merges {
		return nil
	}
	var fields []*yaml.Node
	has := map[string]bool{}
	for _, one := range append([]*yaml.Node{node}, parents...) {
		if Resolved(one).Kind != yaml.MappingNode {
			return from.Errorf(one, "invalid YAML: << expects a mapping, or a list of them")
		}
		for name, value := range Pairs(Resolved(one)) {
			if name.Tag != "!!merge" && (one == node || !has[name.Value]) {
				fields, has[name.Value] = append(fields, name, value), true
			}
		}
	}
	node.Content = fields
	return nil
}
