package document

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Search returns the files among some paths, and those with definitions in the folders and their subfolders. A file that several
// paths contain is listed once. The path "-" stands for the standard input.
func Search(paths []string) ([]string, error) {
	search := fileSearch{seen: map[string]bool{}}
	for _, path := range paths {
		if err := search.add(path, true); err != nil {
			return nil, err
		}
	}
	return search.files, nil
}

// extensions are those of the files that are read in folders.
var extensions = []string{".json", ".yaml", ".yml"}

// fileSearch collects the files with definitions.
type fileSearch struct {
	files []string
	seen  map[string]bool // files and folders, by their paths without links
}

// add adds a file, or the definition files in a folder. It follows links, and skips hidden files and folders. given means
// that the user has named the path, whose extension is irrelevant then.
func (s *fileSearch) add(path string, given bool) error {
	isFolder := false
	if path != "-" {
		info, err := os.Stat(path)
		if target, noLink := os.Readlink(path); errors.Is(err, fs.ErrNotExist) && noLink == nil {
			// It may stand for definitions, which --prune would remove.
			return fmt.Errorf("%s is a link to %s, which doesn't exist; correct or remove it", path, target)
		}
		if err != nil {
			return err
		}
		isFolder = info.IsDir()
	}
	if !given && !isFolder && !slices.Contains(extensions, strings.ToLower(filepath.Ext(path))) {
		return nil
	}
	identity, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	if real, err := filepath.EvalSymlinks(identity); err == nil { // Pipes and the input have no such path.
		identity = real
	}
	if s.seen[identity] {
		return nil
	}
	s.seen[identity] = true
	if !isFolder {
		s.files = append(s.files, path)
		return nil
	}
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		if err == nil && !strings.HasPrefix(entry.Name(), ".") {
			err = s.add(filepath.Join(path, entry.Name()), false)
		}
	}
	return err
}
