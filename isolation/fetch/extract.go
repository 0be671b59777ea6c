package fetch

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ulikunitz/xz"

	"github.com/troupe-project/troupe/isolation/internal/untar"
)

// archives contains the file name extensions of archives. Other files that end with .gz are single compressed files.
var archives = []string{".tar", ".tgz", ".tar.gz", ".tbz2", ".tar.bz2", ".txz", ".tar.xz", ".zip"}

// compressions contains the supported formats with their first bytes.
var compressions = []struct {
	magic string
	open  func(io.Reader) (io.Reader, error)
}{
	{"\x1f\x8b", func(r io.Reader) (io.Reader, error) { return gzip.NewReader(r) }},
	{"BZh", func(r io.Reader) (io.Reader, error) { return bzip2.NewReader(r), nil }},
	{"\xfd7zXZ\x00", func(r io.Reader) (io.Reader, error) { return xz.NewReader(r) }},
}

func isArchive(name string) bool {
	return slices.ContainsFunc(archives, func(ending string) bool { return strings.HasSuffix(name, ending) })
}

func isExtractable(name string) bool { return isArchive(name) || strings.HasSuffix(name, ".gz") }

// extract extracts an archive or a single compressed file to the top-level directory of the sandbox.
func extract(ctx context.Context, archive *os.File, name string, into sandbox) error {
	into.writeMessage(fmt.Sprintf("Extracting '%s'", name))
	var err error
	if isArchive(name) {
		err = extractArchive(ctx, archive, into)
	} else {
		err = extractGzip(ctx, archive, name, into)
	}
	if err != nil {
		return fmt.Errorf("extract '%s': %w", name, err)
	}
	return nil
}

// extractGzip decompresses a file and removes the extension from its name.
func extractGzip(ctx context.Context, archive *os.File, name string, into sandbox) error {
	content, err := gzip.NewReader(archive)
	if err != nil {
		return err
	}
	name = strings.TrimSuffix(filepath.Base(name), ".gz")
	if name == "" {
		return errors.New("the file name consists only of the extension")
	}
	return into.write(ctx, name, 0o644, content)
}

// extractArchive determines the format from the content, like Mesos. Many files named .tar.gz are in fact plain tar
// archives, because a program has already decompressed them.
func extractArchive(ctx context.Context, archive *os.File, into sandbox) error {
	to := unpacker{into, map[string]time.Time{}}
	if isTar(archive) {
		return extractTar(ctx, archive, to)
	}
	start := make([]byte, 6)
	if _, err := archive.ReadAt(start, 0); err != nil && err != io.EOF {
		return err
	}
	for _, compression := range compressions {
		if bytes.HasPrefix(start, []byte(compression.magic)) {
			content, err := compression.open(archive)
			if err != nil {
				return err
			}
			return extractTar(ctx, content, to)
		}
	}
	return extractZip(ctx, archive, to)
}

// isTar reports whether the file is a tar archive or empty. Call it before checking other formats. A tar archive begins
// with a file name, which can look like another format, and can end with a zip archive.
func isTar(archive *os.File) bool {
	_, err := tar.NewReader(io.NewSectionReader(archive, 0, math.MaxInt64)).Next()
	return err == nil || err == io.EOF
}

func extractTar(ctx context.Context, archive io.Reader, to unpacker) error {
	err := untar.Each(archive, func(header *tar.Header, content io.Reader) error { return extractTarEntry(ctx, header, content, to) })
	if err != nil {
		return err
	}
	return to.finish()
}

// volumeLabel is the type of the entry that GNU tar creates for --label.
const volumeLabel = 'V'

func extractTarEntry(ctx context.Context, header *tar.Header, content io.Reader, to unpacker) error {
	name, err := entryName(header.Name)
	if err != nil {
		return err
	}
	switch header.Typeflag {
	case tar.TypeDir:
		return to.folder(name, header.FileInfo())
	case tar.TypeReg, tar.TypeGNUSparse:
		return to.file(ctx, name, header.FileInfo(), content)
	case tar.TypeSymlink:
		return to.link(name, header.Linkname)
	case tar.TypeLink:
		existing, err := entryName(header.Linkname)
		if err != nil {
			return err
		}
		return to.hardLink(name, existing)
	case tar.TypeXGlobalHeader, volumeLabel:
		return nil // a comment, such as the commit ID from git archive
	case tar.TypeFifo:
		to.writeMessage(fmt.Sprintf("Skipping named pipe '%s'", name))
		return nil
	}
	return fmt.Errorf("unsupported type '%c'", header.Typeflag)
}

func extractZip(ctx context.Context, archive *os.File, to unpacker) error {
	info, err := archive.Stat()
	if err != nil {
		return err
	}
	reader, err := zip.NewReader(archive, info.Size())
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) { // entryName checks the path of each entry.
		return fmt.Errorf("not a tar archive; read as zip: %w", err)
	}
	for _, entry := range reader.File {
		if err := extractZipEntry(ctx, entry, to); err != nil {
			return fmt.Errorf("entry %.200q: %w", entry.Name, err)
		}
	}
	return to.finish()
}

func extractZipEntry(ctx context.Context, entry *zip.File, to unpacker) error {
	name, err := entryName(entry.Name)
	if err != nil {
		return err
	}
	if entry.Mode().IsDir() {
		return to.folder(name, entry.FileInfo())
	}
	content, err := entry.Open()
	if err != nil {
		return err
	}
	defer content.Close()
	switch {
	case entry.Mode().IsRegular():
		return to.file(ctx, name, entry.FileInfo(), content)
	case entry.Mode()&os.ModeSymlink != 0:
		const longest = 4096 // PATH_MAX
		target, err := io.ReadAll(io.LimitReader(content, longest))
		if err != nil {
			return err
		}
		return to.link(name, string(target))
	}
	return fmt.Errorf("unsupported file mode %s", entry.Mode())
}

// ErrUnsafeArchive means that an entry of an archive refers to a path outside the sandbox.
var ErrUnsafeArchive = errors.New("path is outside the sandbox")

// unpacker creates the entries of an archive in a sandbox. It is independent of the archive's format.
type unpacker struct {
	sandbox
	// folders maps directories to their modification times. They are set at the end, because creating files changes
	// them.
	folders map[string]time.Time
}

// folder creates a directory. As in Mesos, an existing directory keeps its mode, because it can be a volume.
func (u unpacker) folder(name string, info os.FileInfo) error {
	if name == "." {
		return nil // Don't change the sandbox itself.
	}
	u.folders[name] = info.ModTime()
	return u.makeFolder(name, permissions(info)|0o700)
}

func (u unpacker) file(ctx context.Context, name string, info os.FileInfo, content io.Reader) error {
	if err := u.write(ctx, name, permissions(info), content); err != nil {
		return err
	}
	return u.setChanged(name, info.ModTime())
}

// finish sets the modification times of directories. Call it after all entries were created.
func (u unpacker) finish() error {
	for name, changed := range u.folders {
		if err := u.setChanged(name, changed); err != nil {
			return err
		}
	}
	return nil
}

func (u unpacker) setChanged(name string, changed time.Time) error {
	return u.root.Chtimes(name, time.Time{}, changed) // The zero time leaves the access time unchanged.
}

// entryName returns the path in the sandbox for an entry of an archive. As in Mesos, absolute names are relative to the
// sandbox. Names that lead out of the sandbox are rejected.
func entryName(name string) (string, error) {
	name = filepath.Clean(strings.TrimLeft(name, "/"))
	if !filepath.IsLocal(name) || strings.Contains(name, "\x00") {
		return "", ErrUnsafeArchive
	}
	return name, nil
}

// permissions returns the permissions for an entry. As in Mesos, the usual umask applies, and bits such as set-user-ID
// are removed. The owner always gets read and write access.
func permissions(info os.FileInfo) os.FileMode { return info.Mode().Perm()&^0o022 | 0o600 }
