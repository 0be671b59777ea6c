package document

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"unicode/utf8"

	"github.com/troupe-project/troupe/messages/secrets"
)

// InlineFiles replaces the field `file` by `content` in each volume of holder, which is a container or a pod. A folder becomes one volume
// for each of its files. The additional volumes come last, so that the others keep their indexes. After an error, failed is the index of
// the volume that caused it.
func (s Source) InlineFiles(holder map[string]any, isPod bool) (failed int, err error) {
	volumes, _ := holder["volumes"].([]any)
	left := newFileBudget()
	for i := range len(volumes) {
		volume, _ := volumes[i].(map[string]any)
		file, isFile := volume["file"].(string)
		if !isFile {
			continue
		}
		read, err := s.readVolume(volume, s.Resolve(file), isPod, left)
		if err != nil {
			return i, err
		}
		volumes = append(volumes, read[1:]...)
		volumes[i] = read[0]
		holder["volumes"] = volumes
	}
	return 0, nil
}

// CheckFiles returns an error unless a file, or the files in a folder, can be part of an app in the document.
func (s Source) CheckFiles(path string) error {
	_, err := s.readVolume(map[string]any{}, path, false, newFileBudget())
	return err
}

// readVolume returns at least one volume with the content of a file or folder.
func (s Source) readVolume(volume map[string]any, file string, isPod bool, left *fileBudget) (read []any, err error) {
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
	case isPod:
		return nil, fmt.Errorf("%s is a folder, but a volume of a pod can only be one file", file)
	case Contains(file, s.Path):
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

// fileBudget counts the files and bytes that a definition may still read.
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

// Contains reports whether a path is a file, or a folder above it. The path can contain wildcards.
func Contains(pattern, file string) bool {
	pattern, _ = filepath.Abs(pattern)
	file, _ = filepath.Abs(file)
	for ; file != filepath.Dir(file); file = filepath.Dir(file) {
		if matches, _ := filepath.Match(pattern, file); matches || pattern == file {
			return true
		}
	}
	return false
}
