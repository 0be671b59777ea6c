package lbsocket

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSocket(t *testing.T) {
	dir, other := filepath.Join(t.TempDir(), strings.Repeat("long", 40)), t.TempDir()
	listener, err := Listen(dir)
	if err != nil {
		t.Fatal(err)
	}
	if connection, err := Dial(t.Context(), dir); err != nil {
		t.Error(err)
	} else {
		connection.Close()
	}
	if err := os.Symlink(filepath.Join(dir, name), filepath.Join(other, name)); err != nil {
		t.Fatal(err)
	}
	if _, err := Dial(t.Context(), other); err == nil {
		t.Error("Dial follows a symbolic link")
	}
	listener.Close()
	if _, err := Dial(t.Context(), dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("after the end of the listener: %v", err)
	}
}
