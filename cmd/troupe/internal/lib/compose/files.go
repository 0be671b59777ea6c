package compose

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/document"
)

// This file finds the files of a project.

// IsCompose reports whether a document is a Compose file.
func IsCompose(doc document.Source) bool {
	return document.HasAny(doc.Node, "services", "include") && !document.HasAny(doc.Node, "id")
}

// ReadFiles returns the documents of files, of which later ones override earlier ones.
func ReadFiles(paths []string, input io.Reader) ([]document.Source, error) {
	if i := slices.IndexFunc(paths, isFolder); i >= 0 {
		return nil, fmt.Errorf("%s is a folder; name the Compose file in it", paths[i])
	}
	documents, err := readAll(paths, input)
	if err == nil && len(documents) == 0 {
		err = fmt.Errorf("%s: no services; expected a Compose file", document.NameOf(paths[0]))
	}
	return documents, err
}

func readAll(paths []string, input io.Reader) (all []document.Source, err error) {
	files, err := document.Search(paths)
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		documents, err := document.Read(file, input)
		if err != nil {
			return nil, err
		}
		all = append(all, documents...)
	}
	return all, nil
}

// ImpliedFiles returns the files that the command of 0.4.0 read instead of a single file with a standard name: those in COMPOSE_FILE, or
// else the file and its override. It returns nil if that command read only the named files.
func (p *Project) ImpliedFiles() []string {
	path, environment := p.documents[0].Path, p.model.Environment
	folder, name := filepath.Dir(path), strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
	if p.options.ByFlag || p.documents[len(p.documents)-1].Path != path || name != "compose" && name != "docker-compose" {
		return nil
	}
	if list := environment["COMPOSE_FILE"]; list != "" {
		paths := strings.Split(list, cmp.Or(environment["COMPOSE_PATH_SEPARATOR"], string(os.PathListSeparator)))
		for i, listed := range paths {
			if !filepath.IsAbs(listed) {
				paths[i] = filepath.Join(folder, listed)
			}
		}
		// The folder of the first file is that of the project.
		if isSameFile(filepath.Dir(paths[0]), folder) && slices.ContainsFunc(paths, func(listed string) bool { return isSameFile(listed, path) }) {
			return paths
		}
	}
	for _, extension := range []string{".yaml", ".yml"} {
		if override := filepath.Join(folder, name+".override"+extension); exists(override) {
			return []string{path, override}
		}
	}
	return nil
}

// CompareWith translates other files for the same cluster, and returns their group, and whether their result differs. Invalid files
// differ. Call it right after Translate.
func (p *Project) CompareWith(ctx context.Context, paths []string) (group string, differs bool) {
	documents, err := ReadFiles(paths, nil)
	if err != nil {
		return p.Group, true
	}
	other, err := Load(ctx, documents, p.options)
	if err == nil {
		err = other.Translate(p.existing)
	}
	result := func(of *Project) []any {
		all := []any{of.SecretValues}
		for _, one := range slices.Concat(of.Apps, of.Jobs) {
			all = append(all, one.Fields)
		}
		return all
	}
	return cmp.Or(other.Group, p.Group), err != nil || !reflect.DeepEqual(result(p), result(other))
}

func isSameFile(a, b string) bool {
	first, err := os.Stat(a)
	second, otherErr := os.Stat(b)
	return err == nil && otherErr == nil && os.SameFile(first, second)
}

// MainFileOf returns the Compose file that an override file belongs to. For any other file, it returns path.
func MainFileOf(path string) string {
	if name, overrides := strings.CutSuffix(strings.TrimSuffix(path, filepath.Ext(path)), "compose.override"); overrides {
		for _, extension := range []string{".yaml", ".yml"} {
			if main := name + "compose" + extension; exists(main) {
				return main
			}
		}
	}
	return path
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
