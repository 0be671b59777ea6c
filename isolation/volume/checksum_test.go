package volume_test

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/troupe-project/troupe/isolation/volume"
)

func unpackInTemporary(t *testing.T, archive []byte) (directory string, err error) {
	t.Helper()
	directory = t.TempDir()
	root, err := os.OpenRoot(directory)
	must(t, err)
	defer root.Close()
	return directory, volume.Unpack(root, bytes.NewReader(archive), false)
}

// testdata/archive1.tar was written by Pack, and has the files a and b.
func TestDamagedArchivesAreRefused(t *testing.T) {
	own, err := os.ReadFile("testdata/archive1.tar")
	must(t, err)
	directory, err := unpackInTemporary(t, own)
	must(t, err)
	if content, err := os.ReadFile(filepath.Join(directory, "b")); err != nil || !bytes.Equal(content, bytes.Repeat([]byte("b"), 2048)) {
		t.Fatalf("got %q, %v", content, err)
	}
	for offset := 0; offset < len(own); offset += 512 {
		for _, length := range []int{512, 1024, len(own)} {
			damaged := bytes.Clone(own)
			clear(damaged[offset:min(offset+length, len(own))])
			if _, err := unpackInTemporary(t, damaged); !errors.Is(err, fs.ErrInvalid) && !bytes.Equal(damaged, own) {
				t.Errorf("%d zeros at offset %d: got %v", length, offset, err)
			}
		}
	}

	foreign, err := exec.Command("tar", "--create", "--format=ustar", "--directory="+directory, "a", "b").Output()
	must(t, err)
	_, err = unpackInTemporary(t, foreign)
	must(t, err)
	const secondHeader = 512 + 2048
	withoutHeader := bytes.Clone(foreign)
	clear(withoutHeader[secondHeader : secondHeader+1024])
	for name, damaged := range map[string][]byte{
		"zeroed header":        withoutHeader,
		"interrupted download": append(bytes.Clone(foreign[:secondHeader]), make([]byte, 2<<20)...),
		"no entries":           make([]byte, 10240),
	} {
		if _, err := unpackInTemporary(t, damaged); !errors.Is(err, fs.ErrInvalid) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestArchivesAreOrdinaryTarFiles(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	must(t, err)
	defer root.Close()
	var archive bytes.Buffer
	must(t, root.WriteFile("file", []byte("rows"), 0o600), volume.Pack(&archive, root))
	list := exec.Command("tar", "--list", "--file=-")
	list.Stdin = &archive
	if output, err := list.CombinedOutput(); err != nil || string(output) != "./\n./file\n" {
		t.Errorf("got %q, %v", output, err)
	}
}
