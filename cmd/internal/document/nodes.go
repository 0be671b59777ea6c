package document

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Resolved returns the node to which an alias refers.
func Resolved(node *yaml.Node) *yaml.Node {
	if node.Kind == yaml.AliasNode {
		return node.Alias
	}
	return node
}

// Pairs iterates over the names and values of a mapping.
func Pairs(node *yaml.Node) iter.Seq2[*yaml.Node, *yaml.Node] {
	return func(yield func(name, value *yaml.Node) bool) {
		if node == nil || node.Kind != yaml.MappingNode {
			return
		}
		for i := 0; i+1 < len(node.Content); i += 2 {
			if !yield(node.Content[i], node.Content[i+1]) {
				return
			}
		}
	}
}

// Member returns the value of a field; nil if there is none. Of several, the last one counts.
func Member(node *yaml.Node, name string) (value *yaml.Node) {
	for key, one := range Pairs(node) {
		if key.Value == name {
			value = Resolved(one)
		}
	}
	return value
}

// HasAny reports whether a node is a mapping with at least one of these fields.
func HasAny(node *yaml.Node, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return Member(node, name) != nil })
}

// Find returns the node of a path such as /container/portMappings(0)/hostPort, as far as it exists.
func Find(node *yaml.Node, path string) *yaml.Node {
	for name := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' || r == ')' }) {
		name, index, isList := strings.Cut(name, "(")
		next := Resolved(node)
		if name != "" {
			if next = Member(next, name); next == nil {
				return node
			}
		}
		node = next
		if n := 0; isList {
			if _, err := fmt.Sscan(index, &n); err != nil || n < 0 || n >= len(next.Content) {
				return node
			}
			node = next.Content[n]
		}
	}
	return node
}
