package content

import (
	"errors"
	"io"
	"os"
	"testing"
	"time"
)

func pack(t *testing.T, changes ...error) Image {
	t.Helper()
	files, err := List(".")
	if err := errors.Join(append(changes, err)...); err != nil {
		t.Fatal(err)
	}
	image, err := files.Pack([]MountPoint{{Path: "uploads/new"}, {Path: "key", IsFile: true}, {Path: "link/below"}})
	if err != nil {
		t.Fatal(err)
	}
	return image
}

// Another digest for the same files would restart all their services after an upgrade of the command.
func TestDigest(t *testing.T) {
	const released = "sha256:b032704b059007d36e8b39fdff4df09e9e719570f5afb56bfa05a4c1dbec90e1"
	t.Chdir(t.TempDir())
	first := pack(t, os.Mkdir("empty", 0o700), os.WriteFile("größe", []byte("one"), 0o644), os.Symlink("empty", "link"))
	if first.Digest() != released {
		t.Errorf("got %s, want %s", first.Digest(), released)
	}
	if pack(t, os.Chtimes("größe", time.Time{}, time.Unix(1, 0)), os.Chmod("größe", 0o660), os.MkdirAll(".git/refs", 0o700)).Digest() != first.Digest() {
		t.Error("another checkout has another digest")
	}
	edited := pack(t, os.WriteFile("größe", []byte("two"), 0o644))
	if edited.Digest() == first.Digest() || pack(t, os.Chmod("größe", 0o700)).Digest() == edited.Digest() {
		t.Error("a change keeps the digest")
	}
	if first.WriteLayer(io.Discard) == nil {
		t.Error("the layer of the first image is written with other files")
	}
}
