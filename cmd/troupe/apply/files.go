package apply

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/messages/secrets"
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

// resolve returns the path of a file that a document names.
func (s source) resolve(file string) string {
	if file = filepath.FromSlash(file); filepath.IsAbs(file) {
		return filepath.Clean(file)
	}
	return filepath.Join(cmp.Or(s.folder, filepath.Dir(s.path)), file)
}

// readFiles replaces the field `file` of each volume by `content`. A folder becomes one volume for each file in it. The
// additional ones come last, so that the others keep their positions for error messages.
func (d definition) readFiles() error {
	holder, at := d.volumes()
	volumes, _ := holder["volumes"].([]any)
	left := newFileBudget()
	for i := range len(volumes) {
		volume, _ := volumes[i].(map[string]any)
		file, isFile := volume["file"].(string)
		if !isFile {
			continue
		}
		read, err := d.readVolume(volume, d.source.resolve(file), left)
		if err != nil {
			return d.source.errorf(find(d.node, fmt.Sprintf("%s(%d)/file", at, i)), "%s %s: %w", d.kind, d.id, err)
		}
		volumes = append(volumes, read[1:]...)
		volumes[i] = read[0]
		holder["volumes"] = volumes
	}
	return nil
}

// readVolume returns at least one volume with the content of a file or folder.
func (d definition) readVolume(volume map[string]any, file string, left *fileBudget) (read []any, err error) {
	if volume["content"] != nil {
		return nil, errors.New("a volume can have either file or content")
	}
	info, err := os.Stat(file)
	if err != nil {
		return nil, err
	}
	add := func(file string) (map[string]any, error) {
		added := maps.Clone(volume)
		delete(added, "file")
		if info, err := os.Stat(file); err == nil && info.Mode()&0o100 != 0 && added["permissions"] == nil {
			added["permissions"] = "0555"
		}
		content, err := left.read(file)
		added["content"], read = content, append(read, added)
		return added, err
	}
	switch {
	case !info.IsDir():
		_, err := add(file)
		return read, err
	case d.kind == pod:
		return nil, fmt.Errorf("%s is a folder, but a volume of a pod can only be one file", file)
	case contains(file, d.source.path):
		return nil, fmt.Errorf("the folder %s contains this definition; move the configuration files to a folder of their own", file)
	}
	target, _ := volume["containerPath"].(string)
	err = fs.WalkDir(os.DirFS(file), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		added, err := add(filepath.Join(file, name))
		added["containerPath"] = path.Join(target, name)
		return err
	})
	if err == nil && len(read) == 0 {
		err = fmt.Errorf("the folder %s contains no files", file)
	}
	return read, err
}

// fileBudget is what a definition may still read.
type fileBudget struct{ files, bytes int }

func newFileBudget() *fileBudget { return &fileBudget{secrets.MaxFiles, secrets.MaxFileBytes} }

func (b *fileBudget) read(file string) (string, error) {
	if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is not a regular file", file)
	}
	opened, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer opened.Close()
	content, err := io.ReadAll(io.LimitReader(opened, int64(b.bytes)+1))
	b.files, b.bytes = b.files-1, b.bytes-len(content)
	switch {
	case err != nil:
		return "", err
	case b.files < 0 || b.bytes < 0:
		return "", fmt.Errorf("%s %w", file, secrets.ErrFilesTooLarge)
	case !utf8.Valid(content):
		return "", fmt.Errorf("%s is not text in UTF-8; put it into an image, or store it with `troupe secret set NAME --file=FILE`", file)
	}
	return string(content), nil
}

// contains reports whether a path is a file, or a folder above it. The path can contain wildcards.
func contains(pattern, file string) bool {
	pattern, _ = filepath.Abs(pattern)
	file, _ = filepath.Abs(file)
	for ; file != filepath.Dir(file); file = filepath.Dir(file) {
		if matches, _ := filepath.Match(pattern, file); matches || pattern == file {
			return true
		}
	}
	return false
}

// configurationFiles returns the files and folders that the volumes in documents name. A variable in a path becomes a
// wildcard, so that the files for its other values are included.
func configurationFiles(documents []source) (patterns []string) {
	var search func(from source, node *yaml.Node)
	search = func(from source, node *yaml.Node) {
		if node = resolved(node); node.Kind == yaml.MappingNode {
			if folder, found := from.sourceFolder(node); found {
				patterns = append(patterns, folder)
			}
			if volumes := member(node, "volumes"); volumes != nil && volumes.Kind == yaml.SequenceNode {
				for _, volume := range volumes.Content {
					if volume = resolved(volume); volume.Kind == yaml.MappingNode && member(volume, "file") != nil {
						file := member(volume, "file")
						patterns = append(patterns, from.resolve(reference().ReplaceAllString(file.Value, "*")))
					}
				}
			}
		}
		for _, part := range node.Content {
			search(from, part)
		}
	}
	for _, document := range documents {
		search(document, document.node)
	}
	return patterns
}

// isDefinition reports whether a document has the form of a definition. Such a document is never skipped because of a
// wildcard or a folder, since --prune would then remove what it defines.
func (s source) isDefinition() bool {
	node := resolved(s.node)
	if node.Kind == yaml.SequenceNode && len(node.Content) > 0 {
		node = resolved(node.Content[0])
	}
	has := func(names ...string) bool {
		return node.Kind == yaml.MappingNode && slices.ContainsFunc(names, func(name string) bool { return member(node, name) != nil })
	}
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
