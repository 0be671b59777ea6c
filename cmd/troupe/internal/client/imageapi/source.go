package imageapi

import (
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"sync"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// Source is an image on this computer.
type Source struct {
	// id is the image's ID in its engine; empty for a file.
	id string
	// open isn't called if the cluster has the image with that ID. The archive can lack the layers that are stored.
	open func(isStored func(diffID v1.Hash) bool) (archive, error)
}

// source returns a source that saves the whole image.
func (e engine) source(ctx context.Context, image localImage, files *Scratch) Source {
	id := image.id.String()
	save := sync.OnceValues(func() (archive, error) {
		// Podman opens /dev/stdout again, so it gets a pipe instead of the deleted file.
		return files.archive(func(out io.Writer) error { return e.run(ctx, io.MultiWriter(out), "save", "--", id) })
	})
	return Source{id, func(func(v1.Hash) bool) (archive, error) { return save() }}
}

// FindSource interprets the flag --from.
func FindSource(ctx context.Context, from string, stdin io.Reader, files *Scratch) (Source, error) {
	info, err := os.Stat(from)
	switch {
	case from == "-":
		return fileSource("standard input", stdin, files)
	case err == nil && !info.IsDir():
		file, err := os.Open(from)
		if err != nil {
			return Source{}, err
		}
		files.atEnd(func() { file.Close() })
		return fileSource(from, file, files)
	case !isPath(from):
		return EngineSource(ctx, from, files)
	case err == nil:
		return Source{}, fmt.Errorf("%s is a folder; name an archive, or use --build for source code", from)
	}
	return Source{}, err
}

func isPath(text string) bool {
	return strings.IndexAny(text, "./~") == 0 || strings.Contains(text, `\`) || strings.Contains(text+".", ".tar.") || strings.HasSuffix(text, ".tgz")
}

// EngineSource returns the source for an image in the user's engine.
func EngineSource(ctx context.Context, image string, files *Scratch) (Source, error) {
	e, err := findEngine()
	if err != nil {
		return Source{}, err
	}
	local, err := e.inspect(ctx, image)
	return e.source(ctx, local, files), err
}

// fileSource reads a plain file in place, and copies pipes and compressed files.
func fileSource(name string, input io.Reader, files *Scratch) (Source, error) {
	plain, mediaType, err := decompress(input)
	if err != nil {
		return Source{}, fmt.Errorf("%s: %w", name, err)
	}
	defer plain.Close()
	var content archive
	if file, isFile := input.(*os.File); isFile && mediaType == types.OCIUncompressedLayer && isRegular(file) {
		content, err = readArchive(file)
	} else {
		content, err = files.archive(func(out io.Writer) error {
			_, err := io.Copy(out, plain)
			return err
		})
	}
	if err != nil {
		return Source{}, fmt.Errorf("%s: %w", name, err)
	}
	return Source{open: func(func(v1.Hash) bool) (archive, error) { return content, nil }}, nil
}

func isRegular(file *os.File) bool {
	info, err := file.Stat()
	return err == nil && info.Mode().IsRegular()
}

// Scratch contains temporary files until close is called.
type Scratch struct{ cleanups []func() }

func (s *Scratch) atEnd(cleanup func()) { s.cleanups = append(s.cleanups, cleanup) }

// Close removes the temporary files.
func (s *Scratch) Close() {
	for _, cleanup := range s.cleanups {
		cleanup()
	}
}

func (s *Scratch) create() (file *os.File, err error) {
	if runtime.GOOS == "linux" && os.Getenv("TMPDIR") == "" { // /tmp is often in memory.
		file, _ = os.CreateTemp("/var/tmp", "troupe-image-")
	}
	if file == nil {
		if file, err = os.CreateTemp("", "troupe-image-"); err != nil {
			return nil, err
		}
	}
	s.atEnd(func() { file.Close() })
	if os.Remove(file.Name()) != nil { // A killed command leaves nothing behind, except on Windows.
		s.atEnd(func() { os.Remove(file.Name()) })
	}
	return file, nil
}

// archive returns the archive that a function writes.
func (s *Scratch) archive(write func(io.Writer) error) (archive, error) {
	file, err := s.create()
	if err == nil {
		err = write(file)
	}
	if err != nil {
		return nil, err
	}
	return readArchive(file)
}
