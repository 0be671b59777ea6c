package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// member is a file for an archive. Only its content comes from the disk, so that archives are reproducible.
type member struct {
	name, path string
	mode       fs.FileMode
}

// membersOf returns the files below a directory in lexical order.
func membersOf(dir string) (members []member, err error) {
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			members = append(members, member{name, filepath.Join(dir, name), 0o644})
		}
		return err
	})
	return members, err
}

// archiveFormat writes an archive in which all members have the same modification time.
type archiveFormat func(out io.Writer, members []member, date time.Time) error

func writeFile(path string, format archiveFormat, members []member, date time.Time) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(format(file, members, date), file.Close())
}

func writeTar(out io.Writer, members []member, date time.Time) error {
	archive := tar.NewWriter(out)
	for _, one := range members {
		content, err := os.ReadFile(one.path)
		if err != nil {
			return err
		}
		if err := archive.WriteHeader(&tar.Header{Name: one.name, Mode: int64(one.mode), Size: int64(len(content)), ModTime: date}); err != nil {
			return err
		}
		if _, err := archive.Write(content); err != nil {
			return err
		}
	}
	return archive.Close()
}

func writeTarGz(out io.Writer, members []member, date time.Time) error {
	compressed := gzip.NewWriter(out)
	return errors.Join(writeTar(compressed, members, date), compressed.Close())
}

func writeZip(out io.Writer, members []member, date time.Time) error {
	archive := zip.NewWriter(out)
	for _, one := range members {
		content, err := os.ReadFile(one.path)
		if err != nil {
			return err
		}
		header := &zip.FileHeader{Name: one.name, Method: zip.Deflate, Modified: date.UTC()}
		header.SetMode(one.mode)
		file, err := archive.CreateHeader(header)
		if err != nil {
			return err
		}
		if _, err := file.Write(content); err != nil {
			return err
		}
	}
	return archive.Close()
}

// extract writes the files of a tar archive to a directory, with the modes 644 and 755 regardless of the umask.
func extract(archive []byte, dir string) error {
	for reader := tar.NewReader(bytes.NewReader(archive)); ; {
		header, err := reader.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case header.Typeflag == tar.TypeDir || header.Typeflag == tar.TypeXGlobalHeader:
			continue
		case header.Typeflag != tar.TypeReg || !filepath.IsLocal(header.Name):
			return fmt.Errorf("%s is not a regular file in the archive's directory", header.Name)
		}
		content, err := io.ReadAll(reader)
		if err != nil {
			return err
		}
		path, mode := filepath.Join(dir, header.Name), fs.FileMode(0o644)
		if header.Mode&0o100 != 0 {
			mode = 0o755
		}
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, mode), os.Chmod(path, mode)); err != nil {
			return err
		}
	}
}
