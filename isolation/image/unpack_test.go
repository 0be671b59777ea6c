package image

import (
	"archive/tar"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// unpacked unpacks a layer to a new directory.
func unpacked(t *testing.T, entries ...*imagetest.Entry) (folder string, err error) {
	t.Helper()
	hosttest.NeedRoot(t, "to unpack images")
	content, err := imagetest.Layer(t, entries...).Uncompressed()
	if err != nil {
		t.Fatal(err)
	}
	defer content.Close()
	folder = t.TempDir()
	return folder, unpackLayer(content, folder)
}

// describe returns the type, mode, owner, device number, time and extended attributes of a file.
func describe(t *testing.T, path string) string {
	t.Helper()
	var status unix.Stat_t
	if err := unix.Lstat(path, &status); err != nil {
		return err.Error()
	}
	text := fmt.Sprintf("%o %d:%d %d:%d %d", status.Mode, status.Uid, status.Gid, unix.Major(status.Rdev), unix.Minor(status.Rdev), status.Mtim.Sec)
	for _, name := range []string{"user.note", "trusted.overlay.opaque"} {
		value := make([]byte, 10)
		if n, err := unix.Lgetxattr(path, name, value); err == nil {
			text += " " + name + "=" + string(value[:n])
		}
	}
	return text
}

func TestUnpackAttributes(t *testing.T) {
	const changed = 1_600_000_000
	entry := func(name string, kind byte, mode int64, user, group int) *imagetest.Entry {
		return &imagetest.Entry{Header: tar.Header{Name: name, Typeflag: kind, Mode: mode, Uid: user, Gid: group, ModTime: time.Unix(changed, 0)}}
	}
	link, hard, device, noted := entry("link", tar.TypeSymlink, 0o777, 7, 8), entry("hard", tar.TypeLink, 0o644, 0, 0), entry("device", tar.TypeChar, 0o660, 0, 5), entry("noted", tar.TypeReg, 0o600, 1, 2)
	link.Linkname, hard.Linkname, device.Devmajor, device.Devminor = "missing", "setuid", 1, 3
	noted.PAXRecords, noted.Content = map[string]string{"SCHILY.xattr.user.note": "x"}, strings.Repeat("long ", 100_000)
	folder, err := unpacked(t, entry("shared/", tar.TypeDir, 0o2775, 0, 50), entry("shared/file", tar.TypeReg, 0o666, 0, 0), entry("closed/", tar.TypeDir, 0o1500, 3, 4),
		entry("closed/in", tar.TypeReg, 0, 0, 0), entry("setuid", tar.TypeReg, 0o4755, 9, 9), link, hard, device, noted, entry("pipe", tar.TypeFifo, 0o622, 0, 0),
		entry("/implied/deep/file", tar.TypeReg, 0o644, 0, 0), entry("twice", tar.TypeReg, 0o644, 0, 0), entry("twice/", tar.TypeDir, 0o700, 0, 0))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"shared": "42775 0:50", "shared/file": "100666 0:0", "closed": "41500 3:4", "closed/in": "100000 0:0", "setuid": "104755 9:9", "hard": "104755 9:9",
		"link": "120777 7:8", "pipe": "10622 0:0", "implied/deep/file": "100644 0:0", "twice": "40700 0:0",
	} {
		if got := describe(t, filepath.Join(folder, name)); got != fmt.Sprintf("%s 0:0 %d", want, changed) {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
	for name, want := range map[string]string{
		"device": fmt.Sprintf("20660 0:5 1:3 %d", changed), "noted": fmt.Sprintf("100600 1:2 0:0 %d user.note=x", changed),
	} {
		if got := describe(t, filepath.Join(folder, name)); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
	if content, err := os.ReadFile(filepath.Join(folder, "noted")); err != nil || string(content) != noted.Content {
		t.Errorf("%d bytes, want %d (%v)", len(content), len(noted.Content), err)
	}
	if target, err := os.Readlink(filepath.Join(folder, "link")); err != nil || target != "missing" {
		t.Errorf("link target %q, %v", target, err)
	}
}

func TestInvalidLayers(t *testing.T) {
	loop := []*imagetest.Entry{imagetest.Link("a", "b"), imagetest.Link("b", "a"), imagetest.File("a/file", "")}
	strange := imagetest.File("strange", "")
	strange.Typeflag = 'Z'
	for want, entries := range map[string][]*imagetest.Entry{
		`"../out": path is outside the image`:         {imagetest.File("../out", "")},
		`"a/file": too many levels of symbolic links`: loop,
		`"file/below": not a directory`:               {imagetest.File("file", ""), imagetest.File("file/below", "")},
		`"d/.wh.": invalid whiteout`:                  {imagetest.File("d/.wh.", "")},
		`"strange": unsupported file type 'Z'`:        {strange},
	} {
		if _, err := unpacked(t, entries...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}
