package compose

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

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

// addImplicitFiles adds the files that Compose would read without being told: the files in COMPOSE_FILE, or else the override file. It does
// this only if the user has named a single file with a standard name, such as compose.yaml.
func (p *Project) addImplicitFiles(environment types.Mapping) (err error) {
	path := p.documents[0].Path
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
			p.Notes = append(p.Notes, "COMPOSE_FILE selects the files "+strings.Join(paths, ", "))
			if p.documents, err = ReadFiles(paths, nil); err != nil {
				return fmt.Errorf("COMPOSE_FILE: %w", err)
			}
			return nil
		}
		p.warnOnce(fmt.Sprintf("COMPOSE_FILE=%s is ignored, because it is not the project of %s; to use its files, name them in the command", list, path))
	}
	for _, extension := range []string{".yaml", ".yml"} {
		if override := filepath.Join(folder, name+".override"+extension); exists(override) {
			p.Notes = append(p.Notes, override+" is included, as with Docker Compose")
			more, err := readAll([]string{override}, nil)
			p.documents = append(p.documents, more...)
			return err
		}
	}
	return nil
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
