package apply

import (
	"fmt"
	"io"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/cmd/internal/document"
)

// Configuration files are part of a definition. In a user's folder, a volume names one with `file`. In the cluster, the
// volume has its text as `content`.

// volumes returns the object that has the definition's list of volumes, and the path of that list.
func (d definition) volumes() (holder map[string]any, at string) {
	if d.kind == pod {
		return d.fields, "/volumes"
	}
	holder, _ = d.fields["container"].(map[string]any)
	return holder, "/container/volumes"
}

// readFiles replaces the field `file` of each volume by `content`.
func (d definition) readFiles() error {
	holder, at := d.volumes()
	if i, err := d.source.InlineFiles(holder, d.kind == pod); err != nil {
		return d.source.Errorf(document.Find(d.node, fmt.Sprintf("%s(%d)/file", at, i)), "%s %s: %w", d.kind, d.id, err)
	}
	return nil
}

// readSources reads files, folders with their subfolders, and the input if a path is "-". It returns all documents. A
// file that several paths contain is read once. Configuration files that definitions name are not documents, even in
// YAML or JSON.
func readSources(paths []string, input io.Reader) ([]document.Source, error) {
	files, err := document.Search(paths)
	if err != nil {
		return nil, err
	}
	documents, failed := make([][]document.Source, len(files)), make([]error, len(files))
	for i, file := range files {
		documents[i], failed[i] = document.Read(file, input)
	}
	named := configurationFiles(slices.Concat(documents...))
	var all []document.Source
	for i, file := range files {
		isNamed := slices.ContainsFunc(named, func(pattern string) bool { return document.Contains(pattern, file) })
		if isNamed && !slices.Contains(paths, file) && !slices.ContainsFunc(documents[i], isDefinition) {
			continue
		}
		if failed[i] != nil {
			return nil, failed[i]
		}
		all = append(all, documents[i]...)
	}
	return all, nil
}

// configurationFiles returns the files and folders that the volumes in documents name. A variable in a path becomes a
// wildcard, so that the files for its other values are included.
func configurationFiles(documents []document.Source) (patterns []string) {
	var search func(from document.Source, node *yaml.Node)
	search = func(from document.Source, node *yaml.Node) {
		if node = document.Resolved(node); node.Kind == yaml.MappingNode {
			if folder, found := sourceFolder(from, node); found {
				patterns = append(patterns, folder)
			}
			if volumes := document.Member(node, "volumes"); volumes != nil && volumes.Kind == yaml.SequenceNode {
				for _, volume := range volumes.Content {
					if volume = document.Resolved(volume); volume.Kind == yaml.MappingNode && document.Member(volume, "file") != nil {
						file := document.Member(volume, "file")
						patterns = append(patterns, from.Resolve(reference().ReplaceAllString(file.Value, "*")))
					}
				}
			}
		}
		for _, part := range node.Content {
			search(from, part)
		}
	}
	for _, doc := range documents {
		search(doc, doc.Node)
	}
	return patterns
}

// isDefinition reports whether a document has the form of a definition. Such a document is never skipped because of a
// wildcard or a folder, since --prune would then remove what it defines.
func isDefinition(s document.Source) bool {
	node := document.Resolved(s.Node)
	if node.Kind == yaml.SequenceNode && len(node.Content) > 0 {
		node = document.Resolved(node.Content[0])
	}
	has := func(names ...string) bool { return document.HasAny(node, names...) }
	return has("id") && (has("cmd", "args", "container", "containers") || has(groupParts...)) || has("name") && has("schedule", "parents") && has("command", "container")
}

// extractFiles replaces the content of an exported definition's volumes by paths of files next to its own. It returns
// their contents by these paths. IDs can't contain underscores, so the folder is never that of a group.
func (d definition) extractFiles() map[string]string {
	holder, _ := d.volumes()
	volumes, _ := holder["volumes"].([]any)
	folder, files := strings.TrimSuffix(filepath.Base(d.file()), ".yaml")+"_files", map[string]string{}
	for i, volume := range volumes {
		fields, _ := volume.(map[string]any)
		content, isFile := fields["content"].(string)
		if !isFile {
			continue
		}
		target, _ := fields["containerPath"].(string)
		if d.kind == pod {
			target, _ = fields["name"].(string)
		}
		name := path.Base(target)
		isTaken := func(other string) bool { return strings.EqualFold(other, folder+"/"+name) }
		if !filepath.IsLocal(name) || name == "." || strings.ContainsAny(name, `\$*?[`) {
			name = "file"
		}
		for slices.ContainsFunc(slices.Collect(maps.Keys(files)), isTaken) {
			name = strconv.Itoa(i) + "-" + name
		}
		delete(fields, "content")
		fields["file"], files[folder+"/"+name] = "./"+folder+"/"+name, content
	}
	return files
}
