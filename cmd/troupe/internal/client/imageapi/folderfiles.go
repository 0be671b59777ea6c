package imageapi

import (
	"archive/tar"
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/pattern"
)

// Folder is a folder that becomes a layer. All deployers of its group can read the result, so it omits the user's credentials.
type Folder struct {
	Path string
	// Credential is the file of the credential in use, which need not be a token. It can be nil.
	Credential fs.FileInfo
	// Log receives a warning about the omitted files.
	Log io.Writer
}

// write also omits .git. The user of the image is unknown, so all users get the owner's permissions.
func (f Folder) write(ctx context.Context, out *tar.Writer) error {
	top := f.Path + string(filepath.Separator) // It can be a link.
	var omitted []string
	err := filepath.WalkDir(top, func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() && entry.Name() == ".git" {
			return cmp.Or(err, fs.SkipDir)
		}
		info, infoErr := entry.Info()
		name, err := filepath.Rel(top, file)
		if err = cmp.Or(infoErr, err); err != nil {
			return err
		}
		if name = filepath.ToSlash(name); !isPrivateSetting(name, info) && !f.isCredential(file, info) {
			return writeEntry(ctx, out, file, name, info)
		}
		if omitted = append(omitted, name); entry.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	f.warn(omitted)
	return cmp.Or(err, out.Close())
}

// isPrivateSetting reports whether a file is hidden and closed to other users, as .ssh, .netrc and Troupe's contexts are.
func isPrivateSetting(name string, info fs.FileInfo) bool {
	return name != "." && strings.Contains("/"+name, "/.") && info.Mode().Perm()&0o044 == 0
}

// token matches what `troupe token create` prints.
var token = pattern.Of(`\btroupe_[a-z2-7]{26}\b`)

// isCredential reports whether a file is the credential in use, or is small and contains a token.
func (f Folder) isCredential(file string, info fs.FileInfo) bool {
	const maxSize = 1 << 10
	if os.SameFile(info, f.Credential) {
		return true
	}
	if !info.Mode().IsRegular() || info.Size() > maxSize {
		return false
	}
	content, _ := os.ReadFile(file) // writeEntry reports the error.
	return token().Match(content)
}

func writeEntry(ctx context.Context, out *tar.Writer, file, name string, info fs.FileInfo) (err error) {
	if strings.HasPrefix(path.Base(name), ".wh.") {
		return fmt.Errorf("%s: in an image, names that begin with .wh. mark deleted files; rename it", cli.Printable(name))
	}
	header := &tar.Header{Name: path.Join(UploadPath[1:], name), Mode: int64(info.Mode().Perm()>>6) * 0o111, ModTime: info.ModTime()}
	header.Format = tar.FormatPAX // Other formats round the time to seconds.
	switch info.Mode().Type() {
	case fs.ModeDir:
		header.Typeflag = tar.TypeDir
	case fs.ModeSymlink:
		header.Typeflag = tar.TypeSymlink
		header.Linkname, err = os.Readlink(file)
	case 0:
		header.Typeflag, header.Size = tar.TypeReg, info.Size()
	default:
		return fmt.Errorf("%s is not a file, a folder or a link", cli.Printable(name))
	}
	if err = cmp.Or(err, out.WriteHeader(header)); err != nil || header.Size == 0 {
		return err
	}
	content, err := os.Open(file)
	if err != nil {
		return err
	}
	defer content.Close()
	_, err = io.CopyN(out, cancelable{ctx, content}, header.Size)
	return err
}

func (f Folder) warn(omitted []string) {
	const maxNames = 10
	if len(omitted) == 0 {
		return
	}
	names := strings.Join(omitted[:min(len(omitted), maxNames)], ", ")
	if more := len(omitted) - maxNames; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	fmt.Fprintf(f.Log, "warning: the group's deployers can read an upload, so it omits credentials, and hidden files that only you can read: %s; "+
		"use --env_secret, or `chmod -R g+rX` for a file that isn't secret\n", cli.Printable(names))
}
